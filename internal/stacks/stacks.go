// Package stacks finds the functions of a program in the stack that its runtime has printed, without those of the standard library.
package stacks

import (
	"cmp"
	"path"
	"regexp"
	"slices"
	"strings"
)

// Frame is a call in a stack of Go.
type Frame struct {
	Function string // such as main.Node.apply; a closure has the name of the function that contains it
	Line     string // such as kv.go:12
	Inlined  bool
}

var (
	// goFrame matches what traceback2 prints in Go's runtime/traceback.go. An inlined call has dots for its arguments.
	goFrame = regexp.MustCompile(`(?m)^(\S+)\((.*)\)\r?\n\t(\S+:\d+)`)
	// goStandard matches the usual packages of the standard library. A missing dot would not tell, because many modules have none.
	goStandard = regexp.MustCompile(`^(bufio|bytes|compress|container|context|crypto|encoding|errors|fmt|hash|internal|io|iter|labguest|` +
		`log|maps|math|net|os|reflect|regexp|runtime|slices|sort|strconv|strings|sync|syscall|time|unicode)[./]`)
	// goDetail matches the parts of a name that an edit elsewhere can change, and the punctuation of a receiver.
	goDetail = regexp.MustCompile(`\.(func|gowrap|deferwrap)\d.*|-range\d.*|\[\.\.\.\]|[(*)]`)
)

// Go returns the frames of one goroutine, the innermost first. It leaves out those that handle a panic.
func Go(stack string) (frames []Frame) {
	for _, match := range goFrame.FindAllStringSubmatch(stack, -1) {
		switch {
		case match[1] == "panic":
			frames = nil
		case !goStandard.MatchString(match[1]):
			function := goDetail.ReplaceAllString(path.Base(match[1]), "")
			frames = append(frames, Frame{Function: function, Line: path.Base(match[3]), Inlined: match[2] == "..."})
		}
	}
	return frames
}

// In each of these patterns, the group is the function.
var (
	javaFrame   = regexp.MustCompile(`^\s+at (?:\S*/)?([\w.$<>]+)\(`)    // Throwable.printStackTrace
	pythonFrame = regexp.MustCompile(`^  File ".*", line \d+, in (\S+)`) // traceback.format_list
	rustFrame   = regexp.MustCompile(`^\s+\d+: (?:0x\w+ - )?(\S.*)`)     // with RUST_BACKTRACE

	// standard matches a line with a frame of these languages' own libraries.
	standard = regexp.MustCompile(`\bat (\S*/)?(java|javax|jdk|sun)\.|/lib/python[\d.]+/([^/]+|(asyncio|collections|json)/[^/]+)"|` +
		`: (0x\w+ - )?<?(std::|core::|alloc::|rust_begin_unwind|__rustc)`)
	// counter matches the numbers of Java's lambdas, and the hashes of Rust's symbols.
	counter = regexp.MustCompile(`\$\d+|::h[0-9a-f]{16}$|::\{\{closure\}\}`)
	// belongs matches the lines that can stand between a report and its stack.
	belongs = regexp.MustCompile(`^(\s|$|Traceback |stack backtrace:|\[signal )`)
)

// linesMax limits the search for a stack.
const linesMax = 200

// Function returns the innermost function in the stack that belongs to a report in a log. The result is empty if there is none.
func Function(lines []string, report int) string {
	below := lines[report+1 : min(len(lines), report+linesMax)]
	end := slices.IndexFunc(below, func(line string) bool { return !belongs.MatchString(line) })
	if strings.Contains(lines[report], "panicked at ") && end == 0 { // the message has a line of its own
		below = below[1:]
		end = slices.IndexFunc(below, func(line string) bool { return !belongs.MatchString(line) })
	}
	if end < 0 {
		end = len(below)
	}
	if end < len(below) && strings.HasPrefix(below[end], "goroutine ") {
		return firstOfGo(below[end+1:])
	}

	// Python prints the innermost frame last, and the exception after it.
	start := report
	for start > 0 && strings.HasPrefix(lines[start-1], " ") {
		start--
	}
	traceback := slices.Concat(lines[start:report], below[:end])
	slices.Reverse(traceback)

	return cmp.Or(first(below[:end], javaFrame), first(below[:end], rustFrame), first(traceback, pythonFrame))
}

// firstOfGo takes the lines after the header of a goroutine.
func firstOfGo(lines []string) string {
	end := 0 // each frame has two lines
	for end+1 < len(lines) && strings.HasPrefix(lines[end+1], "\t") {
		end += 2
	}
	frames := Go(strings.Join(lines[:end], "\n"))
	if len(frames) == 0 {
		return ""
	}
	return frames[0].Function
}

func first(lines []string, frame *regexp.Regexp) string {
	for _, line := range lines {
		match := frame.FindStringSubmatch(line)
		if match != nil && !standard.MatchString(line) {
			return counter.ReplaceAllString(match[1], "")
		}
	}
	return ""
}
