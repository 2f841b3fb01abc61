package records

import (
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"raftlab/harness"
	"raftlab/internal/text/mask"
)

// timesFile lies beside the log of a node in virtual time. Each line has a position in the log, and the nanoseconds on the clock of the
// history at which the text from there on was written.
const timesFile = "log-times"

// WriteLogTimes writes the times of a log. `zero` is the start of the history.
func WriteLogTimes(run *harness.RunDir, node string, offsets []int, times []time.Time, zero time.Time) error {
	dir, err := run.Node(node)
	if err != nil || len(offsets) == 0 {
		return err
	}
	var text []byte
	for i, offset := range offsets {
		text = fmt.Appendln(text, offset, times[i].Sub(zero).Nanoseconds())
	}
	return harness.ReplaceFile(dir, timesFile, text)
}

// LogLine is a line of a log, with its time on the clock of the history.
type LogLine struct {
	At   time.Duration
	Text string
}

// Logged returns the nodes that have a log in the directory of a run.
func Logged(run string) (nodes []string) {
	logs, _ := fs.Glob(os.DirFS(run), "nodes/*/log") // the pattern is valid
	for _, log := range logs {
		nodes = append(nodes, filepath.Base(filepath.Dir(log)))
	}
	return nodes
}

// ReadLog returns the first `limit` bytes of the log of a node, and the size of all of it.
func ReadLog(run, node string, limit int) (log []byte, size int, err error) {
	file, err := harness.OpenFile(run, filepath.Join("nodes", node, "log"))
	if err != nil {
		return nil, 0, err
	}
	defer file.Close()

	info, err := file.Stat()
	if err != nil {
		return nil, 0, err
	}
	log = make([]byte, min(info.Size(), int64(limit)))
	read, err := io.ReadFull(file, log)
	return log[:read], int(info.Size()), err
}

// LogTimes returns the times that the lab has stored for a log, or nothing.
func LogTimes(run, node string) string {
	stored, _ := harness.ReadFile(run, filepath.Join("nodes", node, timesFile))
	return string(stored)
}

// TimesOf returns the function that tells from the LogTimes of a log when a position was written.
func TimesOf(stored string) func(offset int) (at time.Duration, isKnown bool) {
	var offsets []int
	var times []time.Duration
	for marks := strings.NewReader(stored); ; {
		var offset int
		var at time.Duration
		_, err := fmt.Fscanln(marks, &offset, &at)
		if err != nil {
			break
		}
		offsets = append(offsets, offset)
		times = append(times, at)
	}

	return func(offset int) (time.Duration, bool) {
		next, _ := slices.BinarySearch(offsets, offset+1)
		if next == 0 {
			return 0, false
		}
		return times[next-1], true
	}
}

// Lines returns the lines of a log whose times are known, or else all its lines with the time zero. Without the LogTimes of the lab, it takes
// those that the lines show, and counts them from `zero`, unless that is zero. A line without a time belongs to the line before it.
func Lines(log, stored string, zero time.Time) []LogLine {
	lines := timedLines(log, stored, zero)
	if len(lines) > 0 {
		return lines
	}

	for line := range strings.Lines(log) {
		lines = append(lines, LogLine{Text: strings.TrimSpace(mask.Plain(line))})
	}
	return lines
}

func timedLines(log, stored string, zero time.Time) (lines []LogLine) {
	marks := strings.NewReader(stored)
	var at, nextAt time.Duration
	var known bool
	var offset, next int
	_, end := fmt.Fscanln(marks, &next, &nextAt)
	for line := range strings.Lines(log) {
		for end == nil && next <= offset {
			at, known = nextAt, true
			_, end = fmt.Fscanln(marks, &next, &nextAt)
		}
		if len(stored) == 0 && !zero.IsZero() {
			if shown, ok := timeIn(line); ok {
				at, known = shown.Sub(zero), true
			}
		}
		if known {
			lines = append(lines, LogLine{at, strings.TrimSpace(mask.Plain(line))})
		}
		offset += len(line)
	}
	return lines
}

// stamp matches a time of RFC 3339, and the usual variants of it in logs. A time in whole seconds is too coarse.
var stamp = regexp.MustCompile(`(\d{4})[-/](\d\d)[-/](\d\d)[T ](\d\d:\d\d:\d\d)[.,](\d+)(?:Z|([+-]\d\d):?(\d\d))?`)

// timeIn returns the first time in a line. Without a zone it is UTC, as in most containers.
func timeIn(line string) (time.Time, bool) {
	m := stamp.FindStringSubmatch(line)
	if m == nil {
		return time.Time{}, false
	}
	zone := "Z"
	if m[6] != "" {
		zone = fmt.Sprintf("%s:%s", m[6], m[7])
	}
	t, err := time.Parse(time.RFC3339Nano, fmt.Sprintf("%s-%s-%sT%s.%s%s", m[1], m[2], m[3], m[4], m[5], zone))
	return t, err == nil
}
