package watch

import (
	"context"
	"time"

	"raftlab/internal/backend/containers"
	"raftlab/internal/sleep"
)

// This file reads the exits of the containers, and shows each to its container's crashBook. It changes that, and the exitRelay.

// exitsEvery is the time between two reads of the exits. Its odd nanoseconds keep it from coinciding with another timer in virtual time.
const exitsEvery = 500*time.Millisecond + 719

// exitRelay checks each exit for a crash, and keeps it for the record of the run, because a backend reports an exit only once.
type exitRelay struct {
	*environment
	fleet  *fleet
	source containers.ExitRecorder
	turn   chan struct{} // guards `kept`; a wait for a mutex would stop virtual time
	kept   []containers.Exit
}

// FollowExits lets the Watch see crashes. A poll misses them, because the restart policy may have started the next process by then. The
// result has the exits of all services that aren't outside.
func (w *Watch) FollowExits(source containers.ExitRecorder) containers.ExitRecorder {
	r := &exitRelay{environment: w.environment, fleet: w.fleet, source: source, turn: make(chan struct{}, 1)}
	w.goroutines.Go(func() {
		for ; w.ctx.Err() == nil; sleep.For(w.ctx, exitsEvery) {
			r.turn <- struct{}{}
			_ = r.pull(w.ctx) // a backend repeats an error that has lost exits
			<-r.turn
		}
	})
	return r
}

func (r *exitRelay) TakeExits(ctx context.Context) ([]containers.Exit, error) {
	r.turn <- struct{}{}
	defer func() { <-r.turn }()

	err := r.pull(ctx)
	taken := r.kept
	r.kept = nil
	return taken, err
}

// pull takes the new exits from the backend.
func (r *exitRelay) pull(ctx context.Context) error {
	ended, err := r.source.TakeExits(ctx)

	r.lock()
	defer r.unlock()
	for _, exit := range ended {
		c := r.fleet.containerNamed(exit.Node) // nil for a second copy
		if c != nil && r.fleet.isOutside(c) {
			continue
		}
		if c != nil {
			exit.Crash = c.crashes.noteExit(exit, r.system.Harmless)
		}
		r.kept = append(r.kept, exit)
	}
	return err
}
