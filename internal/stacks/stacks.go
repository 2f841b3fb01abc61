// Package stacks finds the functions of a program in the stack that its runtime has printed, without those of the standard library.
package stacks

import (
	"path"
	"regexp"
	"slices"
	"strings"
)

// Frame is a call in a stack.
type Frame struct {
	Function string `json:"function"`       // such as main.Node.apply; a closure has the name of the function that contains it
	Line     string `json:"line,omitempty"` // such as kv.go:12
	Inlined  bool   `json:"-"`
}

func (f Frame) String() string {
	if f.Line == "" {
		return f.Function
	}
	return f.Function + " (" + f.Line + ")"
}

var (
	// goFrame matches what traceback2 prints in Go's runtime/traceback.go. An inlined call has dots for its arguments.
	goFrame = regexp.MustCompile(`(?m)^(\S+)\((.*)\)\r?\n\t(\S+:\d+)`)
	// goStandard matches the usual packages of the standard library. A missing dot would not tell, because many modules have none.
	goStandard = regexp.MustCompile(`^(bufio|bytes|compress|container|context|crypto|encoding|errors|fmt|hash|internal|io|iter|labguest|` +
		`log|maps|math|net|os|reflect|regexp|runtime|slices|sort|strconv|strings|sync|syscall|time|unicode)[./]`)
	// goLogger matches the usual libraries that panic or exit for their caller.
	goLogger = regexp.MustCompile(`^(go\.uber\.org/zap|k8s\.io/klog|github\.com/(sirupsen/logrus|rs/zerolog|golang/glog))[./]`)
	// goDetail matches the parts of a name that an edit elsewhere can change, and the punctuation of a receiver.
	goDetail = regexp.MustCompile(`\.(func|gowrap|deferwrap)\d.*|-range\d.*|\[\.\.\.\]|[(*)]`)
)

// Go returns the frames of one goroutine, the innermost first. It leaves out those that handle a panic.
func Go(stack string) (frames []Frame) {
	for _, match := range goFrame.FindAllStringSubmatch(stack, -1) {
		switch {
		case match[1] == "panic":
			frames = nil
		case !goStandard.MatchString(match[1]) && !goLogger.MatchString(match[1]):
			function := goDetail.ReplaceAllString(path.Base(match[1]), "")
			frames = append(frames, Frame{Function: function, Line: path.Base(match[3]), Inlined: match[2] == "..."})
		}
	}
	return frames
}

// Each of these patterns has the group `function`, and may have `file` and `line`.
var (
	// Throwable.printStackTrace
	javaFrame = regexp.MustCompile(`^\s+at (?:\S*/)?(?P<function>[\w.$<>]+)\((?:(?P<file>[^:)]+):(?P<line>\d+))?`)
	// traceback.format_list
	pythonFrame = regexp.MustCompile(`^  File "(?P<file>.*)", line (?P<line>\d+), in (?P<function>\S+)`)
	// with RUST_BACKTRACE
	rustFrame = regexp.MustCompile(`^\s+\d+: (?:0x\w+ - )?(?P<function>\S.*)`)
	// the sanitizers of Clang and GCC, and GDB
	cFrame = regexp.MustCompile(`^\s*#\d+ +0x\w+ in (?P<function>[^\s(]+).*?(?:(?P<file>\S+?):(?P<line>\d+)(?::\d+)?)?$`)
	// backtrace_symbols(3)
	glibcFrame = regexp.MustCompile(`^\S+\((?P<function>[^+)]+)\+0x\w+\) ?\[0x`)

	// standard matches a line with a frame of these languages' own libraries.
	standard = regexp.MustCompile(`\bat (\S*/)?(java|javax|jdk|sun)\.|/lib/python[\d.]+/([^/]+|(asyncio|collections|json)/[^/]+)"|` +
		`: (0x\w+ - )?<?(std::|core::|alloc::|rust_begin_unwind|__rustc)|libc\.so| in (__\w+|_start|raise|abort)\b`)
	// counter matches the numbers of Java's lambdas, and the hashes of Rust's symbols.
	counter = regexp.MustCompile(`\$\d+|::h[0-9a-f]{16}$|::\{\{closure\}\}`)
	// belongs matches the lines that can stand between a report and its stack.
	belongs = regexp.MustCompile(`^(\s|$|Traceback |stack backtrace:|\[signal |#\d+ |(READ|WRITE) of size|\S+\(\S*\) ?\[0x)`)
)

// linesMax limits the search for a stack.
const linesMax = 200

// Function returns the innermost function in the stack that belongs to a report in a log. The result is empty if there is none.
func Function(lines []string, report int) string {
	frames := Of(lines, report)
	if len(frames) == 0 {
		return ""
	}
	return frames[0].Function
}

// Of returns the frames of the stack that belongs to a report in a log, the innermost first.
func Of(lines []string, report int) []Frame {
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
		return framesOfGo(below[end+1:])
	}

	// Python prints the innermost frame last, and the exception after it.
	start := report
	for start > 0 && strings.HasPrefix(lines[start-1], " ") {
		start--
	}
	traceback := slices.Concat(lines[start:report], below[:end])
	slices.Reverse(traceback)

	for _, pattern := range []*regexp.Regexp{javaFrame, rustFrame, cFrame, glibcFrame} {
		frames := framesIn(below[:end], pattern)
		if len(frames) > 0 {
			return frames
		}
	}
	return framesIn(traceback, pythonFrame)
}

// framesOfGo takes the lines after the header of a goroutine.
func framesOfGo(lines []string) []Frame {
	end := 0 // each frame has two lines
	for end+1 < len(lines) && strings.HasPrefix(lines[end+1], "\t") {
		end += 2
	}
	return Go(strings.Join(lines[:end], "\n"))
}

func framesIn(lines []string, pattern *regexp.Regexp) (frames []Frame) {
	for _, line := range lines {
		match := pattern.FindStringSubmatch(line)
		if match == nil || standard.MatchString(line) {
			continue
		}

		frame := Frame{Function: counter.ReplaceAllString(match[pattern.SubexpIndex("function")], "")}
		file := pattern.SubexpIndex("file")
		if file > 0 && match[file] != "" {
			frame.Line = path.Base(match[file]) + ":" + match[pattern.SubexpIndex("line")]
		}
		frames = append(frames, frame)
	}
	return frames
}
