package verdict

import (
	"testing"
	"time"

	"raftlab/chaos/fault"
	"raftlab/harness"
)

func TestAnInferredLeaderTakesNoExcuseAway(t *testing.T) {
	atFollower := fault.Record{Fault: fault.Fault{Kind: fault.Memory}, From: time.Second, To: time.Minute,
		Members: []string{"n1", "n2", "n3"}, Nodes: []string{"n2"}, Leader: "n1", Term: 1}

	for _, inferred := range []bool{false, true} {
		r := Record{Summary: Summary{Faults: []fault.Record{atFollower}}, Observed: harness.Observed{Inferred: inferred}}
		j := judge{Record: r.withoutInferred()}
		if excused := len(j.starved()) > 0; excused != inferred {
			t.Errorf("inferred: %t, but excused: %t", inferred, excused)
		}
	}
}
