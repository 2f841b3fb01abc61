package history

import (
	"strings"
	"testing"
	"time"

	"raftlab/chaos/internal/judge/verdict"
	"raftlab/linearizability"
)

// claims returns a put at log position 5, and a get at log position readAt. The get began after the put had returned.
func claims(readAt uint64) []linearizability.Operation {
	return []linearizability.Operation{
		{ID: 1, Process: 1, Node: "n1", Kind: linearizability.Put, Key: "x", Value: "x1", Call: 1 * time.Millisecond, Return: 2 * time.Millisecond,
			Result: linearizability.Result{Outcome: linearizability.OK, Index: 5}},
		{ID: 2, Process: 2, Node: "n2", Kind: linearizability.Get, Key: "y", Call: 3 * time.Millisecond, Return: 4 * time.Millisecond,
			Result: linearizability.Result{Outcome: linearizability.OK, Index: readAt}},
	}
}

func TestTheLogOrderCheckFindsWrongLogPositions(t *testing.T) {
	if c := checkLogOrder(linearizability.CheckLogOrder(claims(5), nil), "the system does not report its Raft logs", linearizability.Pass); c.Verdict != verdict.Pass || !strings.Contains(c.Looked, "does not report its Raft logs") {
		t.Errorf("the log positions are correct, so want PASS, got %+v", c)
	}
	// The get began after the put had returned, but has a lower log position. Porcupine cannot notice this error, because it
	// checks each key alone.
	c := checkLogOrder(linearizability.CheckLogOrder(claims(4), nil), "", linearizability.Pass)
	if c.Verdict != verdict.Fail || !strings.Contains(c.Reason, "wrong log position") || !strings.Contains(c.Reason, "the replies alone do not show this violation") {
		t.Errorf("the log positions are wrong, so want FAIL, got %+v", c)
	}
	none := claims(0)
	none[0].Index = 0
	if c := checkLogOrder(linearizability.CheckLogOrder(none, nil), "", linearizability.Pass); c.Verdict != verdict.Nothing {
		t.Errorf("without log positions, the log order check returned %+v, want the verdict Nothing", c)
	}
	broken := linearizability.CheckLogOrder(append(claims(5), claims(5)...), nil)
	if c := checkLogOrder(broken, "", linearizability.Pass); c.Verdict != verdict.Unknown {
		t.Errorf("for an invalid history, the log order check returned %+v, want UNKNOWN", c)
	}
}
