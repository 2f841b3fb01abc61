package main

import (
	"cmp"
	"context"
	"slices"

	"raftlab/chaos/verdict"
	"raftlab/harness/workload"
	"raftlab/linearizability"
	"raftlab/linearizability/judge"
)

// judgeRun judges a run again, with everything that the run has recorded: the history, the faults, the states and the logs of the nodes.
func judgeRun(ctx context.Context, record verdict.Record, o judge.Options) (r judge.Result, err error) {
	if record.Workload.Checkers == nil && record.Failed.Run == "" { // a test in Go can have a workload of its own
		if record.Workload, err = workload.Of(record.History.Operations); err != nil {
			return r, usage("check: %w", err)
		}
	}
	if slices.Contains([]string{workload.Registers.Name, workload.Sessions.Name}, record.Workload.Name) {
		record.Workload.Checkers = slices.Clone(record.Workload.Checkers)
		record.Workload.Checkers[0].Check = func(ctx context.Context, history []linearizability.Operation) linearizability.Finding {
			return linearizability.Check(ctx, history, o.Limits).Finding()
		}
	}
	if slices.Contains(record.Workload.Functions, workload.Txn) && o.Limits.Timeout > 0 {
		limited, cancel := context.WithTimeout(ctx, o.Limits.Timeout)
		defer cancel()
		ctx = limited
	}
	result := verdict.Judge(ctx, record)
	r = judge.Result{Verdict: result.Verdict, Model: record.Workload.Name, Counts: result.Counts}
	if r.Verdict != verdict.Pass {
		r.Reason = result.Reason
	}
	for _, c := range result.Checks {
		r.Checks = append(r.Checks, judge.Check{Name: c.Name, Verdict: c.Verdict, Reason: cmp.Or(c.Reason, c.Looked)})
	}
	if r.Verdict == verdict.Fail {
		o.Level = record.Level
		if history, err := judge.History(ctx, record.History, o); err == nil { // the operations that show a violation, for --json
			r.Violation, r.Violations = history.Violation, history.Violations
		}
	}
	return r, nil
}
