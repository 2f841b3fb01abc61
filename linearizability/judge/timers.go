package judge

import (
	"context"

	"raftlab/linearizability"
)

type timersKey struct{}

// WithHeader returns the context in which checkers judge the history with this header. If the note "timers" of the header is "changed",
// faults have made the timers of nodes run early or late. The checkers then do not judge how long a lease lasts.
func WithHeader(ctx context.Context, h linearizability.Header) context.Context {
	return context.WithValue(ctx, timersKey{}, h.Meta["timers"] == "changed")
}

func timersChanged(ctx context.Context) bool { return ctx.Value(timersKey{}) == true }
