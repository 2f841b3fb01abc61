// Package history has the checks of what clients saw: the checkers of the workload, the order of the log, internal errors, and the
// completeness of the history file.
//
//	for _, report := range history.Checks(ctx, rec) { ... } // "linearizable", then "log order"
//
// The checkers themselves live in package linearizability, where `raftlab check` uses them without a run. This package adds what only a
// run knows. Package anomaly uses the statuses and the faults to classify each violation, and moments.go turns the result into moments. A
// moment (verdict.Moment) is a violation with the operations that prove it, and the time at which the last of them ended.
//
// Start with [Checks].
package history

import (
	"context"
	"maps"
	"slices"

	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/judge/check"
	"raftlab/chaos/internal/judge/checklist"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/record"
	"raftlab/harness/workload"
	"raftlab/internal/history/models"
	"raftlab/internal/sets"
	"raftlab/linearizability"
	judging "raftlab/linearizability/judge"
	"raftlab/linearizability/loss"
)

// Checks runs each checker of the workload, and then the check of the log order.
func Checks(ctx context.Context, rec *record.Record) (reports []check.Report) {
	found := &evidence{weaker: rec.Weaker}
	for _, checker := range rec.Workload.Checkers {
		reports = append(reports, check.Run(checker.Name, func() check.Report { return found.run(ctx, rec, checker) }))
	}
	if len(reports) > 0 {
		reports[0].IsOnlyLate = found.isOnlyLate() // further checkers are the test's own
		reports[0].Attach = found.attach
	}
	return append(reports, check.Run(checklist.LogOrder, func() check.Report { return logOrder(rec, found.linearizable.Verdict) }))
}

// Unfinished runs the checkers of the workload on a run that broke off, without a closer look at their violations.
func Unfinished(ctx context.Context, rec *record.Record) (reports []check.Report) {
	for _, checker := range rec.Workload.Checkers {
		reports = append(reports, check.Run(checker.Name, func() check.Report {
			f := checker.Check(judging.WithHeader(ctx, rec.History.Header), rec.History.Operations)
			return check.Report{Verdict: f.Verdict, Looked: f.Examined, Reason: f.Reason}
		}))
	}
	return reports
}

// evidence is what the checkers of one history have found together. Its fields are those of verdict.Result.
type evidence struct {
	all          judging.Result
	linearizable linearizability.Report
	missed       loss.Missed
	weaker       string
}

// run runs one checker, and keeps its evidence.
func (e *evidence) run(ctx context.Context, rec *record.Record, checker workload.Checker) check.Report {
	ops := rec.History.Operations
	checked := checker.Check(judging.WithHeader(ctx, rec.History.Header), ops)
	found := anomalies(ctx, rec, checked)
	moments := timed(rec, momentsOf(checker.Name, checked, found))
	f := withExample(rec, found, checked)
	e.all.Found(ops, checker.Name, f)

	if f.Report != nil {
		e.linearizable = *f.Report
		e.missed = loss.MissedWrites(*checked.Report, ops)
		if text := e.missed.String(); text != "" {
			f.Reason += "; " + text
		}
	}

	mayPromiseLess := f.Verdict == verdict.Fail && rec.IsCalm() && rec.Model == ""
	if mayPromiseLess && e.weaker == "" {
		e.weaker = weakerModel(ctx, rec)
		f.Reason += weakerAdvice(e.weaker)
	}

	c := check.Report{
		Verdict: f.Verdict, Looked: f.Examined, Reason: humanize.Printable(f.Reason), SawNothing: len(ops) == 0, Moments: moments,
		CheckedBy: f.CheckedBy, ByPorcupine: f.ByPorcupine, ByOwnSearch: f.ByOwnSearch,
		Class: verdict.Safety, // a checker of the user can have any name
	}
	if f.Scarce {
		c.Class = verdict.Testing
	}
	return c
}

func (e *evidence) attach(r *verdict.Result) {
	r.Evidence = e.all
	r.Cause = e.all.Cause()
	r.Linearizable = e.linearizable
	r.Missed = e.missed
	r.Weaker = e.weaker
}

// slowPatterns are the violations in a history that say only that something has taken too long.
var slowPatterns = []linearizability.Pattern{"late-expiry", "silent-stream", "idle-lock"}

func (e *evidence) isOnlyLate() bool {
	patterns := slices.Collect(maps.Keys(e.all.Violations))
	return len(patterns) > 0 && len(sets.Except(patterns, slowPatterns)) == 0
}

// weakerModel returns the strongest eventual model that finds no violation in the history, or nothing. The final reads of this run have
// not waited, so only a run with that model can tell whether the nodes agree in the end.
func weakerModel(ctx context.Context, rec *record.Record) string {
	own, err := workload.Find(rec.WorkloadName)
	if err != nil || !slices.ContainsFunc(rec.Workload.Checkers, func(c workload.Checker) bool { return c.Name == own.Checkers[0].Name }) {
		return "" // the test has checkers of its own
	}
	for _, weaker := range models.Eventual(own.Name) {
		w, err := own.JudgedBy(judging.Options{Model: weaker})
		if err == nil && w.Checkers[0].Check(ctx, rec.History.Operations).Verdict != verdict.Fail {
			return weaker
		}
	}
	return ""
}

// weakerAdvice ends the reason of a failure with the model that would accept it, if any.
func weakerAdvice(model string) string {
	if model == "" {
		return ""
	}
	return "; no fault was injected, so if the system makes a weaker guarantee, use --model " + model + " or set model in x-raftlab"
}
