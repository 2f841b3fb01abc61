package verdict

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/fault/chain"
	"raftlab/chaos/internal/observe/exits"
	"raftlab/chaos/internal/observe/panics"
	"raftlab/chaos/internal/record"
	"raftlab/chaos/internal/record/records"
	"raftlab/harness"
	"raftlab/internal/harness/control"
	"raftlab/internal/sets"
	"raftlab/internal/text/mask"
)

// This file finds the reports of bugs in the logs, and has the causes that may excuse one. Words only say what a report is about: each
// excuse also needs a fault, an exit or a declaration.

// nodeLog is a log with its reports of bugs.
type nodeLog struct {
	record.NodeLog
	Bug string // the first line that reports a bug, such as a panic, and has no excuse; empty if there is none

	found   []logReport   // all reports
	reports []Bug         // those without an excuse
	bugAt   time.Duration // when the node wrote the line Bug; zero if unknown
}

// logReport is a report with what the rest of the record says about it.
type logReport struct {
	panics.Report
	at      time.Duration
	isTimed bool

	stops       []*regexp.Regexp // the patterns of stopFor that match it
	lastWordsOf *exits.Judged    // nil unless an allowed exit has it among its last words
}

// isAfter is true if the backend knows no times of the log.
func (r *logReport) isAfter(at time.Duration) bool { return !r.isTimed || r.at >= at }

