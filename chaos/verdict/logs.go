package verdict

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"raftlab/chaos/fault"
	"raftlab/chaos/internal/execute/chain"
	"raftlab/chaos/internal/explain/diagnosis"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/observe/exits"
	"raftlab/chaos/internal/observe/panics"
	"raftlab/chaos/internal/observe/records"
	"raftlab/harness"
	"raftlab/internal/containers"
	"raftlab/internal/mask"
	"raftlab/internal/sets"
)

// This file finds the reports of bugs in the logs, and has the causes that may excuse one. Words only say what a report is about: each
// excuse also needs a fault, an exit or a declaration.

// NodeLog describes the log that a node has written.
type NodeLog struct {
	Node  string
	Bytes int
	Bug   string // the first line that reports a bug, such as a panic, and has no excuse; empty if there is none
	Error string // why the log, or a part of it, cannot be read

	text    string
	times   string        // see records.LogTimes
	found   *[]logReport  // all reports; behind a pointer, because programs may compare two values of NodeLog
	reports bugReports    // those without an excuse
	bugAt   time.Duration // when the node wrote the line Bug; zero if unknown
}

// logReport is a report with what the rest of the record says about it.
type logReport struct {
	panics.Report
	at      time.Duration
	isTimed bool

	isRefusal   bool             // the node wrote it while it refused damaged files
	stops       []*regexp.Regexp // the patterns of stopFor that match it
	lastWordsOf *exits.Judged    // nil unless an allowed exit has it among its last words
}

// isAfter is true if the backend knows no times of the log.
func (r *logReport) isAfter(at time.Duration) bool { return !r.isTimed || r.at >= at }

func (j *judge) readNodeLogs(dir string) (logs []NodeLog) {
	for _, node := range j.Logged {
		text, size, err := records.ReadLog(dir, node)
		for at := range min(j.LoggedBefore[node], len(text)) {
			text[at] = '\n' // the offsets of refusals stay right
		}

		log := NodeLog{Node: node, Bytes: len(text), Error: humanize.Error(err), text: string(text)}
		if size > len(text) && err == nil {
			log.Error = fmt.Sprintf("%s has logged more than %d MiB, and the lab reads no further; let it log less, or shorten the run",
				node, containers.LogMax>>20)
		}
		log.times = string(records.LogTimes(dir, node))
		log.found = new(j.reportsIn(log))
		logs = append(logs, log)
	}
	return logs
}

