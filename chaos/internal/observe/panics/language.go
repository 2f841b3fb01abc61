package panics

import (
	"regexp"
	"slices"
	"strings"

	"raftlab/internal/mask"
	"raftlab/internal/stacks"
)

// This file knows the messages that a language writes. They are the same for many bugs, so only the function tells these apart.

// OfLanguage matches such a message, also if it has lost its punctuation. A space stands for anything between two words.
var OfLanguage = regexp.MustCompile(strings.ReplaceAll(strings.Join([]string{
	// Go: runtime/error.go, and the calls of panic and fatal in its packages runtime and sync.
	`runtime error|fatal error|interface conversion|in nil map|(closed|nil) channel|sync (negative|WaitGroup)`,
	// Java and Python: the exceptions that a wrong statement raises.
	`(NullPointer|OutOfBounds|ClassCast|Arithmetic|NoSuchElement|ConcurrentModification|NegativeArraySize)Exception`,
	`\b(Attribute|Key|Index|Name|Type|UnboundLocal|ZeroDivision|Recursion|StackOverflow)Error|AssertionError\W*$`,
	// Rust: the panics of core.
	`called (Option|Result) unwrap|index out of bounds|out of range for slice|with overflow|divide by zero|entered unreachable code`,
}, "|"), " ", `\W+`))

// functionAt returns the function of a report with this message, if the language has written it.
func functionAt(lines []string, report int, message string) string {
	if !OfLanguage.MatchString(message) {
		return ""
	}
	return stacks.Function(lines, report)
}

// FunctionOf is like Report.Function for the last words of a process. These may be cut, or join two lines.
func FunctionOf(lastWords, log string) string {
	if !OfLanguage.MatchString(lastWords) {
		return ""
	}

	lines := strings.FieldsFunc(mask.Plain(log), func(r rune) bool { return r == '\n' || r == '\r' })
	words := strings.TrimSuffix(lastWords, "…")
	for i, line := range slices.Backward(lines) {
		if strings.Contains(line, words) || strings.HasPrefix(words, line+" ") {
			return stacks.Function(lines, i)
		}
	}
	return ""
}

// Named adds a function, which may be empty, to the kind of a report or an exit.
func Named(kind, function string) string {
	if function == "" {
		return kind
	}
	return kind + " (in " + function + ")"
}

// Unnamed is the reverse of Named.
func Unnamed(named string) (kind, function string) {
	kind, function, _ = strings.Cut(named, " (in ")
	return kind, strings.TrimSuffix(function, ")")
}
