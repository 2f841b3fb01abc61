package judge

import (
	"context"
	"slices"
	"strings"
	"testing"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/judge/checklist"
	"raftlab/chaos/internal/judge/coverage"
	"raftlab/chaos/internal/judge/duty"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/record"
	"raftlab/harness/workload"
	"raftlab/linearizability"
)

func TestARunThatBrokeNamesTheViolationsBeforeItsEnd(t *testing.T) {
	var r record.Record
	r.Failed.Run = "a process has stopped the clock"
	r.NodeLogs = []record.NodeLog{{Node: "n1", Text: "panic: index out of range\n"}}
	r.Workload.Checkers = []workload.Checker{{Name: "own", Check: func(context.Context, []linearizability.Operation) linearizability.Finding {
		return linearizability.Finding{Verdict: verdict.Fail, Reason: "a stale read"}
	}}}
	result := Run(t.Context(), r)
	for check, text := range map[string]string{checklist.Panics: "index out of range", "own": "a stale read"} {
		if result.Verdict != verdict.Environment || !strings.Contains(result.Reason, text) || !verdictOf(result, check).Excused {
			t.Errorf("got %s (%s), want ENVIRONMENT with the excused check %q", result.Verdict, result.Reason, check)
		}
	}
}

type operation = linearizability.Operation

// checkOf judges a record, and returns one of its checks.
func checkOf(r record.Record, name string) verdict.Check {
	return verdictOf(Run(context.Background(), r), name)
}

func modelOf(r record.Record) *duty.Model { return newJudge(r).model }

func withHistory(ops []operation) *record.Record {
	return &record.Record{History: linearizability.History{Operations: ops}}
}

func coverageIn(r record.Record) verdict.Check { return coverage.Exercised(&r, modelOf(r)).Check }

func provenOf(faults []fault.Record) verdict.Check {
	return coverage.Proven(&record.Record{Faults: faults, Planned: []string{"a fault"}}, "").Check
}

// trial is a record with its result.
type trial struct {
	record.Record
	result verdict.Result
}

// check judges the record, and keeps only these checks in the result.
func (j *trial) check(names ...string) {
	j.result = Run(context.Background(), j.Record)
	j.result.Checks = slices.DeleteFunc(j.result.Checks, func(c verdict.Check) bool { return !slices.Contains(names, c.Name) })
}

func (j *trial) worst() verdict.Verdict {
	var verdicts []verdict.Verdict
	for _, c := range j.result.Checks {
		verdicts = append(verdicts, c.Verdict)
	}
	return verdict.Worst(verdicts...)
}
