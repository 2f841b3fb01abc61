package judge

import (
	"strings"
	"testing"

	"raftlab/chaos/internal/judge/checklist"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/record"
	"raftlab/harness/workload"
	"raftlab/linearizability"
)

func TestOnlySuccessfulFinalReadsProveAFaultAndThatNoDataWasLost(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*record.Record)
		proven verdict.Verdict
		intact bool
	}{
		"they succeed":            {func(*record.Record) {}, verdict.Pass, true},
		"they are late":           {failures[checklist.Finals].plant, verdict.Unknown, false},
		"they end with an error":  {func(r *record.Record) { r.Final.Error = "too long" }, verdict.Unknown, false},
		"the workload has none":   {func(r *record.Record) { r.Final.OK = 0 }, verdict.Pass, false},
		"a checker has no result": {func(r *record.Record) { r.Workload.Checkers = []workload.Checker{{Name: "panics"}} }, verdict.Pass, false},
		"the fault has no target": {func(r *record.Record) { r.Faults[0].Nodes = nil }, verdict.Unknown, true},
	} {
		record := correct(t)
		record.Final.OK = 10
		failures[checklist.Converges].plant(&record)
		c.change(&record)
		r := Run(t.Context(), record)
		if r.Verdict != verdict.Fail || verdictOf(r, "every fault proven").Verdict != c.proven || strings.Contains(r.Reason, "no data was lost") != c.intact {
			t.Errorf("%s: got %s, %q and %+v; want the proof %s, and a claim about data: %v",
				name, r.Verdict, r.Reason, verdictOf(r, "every fault proven"), c.proven, c.intact)
		}
	}
}

func TestAWaitThatIsTooLongNamesTheMostFrequentError(t *testing.T) {
	record := correct(t)
	failures[checklist.Waits].plant(&record)
	for i, op := range record.History.Operations {
		if op.Outcome != linearizability.OK {
			record.History.Operations[i].Error = "the pool is empty"
		}
	}
	if c := verdictOf(Run(t.Context(), record), checklist.Availability); c.Verdict != verdict.Fail || !strings.Contains(c.Reason, "the pool is empty") {
		t.Errorf("got %+v, want FAIL with the error of the clients", c)
	}
}
