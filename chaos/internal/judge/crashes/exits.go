// Package crashes has the checks of the nodes' processes: their exits, the panics in their logs, their assertions, and what they leave
// behind.
//
//	report := crashes.Healed(rec) // FAIL: n1 exited unexpectedly with code 2 after logging: ...
//
// During the run, package exits has already told injected, declared and explained exits from crashes, because the run needs that to
// restart nodes. The checks here only report its verdicts. A line in a log, in contrast, is a violation of its own: [Reports] finds them
// all, and the table of package expected tolerates those that a fault, an exit or a declaration explains.
//
// A report is a log line that indicates a bug, such as a panic or a data race. The last words of an exit are the lines that the process
// logged as it exited. The last look is the lab's probe of each process after the last heal.
//
// Start with [Healed] for exits, and with [Panics] for logs.
package crashes

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"syscall"
	"time"

	"raftlab/chaos/internal/application"
	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/judge/check"
	"raftlab/chaos/internal/judge/checklist"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/observe/exits"
	"raftlab/chaos/internal/record"
	"raftlab/chaos/internal/record/declare"
	"raftlab/chaos/internal/record/intervals"
	"raftlab/chaos/internal/record/logs"
	"raftlab/harness"
	"raftlab/internal/harness/control"
	"raftlab/internal/sets"
)

// Healed is the check "everything healed": every node runs at the end, none has crashed, and each heal has succeeded.
func Healed(rec *record.Record) check.Report {
	if rec.Healed == nil && len(crashes(rec)) == 0 {
		return check.Absent
	}

	c := checkHealed(lastLook(rec), unrecordedExits(rec)...)
	if rec.Ends == nil {
		return c
	}
	if rec.Application == nil {
		c.Looked = fmt.Sprintf("%s, %s, and the result of each heal", humanize.Count(len(rec.Nodes), "node"), countExits(rec))
	}

	var reasons []string
	for _, e := range crashes(rec) {
		c.Verdict = verdict.Fail
		reasons = append(reasons, e.String())
		if e.Cause.Kind != "" {
			c.Lacks(declare.Missing{Field: "exits", Patterns: exits.Patterns(rec.Ends.Deliberate), Failing: []string{e.Pattern()}})
		}
	}
	for _, e := range forcedKills(rec) {
		c.Verdict = verdict.Worst(c.Verdict, verdict.Unknown)
		reasons = append(reasons, e.String())
		c.Lacks(declare.Missing{Why: e.String(), Field: "exits", Patterns: append(exits.Patterns(rec.Ends.Deliberate), e.Pattern())})
	}
	for _, e := range firstExits(rec, exits.Signalled) {
		c.Verdict = verdict.Worst(c.Verdict, verdict.Unknown)
		reasons = append(reasons, e.String())
	}
	if rec.Ends.Incomplete != "" {
		c.Verdict = verdict.Worst(c.Verdict, verdict.Unknown)
		reasons = append(reasons, "the lab may have missed an exit: "+rec.Ends.Incomplete)
	}

	if c.Reason != "" {
		reasons = append(reasons, c.Reason)
	}
	c.Reason = strings.Join(reasons, "; ") + toDeclareExits(rec)
	return c
}

// checkHealed checks after the last heal that every node runs and that every heal succeeded. If a process ended by itself, the
// verdict is Fail. If a signal ended the process, or a heal failed, the store may not be to blame, so the verdict is Unknown.
func checkHealed(h record.Healed, exits ...logs.Exit) check.Report {
	c := check.Report{Verdict: verdict.Pass, Looked: humanize.Count(len(h.Nodes), "node") + ", and the result of each heal"}
	if len(h.Nodes) == 0 { // an application has a check for each service
		c.Looked = "the result of each heal"
	}
	if len(h.Problems) > 0 {
		c.Verdict = verdict.Unknown
	}

	reasons := h.Problems
	for _, n := range h.Nodes {
		survived, reason := Survived(n)
		c.Verdict = verdict.Worst(c.Verdict, survived)
		for _, exit := range exits {
			if exit.Node == n.Node && exit.Line != "" {
				reason += " after logging: " + exit.Line
			}
		}
		if reason != "" {
			reasons = append(reasons, reason)
		}
	}
	c.Reason = strings.Join(reasons, "; ")
	return c
}

