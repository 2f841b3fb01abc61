// Package logs reads what the log of a node says: why the node exited, and which exceptions and errors it reported.
//
//	exit := logs.ExitOf("n1", text)
//	exit.Line   // "2026/01/02 panic: index 7 out of range"
//	exit.Kind() // "panic index out of range"
//
// The package knows the habits of common loggers and runtimes, and nothing about any store. It never decides a verdict: its results only
// identify and describe a failure that a check has found. Users list these identities in known.yml, so one place in a program must give
// the same words on each node, with each seed, and in each release of the lab. words.go removes all that varies from a line.
//
// The kind or shape of a line is its text without timestamps, numbers and node names, which identifies the statement that logged it.
//
// Start with [ExitOf] for exits, [Exceptions] for stack traces, and [ErrorsOf] for the other errors.
package logs

import (
	"cmp"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"

	"raftlab/chaos/internal/observe/panics"
	"raftlab/internal/sets"
	"raftlab/internal/text/mask"
	"raftlab/internal/text/stacks"
)

// reportLinesMax is how far before the end of a log the report of a crash may begin. Dumps are long, and buffered output can follow them.
const reportLinesMax = 5000

// Exit describes a node that has ended by itself.
type Exit struct {
	Node string `json:"node"`
	Line string `json:"line,omitempty"` // its assertion, panic or exception, or else the last message in its log
	// Graceful means the exit code 0. The last message is then seldom the reason.
	Graceful bool `json:"graceful,omitempty"`
	Code     int  `json:"code,omitempty"`
	// Routine means that nodes have logged such a line without ending, so that it is not the reason.
	Routine bool `json:"routine,omitempty"`
	// Function is where it has failed, if Line has a stack.
	Function string `json:"function,omitempty"`
	// Calls are the frames that have led to os.Exit, if the lab has seen them.
	Calls []stacks.Frame `json:"calls,omitempty"`
	// At is zero if only the last look at the nodes shows the exit.
	At time.Duration `json:"at_ns,omitempty"`
}

// MayBeDeliberate reports whether the program may have chosen to exit. A panic of Go is no choice, nor is a signal, whose number a shell
// adds to 128.
func (e Exit) MayBeDeliberate() bool {
	bySignal := 128 < e.Code && e.Code < 128+32
	return !bySignal && !panics.OfGo.MatchString(e.Line)
}

// fatal matches weaker evidence for the reason of an exit than an assertion or an exception: a fatal log level, or a signal.
var fatal = regexp.MustCompile(`^F\d{4} \d|\b(FATAL|PANIC)\b|(?i:level\W{1,3}(fatal|panic)\b)|\bSIG(SEGV|BUS|FPE|ILL)\b|crashed by signal`)

// ExitOf returns the exit of a node with this log.
func ExitOf(node, log string) Exit {
	reason := reasonIn(lastProcess(LinesOf(log)))
	return Exit{Node: node, Line: QuoteReason(reason)}
}

// lastProcess returns the lines that the node's last process logged. Logs don't mark restarts, so it looks for the last repetition of the
// first line, which a binary prints at each start. If the second line already repeats the first, it returns the whole tail.
func lastProcess(lines []string) []string {
	tail := lines[max(0, len(lines)-reportLinesMax):]
	if len(lines) < 2 || Shape(lines[0]) == "" || Shape(lines[0]) == Shape(lines[1]) {
		return tail
	}

	first := Shape(lines[0])
	for i, line := range slices.Backward(tail) {
		if Shape(line) == first {
			return tail[i:]
		}
	}
	return tail
}

// lastMatch skips the frames of a stack, and adds the second line of an exception.
func lastMatch(lines []string, pattern *regexp.Regexp) string {
	for i, line := range slices.Backward(lines) {
		if !indented(line) && pattern.MatchString(line) {
			_, text := exceptionAt(lines[i:])
			return cmp.Or(text, line)
		}
	}
	return ""
}