func (j *judge) reportsIn(log record.NodeLog) (reports []logReport) {
	found := panics.Find(log.Text)
	if len(found) == 0 {
		return nil
	}

	timeAt := records.TimesOf(log.Times)
	for _, r := range found {
		at, isTimed := timeAt(r.Offset)
		reports = append(reports, logReport{Report: r, at: at, isTimed: isTimed})
	}

	var searched []*regexp.Regexp
	for _, f := range j.injections() {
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

	j.markLastWords(reports, log.Node)
	return reports
}

// between returns the reports in a part of their log.
func between(reports []logReport, from, to int) (part []*logReport) {
	i, _ := slices.BinarySearchFunc(reports, from, func(r logReport, offset int) int { return r.Offset - offset })
	for ; i < len(reports) && reports[i].Offset < to; i++ {
		part = append(part, &reports[i])
	}
	return part
}

// markLastWords gives each line among the last words of an exit one report, because the node may have written the same line before.
func (j *judge) markLastWords(reports []logReport, node string) {
	for _, e := range sets.Filter(j.ends, func(e exits.Judged) bool { return e.Node == node && e.IsAllowed() }) {
		for _, first := range e.Reports {
			i := slices.IndexFunc(reports, func(r logReport) bool {
				isTaken := r.stops != nil || r.lastWordsOf != nil
				return !isTaken && mask.Plain(r.First) == first
			})
			if i >= 0 {
				reports[i].lastWordsOf = &e
			}
		}
	}
}

// excuseReports sets the fields of each log that describe its reports without an excuse.
func (j *judge) excuseReports() {
	j.logs = make([]nodeLog, len(j.NodeLogs))
	for i := range j.logs {
		log := &j.logs[i]
		log.NodeLog = j.NodeLogs[i]
		log.found = j.reportsIn(log.NodeLog)
		if len(log.found) == 0 {
			continue
		}

		var left []panics.Report
		log.bugAt = 0
		for _, r := range log.found {
			if j.excuse(r.sighting(log.Node))[0].verdict == Pass {
				continue
			}
			left = append(left, r.Report)
			if log.bugAt <= 0 && r.First == left[0].First { // the first one since the start of the load
				log.bugAt = max(r.at, 0)
			}
		}

		log.Bug = ""
		log.reports = firstOfEachKind(log.Node, left)
		if len(left) > 0 {
			log.Bug = mask.Plain(quoted(left[0].Text))
		}
	}
}

func (r logReport) sighting(node string) sighting {
	s := sighting{Interval: always, kind: logged, check: PanicsCheck, node: node, quote: node + ": " + mask.Plain(quoted(r.Text)), report: &r}
	if r.isTimed {
		s.Interval = control.Interval{From: r.at, To: r.at}
	}
	return s
}

// checkLogs is the check "no panic in any log".
func (j *judge) checkLogs() Check {
	c := checkPanics(j.logs, j.Failed.NodeLogs)
	first := slices.IndexFunc(j.logs, func(log nodeLog) bool { return log.Bug != "" })
	if first < 0 || len(j.crashes()) > 0 { // the line for a crash accepts its last words too
		return c
	}

	if pattern := exits.PatternOf(j.logs[first].Bug); pattern != "" {
		c.Reason += toAccept("this is not a bug", exits.Line("harmless", j.Harmless, pattern))
	}
	return c
}

// isHarmless also accepts the stack below a declared line.
func (j *judge) isHarmless(s sighting) bool {
	if j.Harmless == nil {
		return false
	}
	return j.Harmless.MatchString(mask.Plain(s.report.Text)) || s.report.IsStack() && j.Harmless.MatchString(mask.Plain(s.report.Above))
}

// namesDiskError accepts a report that quotes an error which the lab has injected into the disk of its node.
func (j *judge) namesDiskError(s sighting) bool {
	r := s.report
	return slices.ContainsFunc(j.injections(), func(f fault.Record) bool {
		stop := stopFor(f)
		wasSpared := f.IsPart() && f.Evidence.Outcome == fault.Unmet // its disk has refused no call
		isNamed := slices.Contains(r.stops, stop) || stop != nil && !r.OfGo && !wasSpared && exits.OfDisk.MatchString(r.Text)
		return isNamed && slices.Contains(f.Nodes, s.node) && r.isAfter(f.From)
	})
}

// belongsToExit accepts the reports with which a node has ended on purpose. Those of a declared exit are no bugs. The warning of an excused
// exit stands for the stack that its logger has added. An expected error that has ended the process is the reason of that exit, and no
// second failure.
func (j *judge) belongsToExit(s sighting) bool {
	r := s.report
	if e := r.lastWordsOf; e != nil && (e.Verdict == exits.Declared || r.IsStack() || r.OfPeer) {
		return true
	}
	if !r.OfMain && !r.OfPeer {
		return false
	}

	hasEndedIt := func(e exits.Judged) bool {
		isOwn := e.Node == s.node && (e.IsAllowed() || e.Verdict == exits.Crashed) && (!r.isTimed || r.at <= e.At)
		return isOwn && (r.OfMain || e.Line != "" && strings.Contains(mask.Plain(r.Text), strings.TrimSuffix(e.Line, "…")))
	}
	isDead := func(n record.Survivor) bool { return n.Node == s.node && n.Process.State == harness.Exited }
	return slices.ContainsFunc(j.ends, hasEndedIt) || j.Ends == nil && j.Healed != nil && slices.ContainsFunc(j.Healed.Nodes, isDead)
}

// namesLostPeer accepts a thread that has ended with an error of the network after any fault, because a connection can notice its loss
// long after the heal. If the store needs this thread, the checks of its progress fail.
func (j *judge) namesLostPeer(s sighting) bool {
	return s.report.OfPeer && slices.ContainsFunc(j.injections(), func(f fault.Record) bool { return !isIdle(f) && s.report.isAfter(f.From) })
}

func (j *judge) warnOfLostPeer(s sighting) warning {
	text := fmt.Sprintf("a thread of %s died after a fault broke its connection: %s", s.node, s.report.Message)
	return warning{text: text, kind: kindOf(s.report.Message)}
}

// stopsFor matches, for each error that a disk can return, a panic of Go that names this error, up to the beginning of its stack.
var stopsFor = map[fault.DiskHarm]*regexp.Regexp{
	fault.IOErrors: panicWith(exits.IOError),
	fault.NoSpace:  panicWith(exits.NoSpace),
}

// stopForOneCall has both errors that the action fail can return.
var stopForOneCall = panicWith("(?:" + exits.OfDisk.String() + ")")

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
