// Package poll has the loops with which the parts of a run wait for a condition, or work in the background.
//
//	poll.AtMost(ctx, time.Second, func() bool { return monitor.Led() != "" })
//
// A wait doesn't report why it ended. A caller that needs to know keeps the last result of its condition.
package poll

import (
	"context"
	"sync"
	"time"

	"raftlab/internal/sleep"
)

// Interval is the pause between two calls of a cheap condition.
const Interval = 10 * time.Millisecond

// Until waits until the condition is met, or ctx ends.
func Until(ctx context.Context, met func() bool) {
	for ctx.Err() == nil && !met() {
		sleep.For(ctx, Interval)
	}
}

// AtMost is Until with a time limit.
func AtMost(ctx context.Context, limit time.Duration, met func() bool) {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	Until(ctx, met)
}

// Sparingly waits for a condition that sends requests to the nodes. In virtual time, such requests are most of the cost of a long wait,
// so the pauses grow. It calls `met` at least once, and a last time at the limit.
func Sparingly(ctx context.Context, limit time.Duration, met func() bool) {
	began := time.Now()
	for !met() {
		waited := time.Since(began)
		pause := min(max(5*Interval, waited/10), time.Second, limit-waited)
		if pause <= 0 || !sleep.For(ctx, pause) {
			return
		}
	}
}

// InBackground calls `work` in a new goroutine. The function `stop` ends its context, and waits until it has returned.
func InBackground(ctx context.Context, work func(context.Context)) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var worker sync.WaitGroup
	worker.Go(func() { work(ctx) })

	return func() {
		cancel()
		worker.Wait()
	}
}
