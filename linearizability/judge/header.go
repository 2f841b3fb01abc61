package judge

import (
	"context"
	"time"

	"raftlab/internal/history/models"
	"raftlab/linearizability"
)

// notes are what the header of a history tells the checkers.
type notes struct {
	timersChanged bool
	wait, agree   time.Duration // zero if the final reads did not wait
}

type notesKey struct{}

// WithHeader returns the context in which checkers judge the history with this header. If the note "timers" of the header is "changed",
// faults have made the timers of nodes run early or late. The checkers then do not judge how long a lease lasts. The note
// "converge-within" is the time that the nodes have for a correct result, from the first final read of a key. The note "agree-within"
// gives more time to nodes that disagree.
func WithHeader(ctx context.Context, h linearizability.Header) context.Context {
	wait, _ := time.ParseDuration(h.Meta[models.WaitNote]) // zero without the note
	agree, _ := time.ParseDuration(h.Meta[models.AgreeNote])
	return context.WithValue(ctx, notesKey{}, notes{h.Meta["timers"] == "changed", wait, max(wait, agree)})
}

func notesOf(ctx context.Context) notes {
	n, _ := ctx.Value(notesKey{}).(notes)
	return n
}