func (j *judge) reportsIn(log NodeLog) (reports []logReport) {
	found := panics.Find(log.text)
	if len(found) == 0 {
		return nil
	}

	timeAt := records.TimesOf([]byte(log.times))
	for _, r := range found {
		at, isTimed := timeAt(r.Offset)
		reports = append(reports, logReport{Report: r, at: at, isTimed: isTimed})
	}

	var searched []*regexp.Regexp
	for _, f := range j.injections() {
		for _, refusal := range sets.Filter(f.Refusals, func(r fault.Refusal) bool { return r.Node == log.Node }) {
			for _, r := range between(reports, refusal.LogFrom, refusal.LogTo) {
				r.isRefusal = true
			}
		}

		stop := stopFor(f)
		if stop == nil || !slices.Contains(f.Nodes, log.Node) || slices.Contains(searched, stop) {
			continue
		}
		searched = append(searched, stop)
		for _, match := range stopsIn(log.text, stop) {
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
				isTaken := r.isRefusal || r.stops != nil || r.lastWordsOf != nil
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
	j.NodeLogs = slices.Clone(j.NodeLogs)
	for i := range j.NodeLogs {
		log := &j.NodeLogs[i]
		if log.found == nil || len(*log.found) == 0 {
			continue
		}

		var left []panics.Report
		log.bugAt = 0
		for _, r := range *log.found {
			if j.excuse(r.sighting(log.Node))[0].verdict == Pass {
				continue
			}
			left = append(left, r.Report)
			if log.bugAt <= 0 && r.First == left[0].First { // the first one since the start of the load
				log.bugAt = max(r.at, 0)
			}
		}

		log.Bug = ""
		log.reports = firstOfEachKind(left)
		if len(left) > 0 {
			log.Bug = mask.Plain(quoted(left[0].Text))
		}
	}
}

func (r logReport) sighting(node string) sighting {
	s := sighting{Interval: always, kind: logged, check: PanicsCheck, node: node, quote: node + ": " + mask.Plain(quoted(r.Text)), report: &r}
	if r.isTimed {
		s.Interval = harness.Interval{From: r.at, To: r.at}
	}
	return s
}

// isHarmless also accepts the stack below a declared line.
func (j *judge) isHarmless(s sighting) bool {
	if j.Harmless == nil {
		return false
	}
	return j.Harmless.MatchString(mask.Plain(s.report.Text)) || s.report.IsStack() && j.Harmless.MatchString(mask.Plain(s.report.Above))
}

// isRefusal is true for a panic too, which is a usual way to refuse.
func (j *judge) isRefusal(s sighting) bool { return s.report.isRefusal }

func (j *judge) namesDiskError(s sighting) bool {
	return slices.ContainsFunc(j.injections(), func(f fault.Record) bool {
		return slices.Contains(f.Nodes, s.node) && slices.Contains(s.report.stops, stopFor(f)) && s.report.isAfter(f.From)
	})
}

// belongsToExit accepts the reports with which a node has ended on purpose. Those of a declared exit are no bugs. The warning of an excused
// exit stands for the stack that its logger has added, and for an abort after a disk error. An expected error that has ended the process
// is the reason of that exit, and no second failure.
func (j *judge) belongsToExit(s sighting) bool {
	r := s.report
	if e := r.lastWordsOf; e != nil {
		isOfDisk := e.Cause.Kind == exits.DiskError || e.Cause.Kind == exits.NoRoom
		if e.Verdict == exits.Declared || r.IsStack() || r.OfPeer || isOfDisk && !r.OfGo {
			return true
		}
	}
	if !r.OfMain && !r.OfPeer {
		return false
	}

	hasEndedIt := func(e exits.Judged) bool {
		isOwn := e.Node == s.node && (e.IsAllowed() || e.Verdict == exits.Crashed) && (!r.isTimed || r.at <= e.At)
		return isOwn && (r.OfMain || e.Line != "" && strings.Contains(mask.Plain(r.Text), strings.TrimSuffix(e.Line, "…")))
	}
	isDead := func(n Survivor) bool { return n.Node == s.node && n.Process.State == harness.Exited }
	return slices.ContainsFunc(j.ends, hasEndedIt) || j.Ends == nil && j.Healed != nil && slices.ContainsFunc(j.Healed.Nodes, isDead)
}

// mayPassOnError accepts a report after any fault, because a connection can notice its loss long after the heal. The lab records no exits
// of the services beside the nodes, whose main threads may end for a lost node.
func (j *judge) mayPassOnError(s sighting) bool {
	mayHaveExited := s.report.OfMain && (j.Ends == nil || slices.Contains(j.Services, s.node))
	if !s.report.OfPeer && !mayHaveExited {
		return false
	}
	return slices.ContainsFunc(j.injections(), func(f fault.Record) bool { return !isIdle(f) && s.report.isAfter(f.From) })
}

func (j *judge) warnOfPassedError(s sighting) warning {
	text := fmt.Sprintf("a thread of %s has died after a fault; this is a bug unless the thread served only one connection: %s",
		s.node, diagnosis.ExitOf(s.node, s.report.Text).Line)
	return warning{text: text, kind: kindOf(s.report.Message)}
}

// mayEchoDiskError accepts any report outside of Go, where an assertion cannot name the error, and one failed thread takes others with it.
// The next process of the node gets a working disk.
func (j *judge) mayEchoDiskError(s sighting) bool {
	if s.report.OfGo {
		return false
	}

	return slices.ContainsFunc(j.injections(), func(f fault.Record) bool {
		wasSpared := f.IsPart() && f.Evidence.Outcome == fault.Unmet // its disk has refused no call
		if !f.Fault.Kind.DiskHarm().FailsCalls() || !slices.Contains(f.Nodes, s.node) || wasSpared {
			return false
		}

		next := slices.IndexFunc(j.ends, func(e exits.Judged) bool { return e.Node == s.node && e.At > f.From })
		isOfLaterProcess := s.report.isTimed && next >= 0 && f.To > 0 && s.report.at > max(f.To, j.ends[next].At)
		return s.report.isAfter(f.From) && !isOfLaterProcess
	})
}

func (j *judge) warnOfEcho(s sighting) warning {
	if len(j.crashes()) > 0 {
		return warning{} // the run fails, and quotes the reason
	}

	text := fmt.Sprintf("%s failed an assertion or panicked; this is a bug unless it stops that way after a fault of its disk: %s",
		s.node, diagnosis.ExitOf(s.node, s.report.Text).Line)
	return warning{text: text, kind: kindOf(s.report.Message)}
}

// The texts of EIO and ENOSPC. Go begins them in lower case, glibc does not, and musl and SQLite say "I/O error".
const (
	ioError = `(?i:input/output error|I/O error|\bEIO\b)`
	noSpace = `(?i:no space left on device|disk is full|\bENOSPC\b)`
)

// stopsFor matches, for each error that a disk can return, a panic of Go that names this error, up to the beginning of its stack.
var stopsFor = map[fault.DiskHarm]*regexp.Regexp{
	fault.IOErrors: panicWith(ioError),
	fault.NoSpace:  panicWith(noSpace),
}

// stopForOneCall has both errors that the action fail can return.
var stopForOneCall = panicWith("(?:" + ioError + "|" + noSpace + ")")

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
