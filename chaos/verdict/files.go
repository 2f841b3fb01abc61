package verdict

import (
	"bufio"
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"raftlab/chaos/fault"
	"raftlab/chaos/internal/execute/chain"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/observe/exits"
	"raftlab/chaos/internal/observe/panics"
	"raftlab/chaos/internal/observe/records"
	"raftlab/harness"
	"raftlab/internal/mask"
	"raftlab/internal/sets"
	"raftlab/linearizability"
)

// NodeLog describes the log that a node has written.
type NodeLog struct {
	Node  string
	Bytes int
	Bug   string // the first line that reports a bug, such as a panic; empty if there is none
	Error string // why the log cannot be read

	text    string
	times   string // see records.LogTimes
	reports bugReports
	excused bugReports    // those that a disk error excuses, and that are not the last words of an exit
	bugAt   time.Duration // when the node wrote the line Bug; zero if unknown
}

func readNodeLogs(dir string, nodes []string, before map[string]int, faults []fault.Record, ends ...exits.Judged) (logs []NodeLog) {
	for _, node := range nodes {
		text, err := harness.ReadFile(dir, filepath.Join("nodes", node, "log"))
		for at := range min(before[node], len(text)) {
			text[at] = '\n' // the offsets of refusals stay right
		}

		log := NodeLog{Node: node, Bytes: len(text), Error: humanize.Error(err), text: string(text)}
		log.times = string(records.LogTimes(dir, node))
		reports := panics.Find(string(withoutRefusals(text, node, faults)))
		reports = withoutLastWords(reports, node, ends)
		reports, echoes := withoutEchoes(reports, dir, node, afterDiskErrors(node, faults, ends))
		log.excused = firstOfEachKind(echoes)
		if len(reports) > 0 {
			log.Bug = mask.Plain(quoted(reports[0].Text))
			log.reports = firstOfEachKind(reports)
			log.bugAt = writtenAt(dir, node, reports[0])
		}
		logs = append(logs, log)
	}
	return logs
}

// withoutLastWords leaves out the reports with which a node has ended on purpose. Those of a declared exit are no bugs. The warning of an
// excused exit stands for the stack that its logger has added, and for an abort after a disk error.
func withoutLastWords(reports []panics.Report, node string, ends []exits.Judged) []panics.Report {
	for _, e := range sets.Filter(ends, func(e exits.Judged) bool { return e.Node == node && e.IsAllowed() }) {
		isOfDisk := e.Cause.Kind == exits.DiskError || e.Cause.Kind == exits.NoRoom
		for _, first := range e.Reports {
			i := slices.IndexFunc(reports, func(r panics.Report) bool { return mask.Plain(r.First) == first })
			if i < 0 {
				continue
			}

			isDeliberate := e.Verdict == exits.Declared || reports[i].IsStack() || isOfDisk && !reports[i].OfGo
			if isDeliberate {
				reports = slices.Delete(reports, i, i+1)
			}
		}
	}
	return reports
}

// afterDiskErrors returns the times in which a process of a node may have met an error of its disk. The next process gets a working disk.
func afterDiskErrors(node string, faults []fault.Record, ends []exits.Judged) (times []harness.Interval) {
	for _, f := range fault.Injections(faults...) {
		wasSpared := f.IsPart() && f.Evidence.Outcome == fault.Unmet // its disk has refused no call
		if !f.Fault.Kind.DiskHarm().FailsCalls() || !slices.Contains(f.Nodes, node) || wasSpared {
			continue
		}

		met := harness.Interval{From: f.From, To: always.To}
		next := slices.IndexFunc(ends, func(e exits.Judged) bool { return e.Node == node && e.At > f.From })
		if next >= 0 && f.To > 0 {
			met.To = max(f.To, ends[next].At)
		}
		times = append(times, met)
	}
	return times
}

// withoutEchoes sets the reports apart that may follow from a disk error in one of these times. Outside of Go, an assertion cannot name
// that error, and one failed thread takes others with it. If the backend knows no times of the log, each such report may follow from it.
func withoutEchoes(reports []panics.Report, dir, node string, times []harness.Interval) (left, echoes []panics.Report) {
	if len(times) == 0 || len(reports) == 0 {
		return reports, nil
	}

	var unharmed strings.Builder
	for _, line := range records.TimedLog(dir, node, time.Time{}) {
		if !slices.ContainsFunc(times, func(i harness.Interval) bool { return i.From <= line.At && line.At <= i.To }) {
			unharmed.WriteString(line.Text + "\n")
		}
	}
	unexcused := panics.Find(unharmed.String())

	for _, r := range reports {
		first := strings.TrimSpace(mask.Plain(r.First))
		isSame := func(other panics.Report) bool { return other.First == first }
		if r.OfGo || slices.ContainsFunc(unexcused, isSame) {
			left = append(left, r)
		} else {
			echoes = append(echoes, r)
		}
	}
	return left, echoes
}

