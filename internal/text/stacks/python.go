package stacks

import (
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// This file reads what TracebackException.format prints. A chain has the oldest exception first, and each traceback has the innermost
// frame last. All lines of a group have a margin, which is deeper for its members.

const (
	pythonHeader  = "Traceback (most recent call last):"
	pythonCause   = "The above exception was the direct cause of the following exception:"
	pythonContext = "During handling of the above exception, another exception occurred:"
)

var (
	pythonThread = regexp.MustCompile(`^Exception in thread [^"]*:$`)
	pythonFrame  = regexp.MustCompile(`^  File "(.*)", line (\d+),? in (\S+)`)
	// pythonMargin matches the margin of a line in a group, and pythonRule the line between two members.
	pythonMargin = regexp.MustCompile(`^( +)[|+]( |$)`)
	pythonRule   = regexp.MustCompile(`^( +)(\+-)?\+-{16}`)

	pythonDependency = regexp.MustCompile(`(site|dist)-packages/`)
	pythonStandard   = regexp.MustCompile(`/lib(64)?/(python|pypy)[\d.]+t?/|^<(frozen|string)`)
)

// readPython reads the chain below the death of a thread, or the one that ends with the line.
func readPython(above []string, line string, below []string) (Exception, bool) {
	switch {
	case pythonThread.MatchString(line):
		ofOtherThreads := while(below, pythonThread.MatchString)
		e, _ := pythonChain(below[len(ofOtherThreads):])
		return e, true
	case isPythonHeader(line):
		e, _ := pythonChain(slices.Concat([]string{line}, below))
		return e, true
	case strings.HasPrefix(line, "Fatal Python error: "):
		return Exception{Frames: pythonFrames(while(afterMessage(below, pythonFrame.MatchString, isPythonHeader), isIndented))}, true
	case len(above) == 0 || !isIndented(above[len(above)-1]):
		return Exception{}, false
	}

	lines := slices.Concat(above, []string{line})
	for start := 0; start < len(lines); start++ {
		if !isPythonHeader(lines[start]) {
			continue
		}

		e, length := pythonChain(lines[start:])
		if start+length == len(lines) {
			for len(e.Members) > 0 {
				e = e.Members[len(e.Members)-1]
			}
			return e, true
		}
		start += length - 1
	}
	return Exception{}, false
}

func isPythonHeader(line string) bool { return strings.HasSuffix(line, pythonHeader) }

// pythonChain returns the last exception of the chain with which the lines begin, and the number of these lines. An exception that was
// only being handled is no cause.
func pythonChain(lines []string) (last Exception, length int) {
	isLink := func(line string) bool { return line == pythonCause || line == pythonContext }
	isOtherReport := func(line string) bool { return isPythonHeader(line) || pythonThread.MatchString(line) }

	var cause *Exception
	for {
		e, own := pythonException(lines[length:])
		e.Cause = cause
		length += own

		rest := afterMessage(lines[length:], isLink, isOtherReport)
		if len(rest) < 2 {
			return e, length
		}

		cause = nil
		if rest[0] == pythonCause {
			cause = &e
		}
		length = len(lines) - len(rest) + 1
	}
}

// pythonException reads one traceback and the line that ends it. An exception that was never raised has no traceback.
func pythonException(lines []string) (e Exception, length int) {
	if len(lines) > 0 && pythonMargin.MatchString(lines[0]) {
		return pythonGroup(lines)
	}
	if len(lines) > 0 && isPythonHeader(lines[0]) {
		length++
	}

	calls := slices.Clone(while(lines[length:], isIndented))
	length += len(calls)
	slices.Reverse(calls)
	e.Frames = pythonFrames(calls)

	if length < len(lines) {
		e.Text = lines[length]
		length++
	}
	return e, length
}

// pythonGroup reads an ExceptionGroup. Each member is a chain.
func pythonGroup(lines []string) (group Exception, length int) {
	lines = while(lines, func(line string) bool { return pythonMargin.MatchString(line) || pythonRule.MatchString(line) })
	depth := len(pythonMargin.FindStringSubmatch(lines[0])[1]) + 2 // of the members

	parts := [][]string{nil}
	for i, line := range lines {
		rule := pythonRule.FindStringSubmatch(line)
		margin := pythonMargin.FindStringSubmatch(line)
		switch {
		case rule != nil && len(rule[1]+rule[2]) == depth:
			parts = append(parts, nil)
			continue
		case margin != nil && len(margin[1]) < depth && len(parts) > 1: // the next exception in the chain of this group
			group, _ = pythonGroup(lines[:i])
			return group, i
		case margin != nil && len(margin[1]) <= depth && !isGroupAt(lines[i:], depth):
			line = line[len(margin[0]):]
		}

		if line != "" {
			parts[len(parts)-1] = append(parts[len(parts)-1], line)
		}
	}

	group, _ = pythonException(parts[0])
	for _, part := range parts[1:] {
		isCut := len(part) == 1 && strings.HasPrefix(part[0], "and ") // and 3 more exceptions
		if len(part) > 0 && !isCut {
			member, _ := pythonChain(part)
			group.Members = append(group.Members, member)
		}
	}
	return group, len(lines)
}

// isGroupAt reports whether the first line belongs to the traceback of a group that is itself a member at this depth. Such a line keeps
// its margin.
func isGroupAt(lines []string, depth int) bool {
	own := while(lines, func(line string) bool {
		margin := pythonMargin.FindStringSubmatch(line)
		return margin != nil && len(margin[1]) == depth && !strings.HasSuffix(line, pythonCause) && !strings.HasSuffix(line, pythonContext)
	})
	isMember := len(own) > 0 && len(own) < len(lines)
	return isMember && strings.HasPrefix(lines[len(own)], strings.Repeat(" ", depth)+"+-+")
}

// enclosingLinesMax is how far a lambda may be from the line at which its function waits for it.
const enclosingLinesMax = 5

// pythonFrames takes the lines with the innermost frame first. A comprehension or a lambda gets the name of the function that contains it.
func pythonFrames(lines []string) (frames []Frame) {
	type call struct {
		file, function string
		line           int
	}

	var calls []call
	for _, line := range lines {
		match := pythonFrame.FindStringSubmatch(line)
		if match != nil && (pythonDependency.MatchString(match[1]) || !pythonStandard.MatchString(match[1])) {
			number, _ := strconv.Atoi(match[2])
			calls = append(calls, call{file: match[1], line: number, function: match[3]})
		}
	}

	isNamed := func(c call) bool { return !strings.HasPrefix(c.function, "<") || c.function == "<module>" }
	for i, c := range calls {
		encloses := func(outer call) bool {
			return isNamed(outer) && outer.file == c.file && max(outer.line-c.line, c.line-outer.line) <= enclosingLinesMax
		}
		named := slices.IndexFunc(calls[i:], encloses)
		if named < 0 {
			named = max(0, slices.IndexFunc(calls[i:], isNamed))
		}

		place := lineOf(c.file, strconv.Itoa(c.line))
		frames = append(frames, Frame{Function: calls[i+named].function, Line: place, Dependency: pythonDependency.MatchString(c.file)})
	}
	return frames
}
