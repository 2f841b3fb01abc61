package run

import (
	"testing"
	"time"

	"raftlab/chaos/internal/page/report"
	"raftlab/chaos/internal/record"
	"raftlab/harness"
	"raftlab/linearizability"
)

func TestTheLongestGapLastsFromAnAttemptToTheNextSuccess(t *testing.T) {
	var ops []linearizability.Operation
	for _, o := range []struct {
		call, ret time.Duration
		outcome   linearizability.Outcome
	}{
		{1, 2, linearizability.OK}, {2, 4, linearizability.OK},
		{5, 9, linearizability.Failed}, {6, 10, linearizability.Unknown}, // failed and unknown operations do not end the gap
		{7, 12, linearizability.OK}, {12, 13, linearizability.OK},
	} {
		op := linearizability.Operation{Call: o.call * time.Second, Return: o.ret * time.Second}
		op.Outcome = o.outcome
		ops = append(ops, op)
	}
	s := report.WholeRun(ops)
	if s.LongestGap != 7*time.Second || s.GapFrom != 5*time.Second || s.Median != 2*time.Second || s.P99 != 5*time.Second {
		t.Errorf("the summary of the run is %+v; want a gap of 7 s that begins at 5 s, a median of 2 s and a P99 of 5 s", s)
	}
	if s := report.WholeRun(nil); s != (record.Served{}) {
		t.Errorf("the summary of a run without operations is %+v, want only zeros", s)
	}
}

// Before the final reads, clients pause until all nodes have the same state.
func TestTheLongestGapExcludesThePauseBeforeTheFinalReads(t *testing.T) {
	op := func(phase string, call, ret time.Duration, outcome linearizability.Outcome) (o linearizability.Operation) {
		o = linearizability.Operation{Phase: phase, Call: call * time.Second, Return: ret * time.Second}
		o.Outcome = outcome
		return o
	}
	ops := []linearizability.Operation{
		op("healed", 1, 2, linearizability.OK), op("healed", 3, 4, linearizability.OK),
		op(harness.FinalReads, 34, 35, linearizability.OK),
	}
	if s := report.WholeRun(ops); s.LongestGap != time.Second || s.P99 != time.Second {
		t.Errorf("the pause before the final reads must not count as a gap, got %+v", s)
	}
	ops = append(ops, op("healed", 5, 11, linearizability.Unknown))
	if s := report.WholeRun(ops); s.LongestGap != 6*time.Second || s.GapFrom != 5*time.Second {
		t.Errorf("want a gap of 6 s, from the call at 5 s to the end of the load at 11 s; got %+v", s)
	}
}
