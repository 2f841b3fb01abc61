package crashes

import (
	"slices"
	"strings"

	"raftlab/chaos/internal/judge/anomaly"
	"raftlab/chaos/internal/judge/check"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/observe/exits"
	"raftlab/chaos/internal/record"
	"raftlab/chaos/internal/record/logs"
	"raftlab/chaos/internal/record/records"
)

// This file reads from the logs what tells one bug from another. None of it changes a verdict.

// Bugs returns the first report of each kind in the logs. It omits a report that is the reason of an exit, which is listed with that
// exit.
func Bugs(rec *record.Record, reports []Report, exits []logs.Exit) (bugs []verdict.Bug) {
	for _, log := range rec.NodeLogs {
		for _, b := range firstOfEachKind(reportsOf(log.Node, reports)) {
			standsForIt := func(exit logs.Exit) bool { return exit.IsSymptom() && exit.HasReason(b.Node, b.Line) }
			if b.Kind != "" && !slices.ContainsFunc(bugs, b.IsLike) && !slices.ContainsFunc(exits, standsForIt) {
				bugs = append(bugs, b)
			}
		}
	}
	return bugs
}

// firstOfEachKind returns the reports of one log in their order.
func firstOfEachKind(all []Report) (bugs []verdict.Bug) {
	for _, report := range all {
		b := verdict.Bug{Kind: logs.KindOf(report.Message), Function: report.Function, Node: report.node, Line: quoted(report.Text)}
		isStack := strings.HasPrefix(b.Kind, "goroutine") // it belongs to the report before it
		if !isStack && len(bugs) < logs.KindsMax && !slices.ContainsFunc(bugs, b.IsLike) {
			bugs = append(bugs, b)
		}
	}
	return bugs
}

// Identify adds the exceptions and errors in the logs to the result of a cluster that has not passed, and identifies its exits and stalls.
// It gets all Reports, also the tolerated ones.
func Identify(rec *record.Record, reports []Report, result *verdict.Result) {
	var lastLines, reported []string
	for _, e := range rec.JudgedExits() {
		lastLines = append(lastLines, e.Line)
	}
	for _, r := range reports {
		reported = append(reported, r.Text)
	}
	result.Exceptions = logs.Exceptions(rec.LogTexts())
	result.Exits = logs.WithRoutine(result.Exits, lastLines, rec.LogTexts())

	run := anomaly.Run{Operations: rec.History.Operations, Samples: rec.Samples, Logs: map[string][]records.LogLine{}}
	for _, log := range rec.NodeLogs {
		run.Logs[log.Node] = records.Lines(log.Text, log.Times, rec.History.Header.Started)
	}
	result.LoggedErrors = logs.ErrorsOf(run.Logs, result.Exits, reported)
	for i, s := range result.Stalls {
		result.Stalls[i] = anomaly.Identify(run, s, result.Exits)
	}
}

// Exceptions returns a warning for each kind of exception in an application's logs. They aren't failures, because frameworks log uncaught
// exceptions and keep running.
func Exceptions(rec *record.Record) (warnings []check.Warning) {
	for _, e := range logs.Exceptions(rec.LogTexts()) {
		warnings = append(warnings, check.Warning{Text: "an exception in the log of " + e.String(), Kind: e.Node + ": " + logs.KindOf(e.Line)})
	}
	return warnings
}

// Signalled describes the first exit by a signal that the lab has not sent, or returns nothing.
func Signalled(rec *record.Record) string {
	if signalled := firstExits(rec, exits.Signalled); len(signalled) > 0 {
		return signalled[0].String()
	}
	return ""
}
