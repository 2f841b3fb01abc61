package panics

import (
	"regexp"
	"slices"
	"strings"

	"raftlab/internal/sets"
)

// Report is one report of a bug in a log.
type Report struct {
	First   string // its first line
	Text    string // this line, with the message if that has a line of its own
	Message string // the text without what precedes the phrase, such as a time or the name of a thread
	Offset  int    // of the phrase in the log
	Above   string // the line that a stack belongs to
	OfGo    bool
	// Function is the innermost one of the program. It is empty unless the language has written the message, and a stack.
	Function string

	OfPeer bool // its error looks like that of a lost peer, or of a graceful shutdown
	OfMain bool // it has ended the main thread, which is Java's usual way to exit with an error
}

// stackLinesMax is how far below its first line a report may have its message or its causes.
const stackLinesMax = 200

var threadName = regexp.MustCompile(`^Exception in thread ("[^"]*"|.*?:) `)

// Find returns all reports of a log, in their order.
func Find(log string) (reports []Report) {
	present := sets.Filter(list, func(p phrase) bool { return !p.is(ambiguous) && strings.Contains(log, p.word) })
	if len(present) == 0 {
		return nil
	}

	lines := strings.FieldsFunc(log, func(r rune) bool { return r == '\n' || r == '\r' })
	end := 0
	for i, line := range lines {
		start := end + strings.IndexByte(log[end:], line[0])
		end = start + len(line)

		found := slices.IndexFunc(present, func(p phrase) bool { return p.begins(line) })
		if found < 0 {
			continue
		}

		p := present[found]
		report := p.report(line, lines[i+1:min(len(lines), i+stackLinesMax)])
		report.Offset = start + p.pattern.FindStringIndex(line)[0]
		report.Function = functionAt(lines, i, report.Message)
		if report.IsStack() {
			report.Above = messageAbove(lines[:i])
		}
		reports = append(reports, report)
	}
	return reports
}

// begins reports whether a line begins a report with the phrase.
func (p phrase) begins(line string) bool {
	return strings.Contains(line, p.word) && p.pattern.MatchString(line) && !(p.is(isField) && isSetting(line))
}

// messageAbove skips what Go prints between a panic and its stack.
func messageAbove(above []string) string {
	for _, line := range slices.Backward(above) {
		if !isIndented(line) && !strings.HasPrefix(line, "[signal ") {
			return line
		}
	}
	return ""
}

func (p phrase) report(line string, below []string) Report {
	r := Report{First: line, Text: line, OfGo: p.is(ofGo)}
	if r.OfGo {
		r.Message = line[OfGo.FindStringSubmatchIndex(line)[2]:]
		return r
	}

	if p.is(carriesError) {
		r.Text = strings.TrimRight(line+" "+messageBelow(line, below), " ")
	}
	start := p.pattern.FindStringIndex(line)[0]
	r.Message = threadName.ReplaceAllString(r.Text[start:], "")
	if p.is(carriesError) {
		r.classify(below)
	}
	return r
}

func isIndented(line string) bool { return line[0] == ' ' || line[0] == '\t' }

// messageBelow returns the message that C++ and Rust print in the next line, and Python after its traceback.
func messageBelow(first string, below []string) string {
	if len(below) > 0 && strings.HasPrefix(below[0], "  what():") {
		return strings.TrimSpace(below[0])
	}
	if !strings.HasSuffix(first, ":") {
		return ""
	}

	for _, line := range below {
		ofTraceback := isIndented(line) || strings.HasPrefix(line, "Traceback ") || strings.HasPrefix(line, "Exception in thread ")
		if !ofTraceback {
			return line
		}
	}
	return ""
}

// IsStack reports whether the report is only the stack of a goroutine, which a logger may print for any reason.
func (r Report) IsStack() bool { return r.OfGo && strings.HasPrefix(r.Message, "goroutine ") }
