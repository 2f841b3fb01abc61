package stacks

import (
	"regexp"
	"slices"
	"strings"
)

// This file reads the stacks of C and C++.

var (
	// numberedFrame matches what the sanitizers of Clang and GCC print, and GDB.
	numberedFrame = regexp.MustCompile(`^\s*#\d+ +(?:0x\w+ +(?:in )?)?(.*)`)
	// numberedCall takes the rest of such a line apart. A frame without a symbol has only its module, in parentheses.
	// A template of C++ has the type of its result before its name.
	numberedCall = regexp.MustCompile(`^(?:[^(]*? ([\w:~]+)<|([^\s(]+)).*?(?:(\S+?):(\d+)(?::\d+)?)?(?: \(\S+\+0x\w+\).*)?$`)
	// glibcFrame matches what backtrace_symbols(3) returns.
	glibcFrame = regexp.MustCompile(`^\S+\((?:([^+)]*)\+0x\w+)?\) ?\[0x`)

	// nativeStandard matches a line with a frame of libc, of the library of C++, or of a sanitizer.
	nativeStandard = regexp.MustCompile(`lib(c|stdc\+\+|c\+\+|[a-z]+san)\.so|libsanitizer/|compiler-rt/|sysdeps/|/include/c\+\+/|` +
		` in (std::|operator (new|delete)|(__\w+|_start|raise|abort|free|malloc|calloc|realloc|mem(cpy|move|set|cmp)|str(n?cpy|len|n?cmp))\b)`)

	sanitizerSummary = regexp.MustCompile(`SUMMARY: \w+Sanitizer`)
	sanitizerHeader  = regexp.MustCompile(`(ERROR|WARNING): \w+Sanitizer|: runtime error: `)
)

// readSanitizer reads the first stack above a summary. The further ones tell where the memory was allocated or freed.
func readSanitizer(above []string, line string, _ []string) (Exception, bool) {
	if !sanitizerSummary.MatchString(line) {
		return Exception{}, false
	}

	for i, text := range slices.Backward(above) {
		if sanitizerSummary.MatchString(text) {
			break
		}
		if sanitizerHeader.MatchString(text) {
			stack := afterMessage(above[i+1:], numberedFrame.MatchString, sanitizerHeader.MatchString)
			return Exception{Frames: numberedFrames(stack)}, true
		}
	}
	return Exception{}, true
}

// readC reads the stack that a handler of a signal has printed below a report.
func readC(_ []string, _ string, below []string) (e Exception, found bool) {
	ofMessage := while(below, func(line string) bool { return isIndented(line) && !numberedFrame.MatchString(line) })
	if len(ofMessage) > 0 && strings.HasPrefix(ofMessage[0], "  what():") {
		e.Text = strings.TrimSpace(ofMessage[0])
	}

	below = below[len(ofMessage):]
	e.Frames = numberedFrames(below)
	for _, line := range while(below, glibcFrame.MatchString) {
		function := glibcFrame.FindStringSubmatch(line)[1]
		if function != "" && !nativeStandard.MatchString(line) {
			e.Frames = append(e.Frames, Frame{Function: function})
		}
	}
	return e, true
}

// numberedFrames reads the stack with which the lines begin.
func numberedFrames(lines []string) (frames []Frame) {
	for _, line := range while(lines, numberedFrame.MatchString) {
		call := strings.ReplaceAll(numberedFrame.FindStringSubmatch(line)[1], "(anonymous namespace)::", "")
		match := numberedCall.FindStringSubmatch(call)
		if match != nil && !nativeStandard.MatchString(line) {
			frames = append(frames, Frame{Function: match[1] + match[2], Line: lineOf(match[3], match[4])})
		}
	}
	return frames
}