// newException returns the last exception near the end that the process has not survived before, and that no fault explains.
func newException(lines []string) (last string) {
	survived := map[string]bool{}
	end := lastMessage(lines)
	for i := range lines {
		name, text := exceptionAt(lines[i:])
		switch {
		case name == "":
		case text == end:
			return end
		case survived[Shape(text)] && Shape(text) == Shape(last):
			last = ""
		case !survived[Shape(text)] && len(lines)-i <= tailLines && !panics.OfNetwork(text):
			last = text
		}
		survived[Shape(text)] = true
	}
	return last
}

var wordOrComparison = regexp.MustCompile(`[\pL\pN]+|[<>=!]=| [<>] `)

// Kind returns the reason of the exit in a form that is the same on every node. It has no numbers, so that it survives edits to the
// source. For an assertion it keeps all words and comparisons, because a long path or signature can precede the condition.
func (e Exit) Kind() string {
	message := messageOf(e.Line)
	if !panics.GivesUp.MatchString(message) {
		return cmp.Or(WordsOf(e.Node, e.Line), Shape(withoutName(e.Node, e.Line)))
	}
	return assertionIn(withoutName(e.Node, withoutStamps(message)))
}

// FormerKinds returns the kinds under which 4b77d795 and earlier releases have written the exit into known.yml.
func (e Exit) FormerKinds() []string {
	line := withoutName(e.Node, e.Line)
	if !panics.GivesUp.MatchString(line) {
		return []string{firstWords(line, shapeWordsMax)}
	}
	return []string{assertionIn(line), firstWords(line, shapeWordsMax)}
}

func assertionIn(line string) string {
	hasDigit := func(word string) bool { return strings.ContainsFunc(word, unicode.IsDigit) }
	words := slices.DeleteFunc(wordOrComparison.FindAllString(line, -1), hasDigit)
	return strings.Join(strings.Fields(strings.Join(words, " ")), " ")
}

// IsWordless reports whether the node has ended without giving a reason.
func (e Exit) IsWordless() bool { return e.Kind() == "" || e.Graceful || e.Routine }

// CodePrefix begins the CodeKind of an exit.
const CodePrefix = "exit code "

// CodeKind takes the place of Kind for an exit that IsWordless.
func (e Exit) CodeKind() string { return CodePrefix + strconv.Itoa(e.Code) }

// IsSymptom reports whether known.yml identifies the exit by its Kind. A Go panic is identified by the check of the logs instead.
func (e Exit) IsSymptom() bool { return e.Kind() != "" && !panics.OfGo.MatchString(e.Line) }

// HasReason reports whether the line of a node says the same as that of the exit.
func (e Exit) HasReason(node, line string) bool {
	return e.Line != "" && (strings.Contains(line, e.Line) || ExitOf(node, line).Kind() == e.Kind())
}

// WithRoutine returns the exits of a run with these logs, and sets their field Routine. `all` has the last line of each exit of the run.
func WithRoutine(exits []Exit, all []string, logs map[string]string) []Exit {
	exits = slices.Clone(exits)
	for i, e := range exits {
		if e.Line == "" || IsError(e.Line) || panics.GivesUp.MatchString(e.Line) || fatal.MatchString(e.Line) {
			continue
		}

		words := Shape(e.Line)
		isAlike := func(line string) bool { return Shape(Quote(line)) == words }
		logged := 0
		for _, log := range logs {
			logged += len(sets.Filter(LinesOf(log), isAlike))
		}
		exits[i].Routine = logged > max(len(exits), len(sets.Filter(all, isAlike)))
	}
	return exits
}

// LastWords returns why a process with this log has ended, and the first line of each panic or stack from there on.
func LastWords(log string) (line string, reports []string) {
	lines := LinesOf(mask.Plain(log))
	lines = lines[max(0, len(lines)-reportLinesMax):]
	reason := reasonIn(lines)

	for i, text := range slices.Backward(lines) {
		if !strings.HasPrefix(reason, text) && !strings.Contains(text, reason) { // a reason can have two lines
			continue
		}
		for _, report := range panics.Find(strings.Join(lines[i:], "\n")) {
			reports = append(reports, report.First)
		}
		break
	}
	return QuoteReason(reason), reports
}

func reasonIn(lines []string) string {
	return cmp.Or(lastMatch(lines, panics.GivesUp), newException(lines), lastMatch(lines, fatal), lastMessage(lines))
}
