package chain

import (
	"context"
	"time"

	"raftlab/internal/sleep"
)

// The chain waits by polling, and is never woken by a message or a client. These pauses have odd nanoseconds, so that nothing else
// happens at the same instant of virtual time, and a seed reproduces the run.
const (
	tick     = 2*time.Millisecond + 173   // between two looks at the lab's own state
	reaction = 5*time.Millisecond + 311   // enough for a message, an fsync and a reply in virtual time
	asking   = 40*time.Millisecond + 419  // between two status requests
	sampling = 110*time.Millisecond + 523 // the run's monitor asks each node once in this time
)

// await reports whether a cheap condition has become true within the time limit.
func await(ctx context.Context, limit time.Duration, done func() bool) bool {
	return repeat(ctx, limit, tick, done)
}

// poll is await for a condition that sends requests to the nodes. Its pauses grow, so that a long wait costs little.
func poll(ctx context.Context, limit time.Duration, done func() bool) bool {
	for began := time.Now(); ctx.Err() == nil && time.Since(began) < limit; {
		if done() {
			return true
		}
		sleep.For(ctx, asking+min(time.Since(began)/8, statusMax))
	}
	return false
}

// repeat is await with a given pause.
func repeat(ctx context.Context, limit, pause time.Duration, done func() bool) bool {
	for end := time.Now().Add(limit); ctx.Err() == nil && time.Now().Before(end); sleep.For(ctx, pause) {
		if done() {
			return true
		}
	}
	return false
}

// never is the condition of a wait that nothing ends early.
func never() bool { return false }

// uninterrupted returns the context for a backend call that Heal could not undo if it were cancelled halfway.
func uninterrupted(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithTimeout(context.WithoutCancel(ctx), time.Minute)
}
