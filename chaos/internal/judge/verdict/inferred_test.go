package verdict

import (
	"testing"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/record"
	"raftlab/harness"
	"raftlab/internal/harness/control"
	"raftlab/internal/harness/monitoring"
)

func TestAnInferredLeaderTakesNoExcuseAway(t *testing.T) {
	atFollower := fault.Record{Fault: fault.Fault{Kind: fault.Memory}, From: time.Second, To: time.Minute,
		Members: []string{"n1", "n2", "n3"}, Nodes: []string{"n2"}, Leader: "n1", Term: 1}

	for _, inferred := range []bool{false, true} {
		r := record.Record{Summary: record.Summary{Faults: []fault.Record{atFollower}}, Observed: monitoring.Observed{Inferred: inferred}}
		j := judge{Record: withoutInferred(r)}
		if excused := len(j.starved()) > 0; excused != inferred {
			t.Errorf("inferred: %t, but excused: %t", inferred, excused)
		}
	}
}

func TestACommandThatAnInferredLeaderRefusesIsNoStall(t *testing.T) {
	for inferred, want := range map[bool]Verdict{false: Fail, true: Pass} {
		r, ops := lively()
		r.Faults[0].Refused = fault.RefusedCommand{Interval: control.Interval{From: 10 * time.Second, To: 44 * time.Second}, Command: "add n1"}
		r.Bounds = record.Bounds{}.Or(3, harness.Pace{})
		r.TryAll = []int{1}
		r.History.Operations = ops

		j := &judge{Record: r}
		j.result.Observed.Inferred = inferred
		if got := j.checkAvailability(); got.Verdict != want {
			t.Errorf("inferred: %t: got %+v, want %s", inferred, got, want)
		}
	}
}
