package logs

import (
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/observe/panics"
	"raftlab/internal/text/mask"
)

// This file finds the exceptions and stack traces of common runtimes.

const (
	exceptionsMax = 3
	endlessMin    = 100 // so many exceptions of one kind may explain a stall
	tailLines     = 200 // of a log, in which the stack trace of a dead node must begin
)

// Exception is a kind of exception in the logs. It fails no check, because many programs log one for each timeout.
type Exception struct {
	Node  string `json:"node"`
	Line  string `json:"line"`           // the first one
	Count int    `json:"count"`          // in all logs
	Last  bool   `json:"last,omitempty"` // a node logged nothing after it
}

func (e Exception) String() string {
	if e.Count == 1 {
		return e.Node + ": " + e.Line
	}
	return fmt.Sprintf("%s: %s (%s in all logs)", e.Node, e.Line, humanize.Count(e.Count, "time"))
}

// IsOfNetwork reports whether a network fault explains the exception.
func (e Exception) IsOfNetwork() bool { return panics.OfNetwork(e.Line) }

// MayStall reports whether nodes logged the exception again and again, or as their last line, and no network error explains it.
func (e Exception) MayStall() bool { return !e.IsOfNetwork() && (e.Last || e.Count >= endlessMin) }

var (
	// thrown matches the name of an exception where a runtime prints it.
	thrown = regexp.MustCompile(strings.Join([]string{
		`\b[A-Z]\w*(Error|Exception)( \[\w+\])?(:|$)`, // Python, Java, C#, JavaScript
		`^(Error|Exception): `,
		`\([A-Z][\w:.]*Error\)`, // Ruby, Elixir
		`panicked at \S+`,       // Rust
		`terminate called .*`,   // C++
		`Assertion .* failed`,   // C
	}, "|"))

	// thrownWords has a part of each alternative, because package regexp is too slow for each line of a log.
	thrownWords = []string{"Error", "Exception", "panicked at", "terminate called", "Assertion "}

	// afterword matches the lines that runtimes print after the reason of an exit, beside indented ones.
	afterword = regexp.MustCompile(`^(exit status \d|note: |stack backtrace:|Node\.js v|Aborted|NoneType: None|\}$)`)
)

func indented(line string) bool { return strings.HasPrefix(line, " ") || strings.HasPrefix(line, "\t") }

// exceptionAt returns the name and the text of the exception that begins at the first line, or nothing.
func exceptionAt(lines []string) (name, text string) {
	line := lines[0]
	mayThrow := slices.ContainsFunc(thrownWords, func(word string) bool { return strings.Contains(line, word) })

	member := panics.InGroup(lines)
	if member != "" {
		name, _, _ = strings.Cut(member, ":")
		return name, member
	}

	// Python ends a traceback with the exception, whose class can have any name.
	if strings.HasSuffix(line, "Traceback (most recent call last):") {
		last := 1 + slices.IndexFunc(lines[1:], func(line string) bool { return !indented(line) })
		if last > 0 && !thrown.MatchString(lines[last]) {
			name, _, _ = strings.Cut(lines[last], ":")
			return name, lines[last]
		}
	}
	if !mayThrow || indented(line) {
		return "", ""
	}

	name = thrown.FindString(mask.Plain(line))
	messageFollows := strings.HasPrefix(name, "panicked") && strings.HasSuffix(line, ":") || strings.HasPrefix(name, "terminate")
	if messageFollows && len(lines) > 1 {
		line += " " + strings.TrimSpace(lines[1])
	}
	return name, line
}

// wasAnswered reports whether the program has caught the exception at the first line, and only its reply has failed. Python then prints
// both exceptions ("Exception context" in the manual of its built-in exceptions).
func wasAnswered(lines []string) bool {
	handled := len(lines) > 3 && strings.HasPrefix(lines[1], "During handling of the above exception")
	if !handled {
		return false
	}

	frames := lines[3:] // after the line "Traceback"
	next := slices.IndexFunc(frames, func(line string) bool { return !indented(line) })
	return next >= 0 && panics.OfNetwork(frames[next])
}

// LinesOf returns the lines of a log that are not empty.
func LinesOf(log string) []string {
	return strings.FieldsFunc(log, func(r rune) bool { return r == '\n' || r == '\r' })
}

// Exceptions returns the most frequent kinds of exceptions in the logs of some nodes. Those of the network come last.
func Exceptions(logs map[string]string) (all []Exception) {
	positions := map[string]int{}
	for _, node := range slices.Sorted(maps.Keys(logs)) {
		lines := LinesOf(logs[node])
		last := lastMessage(lines)

		for i := range lines {
			name, text := exceptionAt(lines[i:])
			if name == "" || wasAnswered(lines[i:]) {
				continue
			}
			if _, known := positions[name]; !known {
				positions[name] = len(all)
				all = append(all, Exception{Node: node, Line: Quote(text)})
			}

			e := &all[positions[name]]
			e.Count++
			e.Last = e.Last || text == last
		}
	}

	slices.SortStableFunc(all, func(a, b Exception) int { return cmp.Or(FalseFirst(a.IsOfNetwork(), b.IsOfNetwork()), b.Count-a.Count) })
	return all[:min(len(all), exceptionsMax)]
}

// FalseFirst is a comparison that sorts false before true.
func FalseFirst(a, b bool) int {
	switch {
	case a == b:
		return 0
	case b:
		return -1
	}
	return 1
}

// lastMessage returns the last line that is no part of a stack trace.
func lastMessage(lines []string) string {
	tail := lines[max(0, len(lines)-tailLines):]
	for i, line := range slices.Backward(tail) {
		namesGoFunction := i+1 < len(tail) && strings.HasPrefix(tail[i+1], "\t") && strings.Contains(tail[i+1], ".go:")
		ofGoStack := namesGoFunction || strings.HasPrefix(line, "goroutine ") || strings.HasPrefix(line, "[signal ")
		if indented(line) || ofGoStack || afterword.MatchString(line) {
			continue
		}

		for _, from := range []int{max(0, i-1), i} { // the text of an exception can have two lines
			name, text := exceptionAt(tail[from:])
			if name != "" && strings.Contains(text, line) {
				return text
			}
		}
		return line
	}

	if len(lines) == 0 {
		return ""
	}
	return lines[len(lines)-1]
}
