package control

import (
	"context"
	"time"
)

// Confined is a Cluster that keeps its nodes from reaching anything outside it.
type Confined interface {
	// Blocked returns a Refusal if a node has tried, and another error if the Cluster can't tell. The run then cannot pass.
	// Blocked ignores the end of its context. Call it before Close.
	Blocked(context.Context) error
}

const blockedInterval = 500 * time.Millisecond

// AbortIfBlocked calls `abort` with the first error of Blocked, until the function `stop` is called.
func AbortIfBlocked(ctx context.Context, c Confined, abort context.CancelCauseFunc) (stop func()) {
	ctx, stop = context.WithCancel(ctx)
	go func() {
		for {
			select {
			case <-ctx.Done():
				return
			case <-time.After(blockedInterval):
			}
			if err := c.Blocked(ctx); err != nil && ctx.Err() == nil {
				abort(err)
				return
			}
		}
	}()
	return stop
}
