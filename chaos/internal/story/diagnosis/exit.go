package diagnosis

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

// mayBeDeliberate is false for a panic of Go, and for a signal, whose number a shell adds to 128.
func (e Exit) mayBeDeliberate() bool {
	bySignal := 128 < e.Code && e.Code < 128+32
	return !bySignal && !panics.OfGo.MatchString(e.Line)
}

// fatal matches a line that says less: the level of a logger, or a signal.
var fatal = regexp.MustCompile(`^F\d{4} \d|\b(FATAL|PANIC)\b|(?i:level\W{1,3}(fatal|panic)\b)|\bSIG(SEGV|BUS|FPE|ILL)\b|crashed by signal`)

// ExitOf returns the exit of a node with this log.
func ExitOf(node, log string) Exit {
	reason := reasonIn(lastProcess(linesOf(log)))
	return Exit{Node: node, Line: quoteReason(reason)}
}

// lastProcess returns the end of a log. A log has no mark for a restart, but a program begins with the same line each time. A line that
// repeats at once is no such beginning.
func lastProcess(lines []string) []string {
	tail := lines[max(0, len(lines)-reportLinesMax):]
	if len(lines) < 2 || shape(lines[0]) == "" || shape(lines[0]) == shape(lines[1]) {
		return tail
	}

	first := shape(lines[0])
	for i, line := range slices.Backward(tail) {
		if shape(line) == first {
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
		case survived[shape(text)] && shape(text) == shape(last):
			last = ""
		case !survived[shape(text)] && len(lines)-i <= tailLines && !panics.OfNetwork(text):
			last = text
		}
		survived[shape(text)] = true
	}
	return last
}

var wordOrComparison = regexp.MustCompile(`[\pL\pN]+|[<>=!]=| [<>] `)

// Kind is equal for two nodes that have ended for the same reason. It has no number, so that it outlasts an edit of the program. Of an
// assertion it has all words and comparisons, because a long path or signature can come before the condition.
func (e Exit) Kind() string {
	message := messageOf(e.Line)
	if !panics.GivesUp.MatchString(message) {
		return cmp.Or(wordsOf(e.Node, e.Line), shape(withoutName(e.Node, e.Line)))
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

// IsSymptom reports whether known.yml knows the exit by its kind. It knows a panic of Go by the check of the logs.
func (e Exit) IsSymptom() bool { return e.Kind() != "" && !panics.OfGo.MatchString(e.Line) }

// HasReason reports whether the line of a node says the same as that of the exit.
func (e Exit) HasReason(node, line string) bool {
	return e.Line != "" && (strings.Contains(line, e.Line) || ExitOf(node, line).Kind() == e.Kind())
}

// WithRoutine returns the exits of a run with these logs, and sets their field Routine. `all` has the last line of each exit of the run.
func WithRoutine(exits []Exit, all []string, logs map[string]string) []Exit {
	exits = slices.Clone(exits)
	for i, e := range exits {
		if e.Line == "" || isError(e.Line) || panics.GivesUp.MatchString(e.Line) || fatal.MatchString(e.Line) {
			continue
		}

		words := shape(e.Line)
		isAlike := func(line string) bool { return shape(quote(line)) == words }
		logged := 0
		for _, log := range logs {
			logged += len(sets.Filter(linesOf(log), isAlike))
		}
		exits[i].Routine = logged > max(len(exits), len(sets.Filter(all, isAlike)))
	}
	return exits
}