// writtenAt returns the time of the first line of such a report since the start of the load, if the lab has recorded it.
func writtenAt(dir, node string, r panics.Report) time.Duration {
	text := strings.TrimSpace(mask.Plain(quoted(r.First)))
	for _, line := range records.TimedLog(dir, node, time.Time{}) {
		if line.At > 0 && strings.Contains(line.Text, text) {
			return line.At
		}
	}
	return 0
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

// withoutStops removes the matches of panicWith, except those whose panic has another message than the entry with the error.
func withoutStops(log []byte, stop *regexp.Regexp) []byte {
	if !bytes.Contains(log, []byte("panic: ")) && !bytes.Contains(log, []byte("[running")) { // each match has one of these, and package regexp is slow
		return log
	}

	return stop.ReplaceAllFunc(log, func(match []byte) []byte {
		parts := stop.FindSubmatch(match)
		entry := parts[stop.SubexpIndex("entry")]
		printed := parts[stop.SubexpIndex("message")]
		message, _, _ := bytes.Cut(printed, []byte(" [recovered"))
		if entry != nil && !bytes.Contains(entry, fmt.Appendf(nil, "%q", message)) {
			return match
		}
		return nil
	})
}

// withoutRefusals blanks the parts of a log in which the node refused to run with damaged files, or with a disk that returned errors. A
// panic is a usual way to refuse.
func withoutRefusals(log []byte, node string, faults []fault.Record) []byte {
	faults = fault.Injections(faults...)
	for _, f := range faults {
		for _, r := range f.Refusals {
			for at := max(r.LogFrom, 0); r.Node == node && at < min(r.LogTo, len(log)); at++ {
				log[at] = '\n'
			}
		}
	}

	for _, f := range faults { // only now, because this moves the rest of the log
		if stop := stopFor(f); stop != nil && slices.Contains(f.Nodes, node) {
			log = withoutStops(log, stop)
		}
	}
	return log
}

// raftLogFile contains the range of a node's Raft log that the lab has read after the last heal: first the range, then one line for each
// write.
const raftLogFile = "entries.jsonl"

// raftRange is the first line of a raftLogFile.
type raftRange struct {
	From uint64 `json:"from"`
	To   uint64 `json:"to"`
}

// raftEntry is a further line of a raftLogFile.
type raftEntry struct {
	Index uint64               `json:"index"`
	Term  uint64               `json:"term,omitempty"`
	Kind  linearizability.Kind `json:"kind"`
	Key   string               `json:"key"`
	Value string               `json:"value,omitempty"`
}

func writeRaftLog(dir *harness.RunDir, log linearizability.Log) error {
	at, err := dir.Node(log.Node)
	if err != nil {
		return err
	}

	var text bytes.Buffer
	lines := json.NewEncoder(&text)
	err = lines.Encode(raftRange{log.From, log.To})
	for _, e := range log.Entries {
		err = errors.Join(err, lines.Encode(raftEntry(e)))
	}
	return errors.Join(err, harness.ReplaceFile(at, raftLogFile, text.Bytes()))
}

// readRaftLogs reads the Raft logs in the order of the names of their nodes.
func readRaftLogs(dir string) (logs []linearizability.Log, err error) {
	nodes, err := os.ReadDir(filepath.Join(dir, "nodes"))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}

	for _, node := range nodes {
		file, missing := harness.OpenFile(dir, filepath.Join("nodes", node.Name(), raftLogFile))
		if errors.Is(missing, fs.ErrNotExist) {
			continue
		}
		if missing != nil {
			return nil, missing
		}

		log, unread := readRaftLog(node.Name(), file)
		file.Close()
		if unread != nil {
			return nil, fmt.Errorf("%s: %w", file.Name(), unread)
		}
		logs = append(logs, log)
	}
	return logs, err
}

func readRaftLog(node string, from io.Reader) (linearizability.Log, error) {
	lines := json.NewDecoder(bufio.NewReader(from))
	var all raftRange
	if err := lines.Decode(&all); err != nil {
		return linearizability.Log{}, err
	}

	log := linearizability.Log{Node: node, From: all.From, To: all.To}
	for {
		var e raftEntry
		err := lines.Decode(&e)
		if errors.Is(err, io.EOF) {
			return log, nil
		}
		if err != nil {
			return log, err
		}
		log.Entries = append(log.Entries, linearizability.LogEntry(e))
	}
}

// HistoryDigest returns the SHA-256 of the history in a run directory. run.json and record.json contain this hash, so that a change of
// the history after the run is noticed.
func HistoryDigest(dir string) (string, error) {
	file, err := harness.OpenFile(dir, harness.HistoryFile)
	if err != nil {
		return "", err
	}
	defer file.Close()
	sum := sha256.New()
	if _, err := io.Copy(sum, file); err != nil {
		return "", err
	}
	return hex.EncodeToString(sum.Sum(nil)), nil
}

// HistoryChanged returns an empty string if the history in a run directory has this SHA-256, and otherwise a description of the problem. If
// the digest is empty, the result is always empty.
func HistoryChanged(dir, digest string) string {
	if digest == "" {
		return ""
	}

	now, err := HistoryDigest(dir)
	var path *fs.PathError
	switch {
	case errors.As(err, &path):
		return harness.HistoryFile + ": " + path.Err.Error()
	case err != nil:
		return harness.HistoryFile + ": " + humanize.Error(err)
	case now != digest:
		return harness.HistoryFile + ": it was changed after the run; its SHA-256 differs from the one in " + summaryFile
	}
	return ""
}
