package judge

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"raftlab/internal/history/calls"
	"raftlab/linearizability"
)

// behindFor returns a history in which a stream at n2 repeats a notice for some seconds, although n1 has acknowledged a later change.
func behindFor(seconds int, notice string) (history []operation) {
	add := func(node string, kind linearizability.Kind, input, output string) {
		id := int64(len(history) + 1)
		op := operation{ID: id, Node: node, Kind: kind, Key: "w0", Value: input, Call: time.Duration(id) * time.Second}
		op.Return = op.Call + 1
		op.Result = linearizability.Result{Outcome: linearizability.OK, Got: &output}
		history = append(history, op)
	}

	add("n1", calls.Change, `{"a":"v1"}`, "1")
	add("n1", calls.Change, `{"a":"v2"}`, "2")
	add("n2", calls.Watch, `{"after":0}`, `[{"position":1,"changes":{"a":"v1"}}]`)
	for range seconds {
		add("n2", calls.Watch, fmt.Sprintf(`{"after":1,"continues":%d}`, len(history)), notice)
	}
	return history
}

func TestAStreamThatCannotFollowMustEndAsPromised(t *testing.T) {
	const promising = `[{"position":1,"ends_within":10}]`
	checkers, err := Checkers("watch", Options{})
	if err != nil {
		t.Fatal(err)
	}

	for name, c := range map[string]struct {
		history []operation
		fails   bool
	}{
		"it ends in time":      {behindFor(9, promising), false},
		"it goes on":           {behindFor(10, promising), true},
		"nothing is promised":  {behindFor(20, `[{"position":1}]`), false},
		"its node may be down": {behindFor(20, `[]`), false},
	} {
		f := checkers[0].Check(t.Context(), c.history)
		if c.fails && !strings.Contains(f.Reason, "did not end") || !c.fails && f.Verdict != linearizability.Pass {
			t.Errorf("%s: the verdict is %s (%s)", name, f.Verdict, f.Reason)
		}
	}
}
