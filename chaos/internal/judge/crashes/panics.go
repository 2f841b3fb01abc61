package crashes

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/fault/chain"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/judge/check"
	"raftlab/chaos/internal/judge/checklist"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/observe/exits"
	"raftlab/chaos/internal/observe/panics"
	"raftlab/chaos/internal/record"
	"raftlab/chaos/internal/record/intervals"
	"raftlab/chaos/internal/record/logs"
	"raftlab/chaos/internal/record/records"
	"raftlab/harness"
	"raftlab/internal/harness/control"
	"raftlab/internal/sets"
	"raftlab/internal/text/mask"
)

// This file finds bug reports in the logs, and has the predicates with which package expected tolerates some of them. The text of a
// report is never enough for that: there must also be a fault, an exit or a declaration that explains it.

// Panics is the check "no panic in any log". It gets the Reports that the table has not tolerated.
func Panics(rec *record.Record, reports []Report) check.Report {
	c := FirstPanic(rec, reports, rec.Failed.NodeLogs)
	if len(reports) > 0 && len(crashes(rec)) == 0 { // the line for a crash accepts its last words too
		if pattern := exits.PatternOf(reports[0].line()); pattern != "" {
			c.Reason += check.ToAccept("this is not a bug", exits.Line("harmless", rec.Harmless, pattern))
		}
	}
	c.Reason = humanize.Printable(c.Reason)

	for _, log := range rec.NodeLogs {
		own := reportsOf(log.Node, reports)
		duringLoad := slices.IndexFunc(own, func(r Report) bool { return r.at > 0 && r.First == own[0].First })
		if duringLoad >= 0 {
			m := verdict.LoggedBy(log.Node, own[0].line())
			m.At = own[duringLoad].at
			c.Moments = append(c.Moments, m)
		}
	}
	return c
}

// FirstPanic is like Panics, but gives no advice. `missing` says why logs are missing.
func FirstPanic(rec *record.Record, reports []Report, missing string) check.Report {
	size := 0
	for _, log := range rec.NodeLogs {
		size += len(log.Text)
		if log.Error != "" {
			missing = strings.TrimPrefix(missing+"; "+log.Error, "; ")
		}
	}

	c := check.Passing(len(rec.NodeLogs), humanize.Count(len(rec.NodeLogs), "log")+", "+humanize.Count(size, "byte"))
	switch {
	case len(reports) > 0:
		return c.Fails(reports[0].node + ": " + reports[0].line())
	case missing != "":
		return c.Inconclusive(missing)
	}
	return c
}

// Report is a line of a log that reports a bug, with what the rest of the record says about it.
type Report struct {
	panics.Report
	node    string
	at      time.Duration
	isTimed bool

	stops       []*regexp.Regexp // the patterns of stopFor that match it
	ends        []exits.Judged   // of the run
	lastWordsOf *exits.Judged    // nil unless an allowed exit has it among its last words
}

// Violation returns the report for the table.
func (r Report) Violation() check.Violation {
	v := check.Violation{Interval: intervals.Always, Kind: checklist.Logged, Check: checklist.Panics, Node: r.node, Evidence: r}
	v.Quote = r.node + ": " + r.line()
	if r.isTimed {
		v.Interval = control.Interval{From: r.at, To: r.at}
	}
	return v
}

func (r Report) line() string { return mask.Plain(quoted(r.Text)) }

// isAfter reports whether the line may have been written after a time.
func (r Report) isAfter(at time.Duration) bool { return !r.isTimed || r.at >= at }

func reportsOf(node string, all []Report) []Report {
	return sets.Filter(all, func(r Report) bool { return r.node == node })
}

// Reports returns the bug reports in the logs of all nodes, grouped by node.
func Reports(rec *record.Record) (all []Report) {
	for _, log := range rec.NodeLogs {
		all = append(all, reportsIn(rec, log)...)
	}
	return all
}

func quoted(line string) string { return line[:min(len(line), fault.QuotedMax)] }

// reportsIn returns the reports of one log, with their times and the disk errors and exits that they belong to.
func reportsIn(rec *record.Record, log record.NodeLog) (reports []Report) {
	found := panics.Find(log.Text)
	if len(found) == 0 {
		return nil
	}

	ends := rec.JudgedExits()
	timeAt := records.TimesOf(log.Times)
	for _, r := range found {
		at, isTimed := timeAt(r.Offset)
		reports = append(reports, Report{Report: r, node: log.Node, ends: ends, at: at, isTimed: isTimed})
	}

	var searched []*regexp.Regexp
	for _, f := range rec.Injections() {
		stop := stopFor(f)
		if stop == nil || !slices.Contains(f.Nodes, log.Node) || slices.Contains(searched, stop) {
			continue
		}
		searched = append(searched, stop)
		for _, match := range stopsIn(log.Text, stop) {
			for _, r := range between(reports, match[0], match[1]) {
				r.stops = append(r.stops, stop)
			}
		}
	}

	markLastWords(rec, reports, log.Node)
	return reports
}

// between returns the reports in a part of their log.
func between(reports []Report, from, to int) (part []*Report) {
	i, _ := slices.BinarySearchFunc(reports, from, func(r Report, offset int) int { return r.Offset - offset })
	for ; i < len(reports) && reports[i].Offset < to; i++ {
		part = append(part, &reports[i])
	}
	return part
}

