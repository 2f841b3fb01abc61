package panics

import (
	"regexp"
	"slices"
	"strings"

	"raftlab/internal/text/mask"
	"raftlab/internal/text/stacks"
)

// This file says which exception and which function tell a bug from others.

// ended returns what has ended a thread: the exception itself, or each member of a group.
func ended(e stacks.Exception) (all []stacks.Exception) {
	for _, member := range e.Members {
		member.Frames = slices.Concat(member.Frames, e.Frames)
		all = append(all, ended(member)...)
	}
	if len(all) == 0 {
		return []stacks.Exception{e}
	}
	return all
}

// culpritOf returns the deepest cause that is no lost peer, because one wrapper passes on many bugs. Its frames go on with those of the
// wrappers.
func culpritOf(e stacks.Exception) stacks.Exception {
	culprit := e
	for e.Cause != nil {
		cause := ended(*e.Cause)[0]
		cause.Frames = slices.Concat(cause.Frames, e.Frames)
		e = cause

		if !isOfPeer(e.Text) {
			culprit = e
		}
	}
	return culprit
}

var (
	// asserts matches the usual names of functions that only fail for their caller.
	asserts = regexp.MustCompile(`(?i)(^|[.:])_*(assert\w*|must|invariant|unreachable|(panic|fatal)(f|ln)?)$`)
	// overflow matches the messages for an endless recursion.
	overflow = regexp.MustCompile(`(?i)stack.?overflow|RecursionError`)
)

// functionOf returns the innermost function of the store itself, or nothing. If that has failed within a dependency, either may have the
// bug, so the result names both.
func functionOf(message string, frames []stacks.Frame) string {
	frames = slices.DeleteFunc(slices.Clone(frames), func(f stacks.Frame) bool { return asserts.MatchString(f.Function) })
	if len(frames) == 0 {
		return ""
	}

	recurring := recurringIn(frames)
	if overflow.MatchString(message) && len(recurring) > 0 {
		return slices.Min(recurring) // it is chance in which of them the stack ends
	}

	own := slices.IndexFunc(frames, func(f stacks.Frame) bool { return !f.Dependency })
	if own <= 0 {
		return frames[0].Function
	}
	return frames[own].Function + " calling " + frames[0].Function
}

func recurringIn(frames []stacks.Frame) (functions []string) {
	const callsMin = 3

	calls := map[string]int{}
	for _, f := range frames {
		calls[f.Function]++
		if calls[f.Function] == callsMin {
			functions = append(functions, f.Function)
		}
	}
	return functions
}

// FramesOf returns the stack of the report in a line, if it has this function, or if the function is empty.
func FramesOf(lines []string, report int, function string) []stacks.Frame {
	for _, e := range ended(stacks.Of(lines, report)) {
		culprit := culpritOf(e)
		if function == "" || function == functionOf(lines[report]+culprit.Text, culprit.Frames) {
			return culprit.Frames
		}
	}
	return nil
}

// FunctionOf is like Report.Function for the last words of a process. These may be cut, or join two lines.
func FunctionOf(lastWords, log string) string {
	words := strings.TrimSuffix(lastWords, "…")
	if words == "" {
		return ""
	}

	lines := linesOf(mask.Plain(log))
	for i, line := range slices.Backward(lines) {
		if strings.Contains(line, words) || strings.HasPrefix(words, line+" ") {
			culprit := culpritOf(ended(stacks.Of(lines, i))[0])
			return functionOf(lastWords+culprit.Text, culprit.Frames)
		}
	}
	return ""
}

// InGroup returns the member of a Python ExceptionGroup that is likeliest a bug, or nothing if the lines begin with no group.
func InGroup(lines []string) string {
	if !strings.HasSuffix(lines[0], "+ Exception Group Traceback (most recent call last):") {
		return ""
	}

	members := ended(stacks.Of(lines, 0))
	bug := slices.IndexFunc(members, func(e stacks.Exception) bool { return !isOfPeer(e.Text) })
	return members[max(0, bug)].Text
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
