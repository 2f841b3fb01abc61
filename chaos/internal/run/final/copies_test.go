package final

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"raftlab/chaos/internal/judge"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/record"
	"raftlab/harness"
	"raftlab/linearizability"
)

// copied is a store in which n3 answers a read of its own copy with the function `third`, and the other nodes with the value "new".
type copied struct {
	store
	node  string
	third func() linearizability.Result
}

func (copied) Kinds() []linearizability.Kind {
	return []linearizability.Kind{linearizability.Get, harness.Peek}
}

func (s copied) Dial(node string, _ func(context.Context) (string, error)) (harness.Client, error) {
	s.node = node
	return s, nil
}

func (s copied) Do(context.Context, linearizability.Operation) linearizability.Result {
	if s.node == "n3" {
		return s.third()
	}
	return holding("new")
}

func holding(value string) linearizability.Result {
	return linearizability.Result{Outcome: linearizability.OK, Got: &value}
}

func TestOnlyACopyThatStaysDifferentFails(t *testing.T) {
	for name, c := range map[string]struct {
		before linearizability.Result // the answer of n3 until it has caught up
		behind time.Duration
		want   verdict.Verdict
		says   string
	}{
		"late":       {holding("old"), 20 * time.Second, verdict.Pass, ""},
		"wrong":      {holding("old"), time.Hour, verdict.Fail, `for key k1, n1 has "new", n2 has "new", n3 has "old"`},
		"missing":    {linearizability.Result{Outcome: linearizability.OK}, time.Hour, verdict.Fail, "n3 has nothing"},
		"unreadable": {linearizability.Result{Outcome: linearizability.Failed, Error: "busy"}, time.Hour, verdict.Unknown, "cannot read the replica on n3: busy"},
	} {
		synctest.Test(t, func(t *testing.T) {
			r, began := reading(t, "n1", "n2", "n3"), time.Now()
			r.Observer.System = copied{third: func() linearizability.Result {
				if time.Since(began) < c.behind {
					return c.before
				}
				return holding("new")
			}}
			result := judge.Run(t.Context(), record.Record{Copies: r.compareCopies(t.Context(), []string{"k1"})})
			var got verdict.Check
			for _, check := range result.Checks {
				if check.Name == verdict.CopiesCheck {
					got = check
				}
			}
			if got.Verdict != c.want || !strings.Contains(got.Reason, c.says) {
				t.Errorf("%s: got %+v, want %s with %q", name, got, c.want, c.says)
			}
		})
	}
}

// blind is a store whose function peek never returns a value.
type blind struct{ copied }

func (s blind) Dial(string, func(context.Context) (string, error)) (harness.Client, error) {
	return s, nil
}

func (blind) Do(context.Context, linearizability.Operation) linearizability.Result {
	return linearizability.Result{Outcome: linearizability.OK}
}

func TestCopiesWithoutAnyValueDoNotPass(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := reading(t, "n1", "n2", "n3")
		r.Observer.System = blind{}
		result := judge.Run(t.Context(), record.Record{Copies: r.compareCopies(t.Context(), []string{"k1"})})
		if got := check(result, verdict.CopiesCheck); got.Verdict != verdict.Nothing || !strings.Contains(got.Looked, "no value") {
			t.Errorf("got %+v, want a check that says that it has compared nothing", got)
		}
	})
}
