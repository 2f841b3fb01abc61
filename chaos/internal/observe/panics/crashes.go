package panics

import (
	"regexp"
	"slices"
	"strings"

	"raftlab/internal/text/mask"
)

// This file finds the crashes that only a log may show, because a parent process, a pipe or a handler hides them from the exit code. A
// line proves little, so these crashes fail no check. They need a declaration.

// Crash is a death by a signal, a programming error or a Report in a log.
type Crash struct {
	Line   string
	Signal string  // such as SIGSEGV; empty for an error
	Error  string  // the error with its message; empty for a signal
	Report *Report // nil unless Find returns it too
}

// Crashes returns the crashes in a log. It leaves out Go's runtime errors, which prove a bug.
func Crashes(log string) (all []Crash) {
	log = mask.Plain(log)
	for _, r := range findListed(log) {
		if !r.IsStack() && RuntimeError(r.Text) == "" {
			all = append(all, Crash{Line: r.Text, Error: r.Message, Report: &r})
		}
	}

	isReported := map[string]bool{}
	for _, c := range all {
		isReported[ProgrammingError(c.Line)] = true
	}

	lines := linesOf(log)
	for i, line := range lines {
		if text := ProgrammingError(line); text != "" && !isReported[text] && !wasCaught(lines, i) {
			all = append(all, Crash{Line: line, Error: text})
		}
	}
	return append(all, Deaths(log)...)
}

// wasCaught reports whether a line has an exception that Python prints only because its handler has raised another one.
func wasCaught(lines []string, i int) bool {
	return i+1 < len(lines) && strings.Contains(lines[i+1], "During handling of the above exception")
}

var (
	// errorType matches the types of the errors that a wrong statement raises, unlike those of I/O. Its group is the type.
	errorType = regexp.MustCompile(`\b(` + strings.Join([]string{
		`(?:Attribute|Type|Name|UnboundLocal|Index|Key|Value|ZeroDivision|Recursion|Assertion|NotImplemented|Import|ModuleNotFound)Error`, // Python
		`(?:Reference|Range|Syntax)Error`, // JavaScript
		`(?:NullPointer|\w*IndexOutOfBounds|ClassCast|Arithmetic|ConcurrentModification|NoSuchElement|NumberFormat)Exception`, // Java
		`StackOverflowError`,
		`(?:NullReference|IndexOutOfRange|ArgumentOutOfRange|ArgumentNull|InvalidCast|KeyNotFound|DivideByZero)Exception`, // .NET
		`(?:NoMethod|Argument|Frozen|Match|FunctionClause|CaseClause|UndefinedFunction|BadMap|Arithmetic)Error`,           // Ruby, Elixir
	}, "|") + `)(?:[:()"]| \[|\s*$)`)

	// untypedError matches the same errors in PHP, Perl, Lua and shells.
	untypedError = regexp.MustCompile(`Call to (?:a member function|undefined )|Can't (?:call method|locate object method|use an undefined value)|` +
		`Undefined subroutine|Illegal division by zero|attempt to (?:index|call) .*nil value|\w+: (?:unbound variable|parameter not set)`)

	// notAnError matches a line of source code in a traceback, and the TypeErrors with which Node's fetch reports a lost connection.
	notAnError = regexp.MustCompile(`\b(?:raise|except|throw new) +\(?\w+(?:Error|Exception)\b|TypeError: (?:fetch failed|terminated)`)

	// errorWords has a part of each match, because package regexp is too slow for each line of a log.
	errorWords = []string{"Error", "Exception", "Call to ", "Can't ", "subroutine", "by zero", "nil value", "unbound", "not set"}
)

// ProgrammingError returns the programming error in a line with its message, or an empty string.
func ProgrammingError(line string) string {
	if !containsAny(line, errorWords) {
		return ""
	}

	parts := linesOf(strings.ReplaceAll(line, `\n`, "\n")) // a structured log has a whole traceback in one line
	for i, part := range parts {
		if text := programmingErrorIn(part); text != "" && !wasCaught(parts, i) {
			return text
		}
	}
	return ""
}

func programmingErrorIn(line string) string {
	if notAnError.MatchString(line) {
		return ""
	}

	var from int
	if typed := errorType.FindStringSubmatchIndex(line); typed != nil {
		from = typed[2]
		if line[typed[3]:] == ")" { // Ruby names the type after the message
			from = 0
		}
	} else if untyped := untypedError.FindStringIndex(line); untyped != nil {
		from = untyped[0]
	} else {
		return ""
	}

	return strings.TrimSpace(line[from:])
}

func containsAny(text string, words []string) bool {
	return slices.ContainsFunc(words, func(word string) bool { return strings.Contains(text, word) })
}
