package padding

import (
	"context"
	"strings"
	"testing"

	"raftlab/harness"
	"raftlab/harness/workload"
	"raftlab/linearizability"
)

// echoingFeed delivers the last change as an event.
type echoingFeed struct {
	harness.Client
	last string
}

func (f *echoingFeed) Do(_ context.Context, op linearizability.Operation) linearizability.Result {
	if op.Kind != workload.Watch {
		f.last = op.Value
		return linearizability.Result{Got: linearizability.Value("1")}
	}
	return linearizability.Result{Got: linearizability.Value(`[{"position":1,"changes":` + f.last + `}]`)}
}

func TestAFeedGetsPaddedValuesAndTheHistoryDoesNot(t *testing.T) {
	const changes = `{"a":"v1","b":null}`
	feed := &echoingFeed{}
	c := paddedClient{feed, 100}
	if got := c.Do(t.Context(), linearizability.Operation{Kind: workload.ChangeMany, Value: changes}).Got; *got != "1" || len(feed.last) != len(changes)+98 {
		t.Errorf("the feed received %s, and the position is %s; want a value of 100 bytes, and 1", feed.last, *got)
	}
	if got := c.Do(t.Context(), linearizability.Operation{Kind: workload.Watch, Value: `{"after":0}`}).Got; !strings.Contains(*got, changes) {
		t.Errorf("the watch returned %s, want %s", *got, changes)
	}
}
