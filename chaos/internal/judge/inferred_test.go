package judge

import (
	"testing"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/judge/checklist"
	"raftlab/chaos/internal/judge/duty"
	"raftlab/chaos/internal/judge/verdict"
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
		if excused := len(modelOf(r).Times(duty.Slowed)) > 0; excused != inferred {
			t.Errorf("inferred: %t, but excused: %t", inferred, excused)
		}
	}
}

func TestACommandThatAnInferredLeaderRefusesIsNoStall(t *testing.T) {
	for inferred, want := range map[bool]verdict.Verdict{false: verdict.Fail, true: verdict.Pass} {
		r, ops := lively()
		r.Faults[0].Refused = fault.RefusedCommand{Interval: control.Interval{From: 10 * time.Second, To: 44 * time.Second}, Command: "add n1"}
		r.Bounds = record.Bounds{}.Or(3, harness.Pace{})
		r.TryAll = []int{1}
		r.History.Operations = ops

		r.Observed.Inferred = inferred
		if got := checkOf(r, checklist.Availability); got.Verdict != want {
			t.Errorf("inferred: %t: got %+v, want %s", inferred, got, want)
		}
	}
}
