package history

import (
	"fmt"

	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/judge/check"
	"raftlab/chaos/internal/judge/checklist"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/record"
	"raftlab/chaos/internal/record/declare"
	"raftlab/chaos/internal/record/logs"
	"raftlab/chaos/internal/record/records"
	"raftlab/internal/history/calls"
	"raftlab/internal/sets"
	"raftlab/linearizability"
)

// This file has the checks of a history that every workload shares.

// logOrder is the check "log order". clientsSaw is the verdict of the linearizability check.
func logOrder(rec *record.Record, clientsSaw verdict.Verdict) check.Report {
	order := records.LogOrder(rec.Model, rec.History.Operations, rec.RaftLogs)
	c := checkLogOrder(order, rec.NoRaftLogs, clientsSaw)
	c.Reason = humanize.Printable(c.Reason)
	c.Attach = func(r *verdict.Result) { r.LogOrder = order }
	for _, v := range order.Violations {
		c.Moments = append(c.Moments, verdict.Moment{Check: checklist.LogOrder, Key: v.Key, Pattern: linearizability.Pattern(v.Rule),
			Sentence: v.Sentence, Operations: v.Operations})
	}
	c.Moments = timed(rec, c.Moments)
	return c
}

// checkLogOrder returns the result of the log order check. The parameter noLogs says why Raft logs are missing. The parameter
// clientsSaw is the verdict of the linearizability check.
func checkLogOrder(r linearizability.LogOrderReport, noLogs string, clientsSaw verdict.Verdict) check.Report {
	if r.Nothing {
		return check.Report{Verdict: verdict.Nothing, Looked: r.Message, Reason: r.Message}
	}

	c := check.Report{Verdict: r.Verdict, Looked: fmt.Sprintf("%s, in %v; a cas can count as both a read and a write", r.Seen, humanize.Duration(r.Took))}
	if r.Seen.Logs > 0 {
		c.Looked += fmt.Sprintf("; verdict without the Raft logs: %s", r.RepliesOnly)
	}
	if noLogs != "" {
		c.Looked += "; " + noLogs
	}

	if r.Verdict != verdict.Pass {
		c.Reason = r.Message
	}
	if r.Verdict == verdict.Fail && clientsSaw == verdict.Pass {
		c.Reason += "; the replies alone do not show this violation, because they fit another order of the operations"
	}
	return c
}

// ServerErrors fails if a node replied with an internal error, or a client library broke its rules.
// The other checks treat the outcome of this operation as unknown.
func ServerErrors(rec *record.Record) check.Report {
	ops := rec.History.Operations
	c := check.Passing(len(ops), "replies to "+humanize.Count(len(ops), "operation"))
	bugs := sets.Filter(ops, func(op linearizability.Operation) bool { return op.Bug })
	if len(bugs) == 0 {
		return c
	}

	describe := func(op linearizability.Operation) string {
		if op.Trail != nil && op.Trail.IsToBlame {
			return fmt.Sprintf("%s (operation #%d)", op.Error, op.ID)
		}
		if op.Kind == calls.Watch { // the client finds these bugs in a stream, and the cause may be at either end
			return fmt.Sprintf("the watch of key %s (operation #%d) shows a bug: %s", op.Key, op.ID, op.Error)
		}
		return fmt.Sprintf("%s replied to the %s of key %s (operation #%d) with the error %s", rec.AnsweredBy(op), op.Kind, op.Key, op.ID, op.Error)
	}
	kinds := map[string]string{}
	ids := map[string]int64{}
	for _, op := range bugs {
		if kind := logs.KindOf(op.Error); kind != "" && kinds[kind] == "" && len(kinds) < logs.KindsMax {
			kinds[kind] = describe(op)
			ids[humanize.Printable(kind)] = op.ID
		}
	}

	c = c.Fails(describe(bugs[0]))
	c.Moments = timed(rec, []verdict.Moment{{Check: checklist.ServerErrors, Key: bugs[0].Key, Sentence: c.Reason, Operations: []int64{bugs[0].ID}}})
	c.Attach = func(r *verdict.Result) {
		r.ServerErrors = kinds
		r.ServerErrorIDs = ids
	}
	if len(bugs) > 1 {
		c.Reason += fmt.Sprintf(" (and %s more)", humanize.Thousands(len(bugs)-1))
	}
	return c
}

// Records is UNKNOWN unless the history file is complete and unchanged.
func Records(rec *record.Record) check.Report {
	problem, compared := records.File{History: rec.History, Written: &rec.Written, Failed: rec.Failed.Files, Changed: rec.Changed}.Check()
	c := check.Passing(len(rec.History.Operations), compared)
	if problem != "" {
		return c.Inconclusive(problem)
	}
	return c
}

// Load is UNKNOWN if the clients stopped early.
func Load(rec *record.Record) check.Report {
	if rec.Failed.Load == "" {
		return check.Absent
	}
	return check.Report{Looked: "all clients"}.Inconclusive("the workload stopped early: " + rec.Failed.Load)
}

// Replies is UNKNOWN if nodes gave replies whose meaning only the user can declare.
func Replies(rec *record.Record) (c check.Report) {
	q := rec.Question
	if q == nil {
		return check.Absent
	}
	c.Lacks(declare.Missing{Why: humanize.Printable(q.Why), Field: declare.UnknownReplies, Items: q.Unknown})
	return c.Inconclusive(humanize.Printable(q.String()))
}
