// Package panics has the one list of the lines with which programs report their own bugs: panics, failed assertions, and exceptions that
// have ended a thread. The check of the logs, the reason of a dead node and the stories all read it.
//
// A panic fails a run wherever it occurs: at the first start, even if the cluster then never forms, after a removal, with damaged files, or
// in a service beside the nodes. The judge excuses only the errors that the lab has caused: a panic that quotes an error which it has
// injected into the disk of that node, and a thread that ends with a lost connection after a fault.
package panics

import (
	"errors"
	"regexp"
	"strings"
)

// trait is a set of properties of a phrase.
type trait int

const (
	// ofGo marks what Go's runtime, its libraries and raftd print.
	ofGo trait = 1 << iota
	// givesUp marks a line that names the place or the reason for which a process has ended.
	givesUp
	// carriesError marks a report that may only pass on an error of the network, as a thread does that serves one connection.
	carriesError
	// ambiguous marks words that healthy programs log too. They explain an exit, and fail no check.
	ambiguous
	// isField marks the name of a field of a structured log, which may also be that of a setting.
	isField
)

// phrase is a row of the list.
type phrase struct {
	word    string // is in each match, because package regexp is too slow for each line of a log
	pattern *regexp.Regexp
	traits  trait
}

func row(word, pattern string, traits trait) phrase {
	return phrase{word, regexp.MustCompile(pattern), traits}
}

func (p phrase) is(t trait) bool { return p.traits&t != 0 }

// Stack is the pattern for the first line of a goroutine's own stack. Notes can follow the state, such as "locked to thread" or
// "synctest bubble 1" (goroutineheader in Go's runtime/traceback.go). It leaves out the form with "gp=", in which the runtime answers the
// SIGQUIT that the lab sends to a node in a busy loop.
const Stack = `goroutine \d+ \[running[^\]\n]*\]`

// fatalBugs matches the fatal errors of Go that only a bug causes, unlike a lack of memory.
const fatalBugs = `(?:concurrent map |all goroutines are asleep|stack overflow|sync: )`

var list = []phrase{
	row("panic", `panic: |panic serving `, ofGo),
	row("panic", `"panic":|\bpanic=`, ofGo|isField),
	row("fatal error: ", `^fatal error: |fatal error: `+fatalBugs, ofGo),
	row("", `fatal error: `, ofGo|ambiguous), // as in "non-fatal error: "
	row("DATA RACE", `WARNING: DATA RACE`, ofGo),
	row("[running", Stack, ofGo),
	row("", `(^|\s)(panic|fatal error): `, givesUp|ambiguous),

	// The lab does not know that it tests raftd if a client program executes the operations.
	row("bug in a handler", `bug in a handler`, ofGo),
	row("no correct member", `no correct member sends`, ofGo),

	// Rust has the message in quotes before 1.73, and since then in the next line (rust-lang/rust#112849).
	row("panicked at ", `panicked at (?:'|\S+:\d+)`, givesUp|carriesError),

	// Java: ThreadGroup.uncaughtException, and the report of a crashed HotSpot.
	row("AssertionError", `java\.lang\.AssertionError\b`, 0),
	row("Exception in thread ", `Exception in thread "[^"]*" `, carriesError),
	row("A fatal error", `A fatal error has been detected by the Java`, 0),

	// Python: the end of a traceback, threading.excepthook, and Py_FatalError.
	row("AssertionError", `^AssertionError\b`, 0),
	row("Exception in thread ", `^Exception in thread [^"\n]*:$`, carriesError),
	row("Fatal Python", `Fatal Python error: `, carriesError),

	// C and C++: __assert_fail of glibc, of musl and of the BSDs; glog; Redis; libstdc++; the sanitizers, except for leaks.
	row("Assertion", "Assertion [`'].*' failed", givesUp),
	row("Assertion", `Assertion failed: (?:.* \(.+: .+: \d+\)|\(.*\), function )`, givesUp),
	row(" failed: ", `\w+\.\w+:\d+\] (?:Check|CHECK) failed: `, givesUp),
	row("==> ", `==> \S+:\d+ '.*' is not true`, givesUp),
	row("terminate called", `terminate called after throwing `, givesUp|carriesError),
	row("Sanitizer", `SUMMARY: \w+Sanitizer: [A-Za-z]`, givesUp),

	row("", `(?i:\bassert(ion)?\b.*\bfail(ed|ure)\b|\bfailed assert)|(^|\] |: )(Check|CHECK) failed`, givesUp|ambiguous),
	row("", `==> \S+:\d+ |panicked at |terminate called |SUMMARY: \w+Sanitizer`, givesUp|ambiguous),
}

var (
	// Line matches a whole line that begins a report. Its group is the phrase.
	Line = wholeLine(func(p phrase) bool { return !p.is(ambiguous) })
	// OfGo is like Line for the reports of Go.
	OfGo = wholeLine(func(p phrase) bool { return p.is(ofGo) })
	// GivesUp matches a line that tells why a process has ended.
	GivesUp = regexp.MustCompile(anyOf(func(p phrase) bool { return p.is(givesUp) }))
)

func wholeLine(wanted func(phrase) bool) *regexp.Regexp {
	return regexp.MustCompile(`(?m)^.*(` + anyOf(wanted) + `).*$`)
}

func anyOf(wanted func(phrase) bool) string {
	var patterns []string
	for _, p := range list {
		if wanted(p) {
			patterns = append(patterns, p.pattern.String())
		}
	}
	return strings.Join(patterns, "|")
}

// Harmless returns the pattern with which a project declares lines that only look like reports, or nil for an empty text.
func Harmless(text string) (*regexp.Regexp, error) {
	if text == "" {
		return nil, nil
	}

	pattern, err := regexp.Compile(text)
	if err == nil && (pattern.MatchString("") || pattern.MatchString("panic: ")) {
		return nil, errors.New("the pattern would hide every panic; match more of the harmless line")
	}
	return pattern, err
}