// Survived returns Pass if the node runs, and the lab has not missed a restart. Otherwise, it also returns the reason.
func Survived(s record.Survivor) (verdict.Verdict, string) {
	node := s.Node
	found := s.Process
	restarted := !s.Started.IsZero() && !found.Started.Equal(s.Started)

	switch {
	case found.State == harness.Running && restarted:
		return verdict.Unknown, fmt.Sprintf("%s was restarted at %s, but not by the lab",
			node, found.Started.UTC().Format(time.TimeOnly))
	case found.State == harness.Running:
		return verdict.Pass, ""
	case found.State == harness.Paused:
		return verdict.Unknown, fmt.Sprintf("%s was paused, but not by the lab", node)
	}

	switch signal := syscall.Signal(found.Exit - 128); signal {
	case syscall.SIGKILL, syscall.SIGTERM, syscall.SIGINT, syscall.SIGHUP:
		return verdict.Unknown, fmt.Sprintf("%s is down after a signal (%v): either the lab failed to restart it, "+
			"or something else sent the signal, such as the kernel's OOM killer", node, signal)
	}
	return verdict.Fail, fmt.Sprintf("%s exited unexpectedly with code %d", node, found.Exit)
}

// Unhealed returns the time in which the cluster may not have been healed. It begins with the first heal that has failed, because a stall
// before it may be the reason why it failed. Of other problems, the time is not known.
func Unhealed(rec *record.Record) []control.Interval {
	if rec.Healed == nil || rec.BrokeOff() {
		return nil
	}

	healed := checkHealed(*rec.Healed).Verdict
	if rec.Application == nil {
		healed = Healed(rec).Verdict
		if healed == verdict.Fail && (rec.MayHaveLostData() || rec.Failed.Slow != "") { // the lab may have caused the crash
			healed = verdict.Unknown
		}
	}

	times := intervals.Whole(healed == verdict.Unknown)
	failed := record.TimesOf(rec.Faults, func(f fault.Record) bool { return f.Unhealed })
	onlyHealsFailed := len(failed) == len(rec.Healed.Problems) && checkHealed(record.Healed{Nodes: rec.Healed.Nodes}).Verdict == verdict.Pass
	if len(times) > 0 && len(failed) > 0 && onlyHealsFailed {
		times[0].From = slices.MinFunc(failed, func(a, b control.Interval) int { return cmp.Compare(a.To, b.To) }).To
	}
	return times
}

// IsPlainExit reports whether the named check failed because of an exit, without a bug in the logs.
func IsPlainExit(rec *record.Record, name string, bugs []verdict.Bug) bool {
	if rec.Application == nil {
		return name == checklist.Healed && len(bugs) == 0
	}

	isDown := func(t application.Trouble) bool { return t.Check() == name && t.Symptom == application.Down }
	return slices.ContainsFunc(rec.Application.Troubles(), isDown)
}

// Exits returns the nodes that have exited unexpectedly.
func Exits(rec *record.Record) (all []logs.Exit) {
	for _, e := range crashes(rec) {
		all = append(all, described(e))
	}
	return append(all, unrecordedExits(rec)...)
}

// unrecordedExits returns the dead nodes that only the last look shows.
func unrecordedExits(rec *record.Record) (all []logs.Exit) {
	texts := rec.LogTexts()
	for _, n := range lastLook(rec).Nodes {
		survived, _ := Survived(n)
		if survived == verdict.Fail {
			exit := logs.ExitOf(n.Node, texts[n.Node])
			exit.Code = n.Process.Exit
			exit.Graceful = exit.Code == 0
			all = append(all, exit)
		}
	}
	return all
}

// lastLook returns the state of the processes after the last heal, without the dead nodes whose exits are already recorded. If such an
// exit was expected, the lab failed to restart the node, which is added to the problems.
func lastLook(rec *record.Record) (h record.Healed) {
	if rec.Healed == nil {
		return h
	}

	h.Problems = slices.Clone(rec.Healed.Problems)
	for _, n := range rec.Healed.Nodes {
		exit := lastExit(rec, n.Node)
		isRecorded := n.Process.State == harness.Exited && exit.Verdict != "" && exit.Code == n.Process.Exit
		switch {
		case !isRecorded:
			h.Nodes = append(h.Nodes, n)
		case exit.IsExplained():
			h.Problems = append(h.Problems, n.Node+" is down because the lab failed to restart it")
		}
	}
	return h
}

