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
	OfGo    bool
}

// stackLinesMax is how far below its first line a report may have its message or its causes.
const stackLinesMax = 200

var (
	// expected matches the errors that a partition, a dead peer or a graceful shutdown causes in a correct program.
	expected = regexp.MustCompile(`(?i)time(d ?)?out|connect|socket|broken ?pipe|(host|network)( is )? ?unreachable|no ?route|unavailable|` +
		`cancel|deadline|ECONN|EOF|closed|unknownhost|gaierror|lookup address|interrupt|shut(ting )? ?down|RejectedExecution|` +
		`Elapsed\(\(\)\)|UnresolvedAddress|IncompleteRead`)
	// defect matches the errors that are bugs, whichever names their messages contain.
	defect = regexp.MustCompile(`(?i)assert|NullPointer|out ?of ?bounds|\b(Attribute|Key|Index|Name|Type)Error`)

	sourceFile = regexp.MustCompile(`\S+\.rs:\d+`)
	threadName = regexp.MustCompile(`^Exception in thread ("[^"]*"|.*?:) `)
)

// Find returns the reports of a log, in their order.
func Find(log string) (reports []Report) {
	present := sets.Filter(list, func(p phrase) bool { return !p.is(ambiguous) && strings.Contains(log, p.word) })
	if len(present) == 0 {
		return nil
	}

	lines := strings.FieldsFunc(log, func(r rune) bool { return r == '\n' || r == '\r' })
	for i, line := range lines {
		found := slices.IndexFunc(present, func(p phrase) bool { return strings.Contains(line, p.word) && p.pattern.MatchString(line) })
		if found < 0 {
			continue
		}

		p := present[found]
		below := lines[i+1 : min(len(lines), i+stackLinesMax)]
		report := p.report(line, below)
		if !p.is(carriesError) || !report.isExcused(below) {
			reports = append(reports, report)
		}
	}
	return reports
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

// isExcused reports whether the report, or a cause that Java lists below it, only passes on an expected error. An exception in the main
// thread is Java's usual way to exit with an error, and other checks judge exits.
func (r Report) isExcused(below []string) bool {
	errors := sourceFile.ReplaceAllString(r.Message, "")
	for _, line := range below {
		if strings.HasPrefix(line, "Caused by: ") {
			errors += " " + line
		} else if !isIndented(line) {
			break
		}
	}

	exits := strings.Contains(r.First, `Exception in thread "main" `)
	return !defect.MatchString(errors) && (exits || expected.MatchString(errors))
}

// IsStack reports whether the report is only the stack of a goroutine, which a logger may print for any reason.
func (r Report) IsStack() bool { return r.OfGo && strings.HasPrefix(r.Message, "goroutine ") }
