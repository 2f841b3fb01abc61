package panics

import (
	"regexp"
	"slices"
	"strings"

	"raftlab/internal/sets"
	"raftlab/internal/text/stacks"
)

// Report is one report of a bug in a log.
type Report struct {
	First   string // its first line
	Text    string // this line, with the message if that has a line of its own
	Message string // the text without what precedes the phrase, such as a time or the name of a thread
	Offset  int    // of the phrase in the log
	Above   string // the line that a stack belongs to
	OfGo    bool
	// Function is the innermost one of the program itself. It is empty without a stack.
	Function string

	OfPeer bool // its error looks like that of a lost peer, or of a graceful shutdown
	OfMain bool // it has ended the main thread, which is Java's usual way to exit with an error
}

var threadName = regexp.MustCompile(`^Exception in thread ("[^"]*"|.*?:) `)

// Find returns all reports of a log, in their order. A group of exceptions has one for each member.
func Find(log string) []Report {
	listed := findListed(log)
	reports := append(listed, recoveredErrors(log, listed)...)
	slices.SortStableFunc(reports, func(a, b Report) int { return a.Offset - b.Offset })
	return reports
}

func findListed(log string) (reports []Report) {
	present := sets.Filter(list, func(p phrase) bool { return !p.is(ambiguous) && strings.Contains(log, p.word) })
	if len(present) == 0 {
		return nil
	}

	lines := linesOf(log)
	end := 0
	for i, line := range lines {
		start := end + strings.IndexByte(log[end:], line[0])
		end = start + len(line)

		found := slices.IndexFunc(present, func(p phrase) bool { return p.begins(line) })
		if found < 0 {
			continue
		}

		p := present[found]
		for _, e := range ended(stacks.Of(lines, i)) {
			report := p.report(line, e)
			report.Offset = start + p.pattern.FindStringIndex(line)[0]
			if report.IsStack() {
				report.Above = messageAbove(lines[:i])
			}
			reports = append(reports, report)
		}
	}
	return reports
}

func linesOf(log string) []string {
	return strings.FieldsFunc(log, func(r rune) bool { return r == '\n' || r == '\r' })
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

func (p phrase) report(line string, e stacks.Exception) Report {
	r := Report{First: line, Text: line, OfGo: p.is(ofGo)}
	if p.is(carriesError) && e.Text != "" {
		r.Text += " " + e.Text
	}

	if r.OfGo {
		r.Message = line[OfGo.FindStringSubmatchIndex(line)[2]:]
	} else {
		r.Message = threadName.ReplaceAllString(r.Text[p.pattern.FindStringIndex(line)[0]:], "")
	}
	if p.is(carriesError) {
		r.classify(e)
	}

	culprit := culpritOf(e)
	if culprit.Text != e.Text {
		r.Message = culprit.Text
		r.Text += " Caused by: " + culprit.Text
	}
	r.Function = functionOf(r.Message, culprit.Frames)
	return r
}

func isIndented(line string) bool { return line[0] == ' ' || line[0] == '\t' }

// IsStack reports whether the report is only the stack of a goroutine, which a logger may print for any reason.
func (r Report) IsStack() bool { return r.OfGo && strings.HasPrefix(r.Message, "goroutine ") }
