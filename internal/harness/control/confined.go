package control

import (
	"context"
	"errors"
	"time"

	"raftlab/harness"
	"raftlab/internal/backend/egress"
)

// Confined is a Cluster that keeps its nodes from reaching anything outside it.
type Confined interface {
	// Blocked returns the attempts that the project has not declared. An error means that the lab's guard has failed, so the run says nothing
	// about the nodes. Blocked ignores the end of its context. Call it before Close.
	Blocked(context.Context) (egress.Question, error)
}

const guardInterval = 500 * time.Millisecond

// AbortIfUnguarded calls `abort` with the first error of Blocked, until the function `stop` is called.
func AbortIfUnguarded(ctx context.Context, c Confined, abort context.CancelCauseFunc) (stop func()) {
	ctx, stop = context.WithCancel(ctx)
	go func() {
		for {
			select {
			case <-ctx.Done():
				return
			case <-time.After(guardInterval):
			}
			if _, err := c.Blocked(ctx); err != nil && ctx.Err() == nil {
				abort(err)
				return
			}
		}
	}()
	return stop
}

// WithBlocked turns the error of nodes that don't work into a Refusal if they may only lack a blocked destination. As with a Question, a
// run that the missing declaration may have kept from starting has a wrong option.
func WithBlocked(failed error, blocked egress.Question) error {
	hasOtherCause := errors.Is(failed, ErrOption) || errors.Is(failed, harness.ErrUnsupported) || errors.Is(failed, context.Canceled) ||
		errors.As(failed, new(EnvironmentError))
	if failed == nil || hasOtherCause || !blocked.IsOpen() {
		return failed
	}
	return Refusal(blocked.String() + " · without them, the run could not go on: " + failed.Error())
}
