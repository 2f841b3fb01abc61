package verdict

import (
	"strings"
	"testing"

	"raftlab/chaos/internal/judge/checklist"
	"raftlab/chaos/internal/record"
	"raftlab/harness/workload"
	"raftlab/linearizability"
)

func TestEachVerdictNamesTheLimitsOfTheRun(t *testing.T) {
	const limit = "the program called sync, which was refused"
	for _, v := range []Verdict{Pass, Fail, Unknown, Environment} {
		r := Result{Summary: record.Summary{Verdict: v, Limits: []string{limit}}, Checks: []Check{{Name: "a", Verdict: v}}}
		if strings.Contains(r.reason(false), limit) || !strings.Contains(r.Text(), "\nnot covered: "+limit+"\n") {
			t.Errorf("%s: want the limit on a line of its own, and not in %q:\n%s", v, r.reason(false), r.Text())
		}
	}
}

func TestOnlySuccessfulFinalReadsProveAFaultAndThatNoDataWasLost(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*record.Record)
		proven Verdict
		intact bool
	}{
		"they succeed":            {func(*record.Record) {}, Pass, true},
		"they are late":           {failures[checklist.Finals].plant, Unknown, false},
		"they end with an error":  {func(r *record.Record) { r.Final.Error = "too long" }, Unknown, false},
		"the workload has none":   {func(r *record.Record) { r.Final.OK = 0 }, Pass, false},
		"a checker has no result": {func(r *record.Record) { r.Workload.Checkers = []workload.Checker{{Name: "panics"}} }, Pass, false},
		"the fault has no target": {func(r *record.Record) { r.Faults[0].Nodes = nil }, Unknown, true},
	} {
		record := correct(t)
		record.Final.OK = 10
		failures[checklist.Converges].plant(&record)
		c.change(&record)
		r := Judge(t.Context(), record)
		if r.Verdict != Fail || verdictOf(r, "every fault proven").Verdict != c.proven || strings.Contains(r.Reason, "no data was lost") != c.intact {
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
	if c := verdictOf(Judge(t.Context(), record), checklist.Availability); c.Verdict != Fail || !strings.Contains(c.Reason, "the pool is empty") {
		t.Errorf("got %+v, want FAIL with the error of the clients", c)
	}
}

func TestARunSaysWhatHeldInItsHistory(t *testing.T) {
	for want, c := range map[string]Check{
		"history strictly serializable: 9 transactions":         {Name: "strictly serializable", Verdict: Pass, Looked: "9 transactions"},
		"history not linearizable: 1 key checked by porcupine":  {Name: "linearizable", Verdict: Fail, Looked: "more", CheckedBy: "1 key checked by porcupine"},
		`history violates "one holder at a time": 5 operations`: {Name: "one holder at a time", Verdict: Fail, Looked: "5 operations"},
		`history inconclusive for "keys expire on time"`:        {Name: "keys expire on time", Verdict: Unknown},
	} {
		r := Result{Checks: []Check{c, {Name: checklist.LogOrder, Verdict: Nothing}, {Name: checklist.Converged, Verdict: Pass}}}
		got := strings.Join(r.Lines(), "\n")
		if !strings.Contains(got, "\n"+want+"\n") || strings.Count(got, "history") != 1 {
			t.Errorf("want the line %q in\n%s", want, got)
		}
	}
}