// markLastWords links each allowed exit of a node to the reports among its last words. Each line claims only one report, because the node
// may have logged the same line at another time.
func markLastWords(rec *record.Record, reports []Report, node string) {
	for _, e := range sets.Filter(rec.JudgedExits(), func(e exits.Judged) bool { return e.Node == node && e.IsAllowed() }) {
		for _, first := range e.Reports {
			i := slices.IndexFunc(reports, func(r Report) bool {
				isTaken := r.stops != nil || r.lastWordsOf != nil
				return !isTaken && mask.Plain(r.First) == first
			})
			if i >= 0 {
				reports[i].lastWordsOf = &e
			}
		}
	}
}

// IsHarmless reports whether the project declares the line, or the one above its stack, harmless.
func IsHarmless(rec *record.Record, r Report) bool {
	if rec.Harmless == nil {
		return false
	}
	return rec.Harmless.MatchString(mask.Plain(r.Text)) || r.IsStack() && rec.Harmless.MatchString(mask.Plain(r.Above))
}

// NamesDiskError accepts a report that quotes an error which the lab has injected into the disk of its node.
func NamesDiskError(rec *record.Record, r Report) bool {
	return slices.ContainsFunc(rec.Injections(), func(f fault.Record) bool {
		stop := stopFor(f)
		wasSpared := f.IsPart() && f.Evidence.Outcome == fault.Unmet // its disk has refused no call
		isNamed := slices.Contains(r.stops, stop) || stop != nil && !r.OfGo && !wasSpared && exits.OfDisk.MatchString(r.Text)
		return isNamed && slices.Contains(f.Nodes, r.node) && r.isAfter(f.From)
	})
}

// BelongsToExit reports whether a bug report is part of an exit, and so no separate failure. That holds for the last words of a declared
// exit, for the stack trace that a logger adds to an expected exit, and for an error that is itself the reason of the exit.
func BelongsToExit(rec *record.Record, r Report) bool {
	if e := r.lastWordsOf; e != nil && (e.Verdict == exits.Declared || r.IsStack() || r.OfPeer) {
		return true
	}
	if !r.OfMain && !r.OfPeer {
		return false
	}

	hasEndedIt := func(e exits.Judged) bool {
		isOwn := e.Node == r.node && (e.IsAllowed() || e.Verdict == exits.Crashed) && (!r.isTimed || r.at <= e.At)
		return isOwn && (r.OfMain || e.Line != "" && strings.Contains(mask.Plain(r.Text), strings.TrimSuffix(e.Line, "…")))
	}
	isDead := func(n record.Survivor) bool { return n.Node == r.node && n.Process.State == harness.Exited }
	return slices.ContainsFunc(r.ends, hasEndedIt) || rec.Ends == nil && rec.Healed != nil && slices.ContainsFunc(rec.Healed.Nodes, isDead)
}

// NamesLostPeer accepts a thread that has ended with an error of the network after any fault, because a connection can notice its loss
// long after the heal. If the store needs this thread, the checks of its progress fail.
func NamesLostPeer(rec *record.Record, r Report) bool {
	return r.OfPeer && slices.ContainsFunc(rec.Injections(), func(f fault.Record) bool { return !record.IsIdle(f) && r.isAfter(f.From) })
}

// LostPeerWarning describes a report that NamesLostPeer.
func (r Report) LostPeerWarning() check.Warning {
	return check.Warning{Text: fmt.Sprintf("a thread of %s died after a fault broke its connection: %s", r.node, r.Message), Kind: logs.KindOf(r.Message)}
}

// stopsFor matches, for each error that a disk can return, a panic of Go that names this error, up to the beginning of its stack.
var stopsFor = map[fault.DiskHarm]*regexp.Regexp{
	fault.IOErrors: panicWith(exits.IOError),
	fault.NoSpace:  panicWith(exits.NoSpace),
}

// stopForOneCall has both errors that the action fail can return.
var stopForOneCall = panicWith("(?:" + exits.OfDisk.String() + ")")

// stopFor returns the pattern of a panic that a disk fault explains, or nil.
func stopFor(f fault.Record) *regexp.Regexp {
	if f.Place.Word == chain.Fail {
		return stopForOneCall
	}
	return stopsFor[f.Fault.Kind.DiskHarm()]
}

// The method Panic of the logger zap writes the error only into its entry, and then panics with the bare message. Before the process ends,
// a few more entries can follow: executeJob in etcd's pkg/schedule recovers, logs the panic, and panics again. The level "fatal" of
// other loggers prints the error and a stack, without a panic.
func panicWith(text string) *regexp.Regexp {
	logged := `(?P<entry>\{"level":"panic".*` + text + `.*\n)(\{.*\n){0,4}panic: (?P<message>.*)`
	panicked := `^(panic: .*` + text + `.*|` + logged + `)\n(\t.*\n|\n)*(` + panics.Stack + `)?`
	fatal := text + `.*\n*.*` + panics.Stack
	return regexp.MustCompile(`(?m)` + panicked + `|` + fatal)
}

// stopsIn returns the positions of the matches of panicWith, except those whose panic has another message than the entry with the error.
func stopsIn(log string, stop *regexp.Regexp) [][]int {
	if !strings.Contains(log, "panic: ") && !strings.Contains(log, "[running") { // each match has one of these, and package regexp is slow
		return nil
	}

	return slices.DeleteFunc(stop.FindAllStringIndex(log, -1), func(match []int) bool {
		parts := stop.FindStringSubmatch(log[match[0]:match[1]])
		entry := parts[stop.SubexpIndex("entry")]
		message, _, _ := strings.Cut(parts[stop.SubexpIndex("message")], " [recovered")
		return entry != "" && !strings.Contains(entry, fmt.Sprintf("%q", message))
	})
}
