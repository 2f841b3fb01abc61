package chain

import (
	"context"
	"errors"
	"testing"

	"raftlab/harness"
	"raftlab/internal/harness/control"
)

// allEnded is a cluster in which no node runs.
type allEnded struct {
	harness.Cluster
	control.Exact
	halt error
}

func (c allEnded) Broken() error { return c.halt }

func (allEnded) Probe(context.Context, string) (harness.Probe, error) {
	return harness.Probe{State: harness.Exited}, nil
}

func TestANodeIsBlamedForItsEndUnlessTheLabHasHaltedTheRun(t *testing.T) {
	for halt, wantBlame := range map[error]bool{nil: true, errors.New("halted"): false} {
		j := inRound()
		m := membersOf("n1")
		p := processes{cluster: allEnded{halt: halt}, journal: j, faults: &faults{view: m.view}, members: m}

		p.requireRunning(t.Context(), "n1")
		if isBlamed := j.err != nil; isBlamed != wantBlame {
			t.Errorf("with the halt %v, the error of the chain is %v", halt, j.err)
		}
	}
}