// lastExit returns the last exit of a node, or the zero value.
func lastExit(rec *record.Record, node string) exits.Judged {
	for _, e := range slices.Backward(rec.JudgedExits()) {
		if e.Node == node {
			return e
		}
	}
	return exits.Judged{}
}

// crashes returns the first unexpected exit of each kind.
func crashes(rec *record.Record) []exits.Judged { return firstExits(rec, exits.Crashed) }

// firstExits returns the first exit with this verdict for each node, reason and exit code.
func firstExits(rec *record.Record, verdict exits.Verdict) (firsts []exits.Judged) {
	type ending struct {
		node, kind, function string
		code                 int
	}

	seen := map[ending]bool{}
	for _, e := range sets.Filter(rec.JudgedExits(), func(e exits.Judged) bool { return e.Verdict == verdict }) {
		key := ending{e.Node, described(e).Kind(), e.Function, e.Code}
		if !seen[key] {
			firsts = append(firsts, e)
		}
		seen[key] = true
	}
	return firsts
}

// described returns an exit as package logs identifies it.
func described(e exits.Judged) logs.Exit {
	return logs.Exit{Node: e.Node, Line: e.Line, Graceful: e.Code == 0, Code: e.Code, At: e.At, Function: e.Function, Calls: e.Calls}
}

// forcedKills returns the first kill for each node and reason that the project does not accept.
func forcedKills(rec *record.Record) (kills []exits.Judged) {
	for _, e := range rec.JudgedExits() {
		isSame := func(earlier exits.Judged) bool { return earlier.Node == e.Node && earlier.Cause.Why == e.Cause.Why }
		if e.Verdict == exits.Killed && !e.IsAccepted && !slices.ContainsFunc(kills, isSame) {
			kills = append(kills, e)
		}
	}
	return kills
}

// toDeclareExits returns advice with the `exits` line that would accept the forced kills, and the crashes that have a known trigger. It's
// empty if there are none.
func toDeclareExits(rec *record.Record) string {
	var patterns []string
	for _, e := range slices.Concat(crashes(rec), forcedKills(rec)) {
		if e.Cause.Kind != "" {
			patterns = sets.Union(patterns, []string{e.Pattern()})
		}
	}
	if len(patterns) == 0 {
		return ""
	}
	return check.ToAccept("this is intended", exits.Line("exits", rec.Ends.Deliberate, patterns...))
}

// countExits returns a text such as "5 exits (1 declared, 4 injected)".
func countExits(rec *record.Record) string {
	counts := map[exits.Verdict]int{}
	for _, e := range rec.JudgedExits() {
		counts[e.Verdict]++
	}
	if len(counts) == 0 {
		return "no exit"
	}

	var parts []string
	for _, verdict := range slices.Sorted(maps.Keys(counts)) {
		parts = append(parts, fmt.Sprintf("%d %s", counts[verdict], verdict.Word()))
	}
	return fmt.Sprintf("%s (%s)", humanize.Count(len(rec.JudgedExits()), "exit"), strings.Join(parts, ", "))
}

// Tolerated yields the exits that are expected or declared. Exits of one kind share a warning if their last lines differ only in numbers.
// A hunt groups them by their kind alone.
func Tolerated(rec *record.Record, yield func(record.Excuse, check.Warning)) {
	for _, e := range rec.JudgedExits() {
		if !e.IsAllowed() && !e.IsAccepted {
			continue
		}

		var w check.Warning
		if e.Verdict == exits.Excused {
			w = check.Warning{Text: e.String(), Kind: warningKind(e), Variant: logs.WithoutDigits(e.Line)}
		}
		at := control.Interval{From: e.At, To: e.At}
		yield(record.Excuse{Cause: e.Excuse(), Check: checklist.Healed, Node: e.Node, During: at, Quote: e.String(), Verdict: verdict.Pass}, w)
	}
}

// warningKind is equal for exits with one cause and one reason. The last line is seldom the reason of a clean exit, and a disk error is
// one reason, whichever file it has met.
func warningKind(e exits.Judged) string {
	var reason string
	if e.Code != 0 {
		reason = cmp.Or(exits.OfDisk.FindString(e.Line), described(e).Kind())
	}
	return fmt.Sprintf("%s, code %d: %s", e.Cause.Kind, e.Code, reason)
}
