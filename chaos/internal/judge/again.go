package judge

import (
	"cmp"
	"context"
	"slices"

	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/record"
	"raftlab/harness/workload"
	"raftlab/linearizability"
	judging "raftlab/linearizability/judge"
)

// Again checks the stored run in dir once more, with the isolation level and limits in o. It always uses the run's own consistency model,
// and uses the run's level unless o sets one.
//
// A test in Go can have checkers of its own, which only that test can execute. Their results in check.json stay in the verdict, and no other
// checker takes their place.
func Again(ctx context.Context, r record.Record, dir string, o judging.Options) (verdict.Result, error) {
	if r.Application != nil {
		return Run(ctx, r), nil
	}

	stored, _ := verdict.ReadResult(dir) // without check.json, the functions of the history choose the checkers
	ran := stored.HistoryChecks()

	w, err := workload.Find(r.WorkloadName)
	if err != nil {
		w, err = workload.Of(r.History.Operations)
	}
	if err == nil {
		w, err = w.JudgedBy(judging.Options{Model: r.Model, Level: r.Level, Limits: o.Limits})
	}
	needsWorkload := len(ran) == 0 || o.Level != ""
	if err != nil && needsWorkload && r.Failed.Run == "" {
		return verdict.Result{}, err
	}

	var own []workload.Checker
	for _, c := range ran {
		if !slices.ContainsFunc(w.Checkers, func(known workload.Checker) bool { return known.Name == c.Name }) {
			own = append(own, storedChecker(c))
		}
	}

	if o.Level != "" {
		w, err = w.JudgedBy(o)
		if err != nil {
			return verdict.Result{}, err
		}
	} else if len(ran) > 0 {
		w.Checkers = slices.DeleteFunc(w.Checkers, func(known workload.Checker) bool {
			return !slices.ContainsFunc(ran, func(c verdict.Check) bool { return c.Name == known.Name })
		})
	}
	w.Checkers = append(w.Checkers, own...)

	r.Workload = w
	r.Level = w.Level
	return Run(ctx, r), nil
}

// storedChecker returns a checker that only repeats a result.
func storedChecker(c verdict.Check) workload.Checker {
	examined := cmp.Or(c.Looked, "the history") + " (stored result: only the test can run this checker)"
	return workload.Checker{Name: c.Name, Check: func(context.Context, []linearizability.Operation) linearizability.Finding {
		return linearizability.Finding{Verdict: c.Verdict, Reason: c.Reason, Examined: examined}
	}}
}
