package panics

import (
	"fmt"
	"regexp"
	"strings"
)

// This file finds the lines with which a shell, a supervisor or a library reports that a signal has killed a process.

// deadlySignal is a signal that asks for no shutdown.
type deadlySignal struct {
	name    string
	pattern *regexp.Regexp // matches the report of a death by it
}

// deadlySignals has their numbers on Linux, and their descriptions in strsignal(3).
var deadlySignals = []deadlySignal{
	newDeadlySignal("SIGSEGV", 11, "Segmentation fault", `(?i:segmentation (?:fault|violation)|\bsegfault)`),
	newDeadlySignal("SIGABRT", 6, "Aborted"),
	newDeadlySignal("SIGBUS", 7, "Bus error"),
	newDeadlySignal("SIGFPE", 8, "Floating point exception"),
	newDeadlySignal("SIGILL", 4, "Illegal instruction"),
	newDeadlySignal("SIGTRAP", 5, "Trace/breakpoint trap"),
	newDeadlySignal("SIGKILL", 9, "Killed"),
	newDeadlySignal("SIGPIPE", 13, "Broken pipe"),
}

// ending matches the words for the end of a process. A program may also name a signal when it installs a handler, or sends it.
const ending = `(?i:exit|\bdied|\bdead|\bdeath|killed|terminated|crash|was sent|core dumped|fatal|caught|received|^npm )`

func newDeadlySignal(name string, number int, description string, more ...string) deadlySignal {
	// A shell adds 128 to the number.
	named := fmt.Sprintf(`(?:\b%s\b|(?i:\bsignal\W{1,3}%d\b|(?:code|status)\W{1,3}%d\b))`, name, number, 128+number)

	return deadlySignal{name, regexp.MustCompile(strings.Join(append(more,
		ending+`.*`+named,
		named+`.*`+ending,
		`(?i:\bsignal:? `+description+`)`,                       // Go's os/exec, and Apache
		fmt.Sprintf(`(?:exit|return) ?code[ =:]+-%d\b`, number), // Python
		`(?:^|: +\d+ )`+description+`(?:$|  | \(core dumped)`,   // dash and bash
	), "|"))}
}

// signalWords has a part of each match, because package regexp is too slow for each line of a log.
var signalWords = []string{
	"SIG", "ignal", "egmentation", "egfault", "Aborted", "Bus error", "Floating point", "Illegal instruction", "Trace/", "Killed", "Broken pipe",
	"xit", "died", "was sent", "returncode",
}

// Deaths returns the lines of a log that report a death by a signal. It leaves out the line that Go adds to a runtime error.
func Deaths(log string) (all []Crash) {
	for line := range strings.Lines(log) {
		line = strings.TrimSpace(line)
		if !containsAny(line, signalWords) || strings.Contains(line, "[signal SIG") {
			continue
		}

		for _, s := range deadlySignals {
			if s.pattern.MatchString(line) {
				all = append(all, Crash{Line: line, Signal: s.name})
				break
			}
		}
	}
	return all
}
