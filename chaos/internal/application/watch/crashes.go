package watch

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"raftlab/chaos/internal/application"
	"raftlab/chaos/internal/observe/exits"
	"raftlab/chaos/internal/observe/panics"
	"raftlab/internal/backend/containers"
	"raftlab/internal/text/mask"
)

// This file collects the distinct crashes of one container. It changes only a crashBook.
//
// Two crashes are the same if they have the same kind of message, and come from the same function. Together, these are the name of the
// crash, and of the check that it fails. So a known finding accepts one crash, and no other crash of its service.

// crash is a proven bug in a process: it has died of it, or has logged it as a Go runtime error.
type crash struct {
	name   string // such as "SIGSEGV", or "index out of range (in main.ship)"
	detail string
	at     time.Time
}

// crashBook has the crashes of one container.
type crashBook struct {
	found []crash // the first of each name

	// The latest Go runtime error, whose function isn't certain until its stack has been read.
	latest crash     // its name is only the kind of the error
	lines  []string  // its line, and those that have followed it; nil once it is in `found`
	logged time.Time // when this error was last logged
}

const (
	stackLinesMax = 200 // the innermost frames come first, so a longer stack needn't be read
	kindWordsMax  = 8   // a message often goes on with the data of a request
)

// all returns the distinct crashes so far.
func (b *crashBook) all() []crash {
	if b.lines == nil {
		return b.found
	}
	return withCrash(b.found, b.named())
}

// named returns the latest runtime error with its function.
func (b *crashBook) named() crash {
	named := b.latest
	named.name = panics.Named(named.name, panics.FunctionOf(b.lines[0], strings.Join(b.lines, "\n")))
	return named
}

// withCrash adds a crash to a list, unless that has one with the same name.
func withCrash(all []crash, c crash) []crash {
	if slices.ContainsFunc(all, func(other crash) bool { return other.name == c.name }) {
		return all
	}
	return append(slices.Clip(all), c)
}

// noteLine reads the next line of a log. A Go runtime error is a crash even if a handler has recovered, or only a child process has died,
// unless `harmless` matches its line. That may be nil.
func (b *crashBook) noteLine(line containers.Line, harmless *regexp.Regexp) {
	if panics.RuntimeError(line.Text) == "" {
		if b.lines != nil && len(b.lines) < stackLinesMax {
			b.lines = append(b.lines, line.Text)
		}
		return
	}

	text := strings.TrimSpace(mask.Plain(line.Text))
	kind := kindOf(panics.RuntimeKind(text))
	// A logger may print an error first without its stack, and then again with it.
	isRepeated := b.lines != nil && b.named().name == kind && line.At.Sub(b.logged) < burstGap
	if !isRepeated {
		b.found = b.all()
		b.lines = nil
	}
	if harmless != nil && harmless.MatchString(text) {
		return
	}

	if !isRepeated {
		detail := fmt.Sprintf("logged a Go runtime error: %q", application.Shorten(panics.RuntimeError(text)))
		b.latest = crash{kind, detail, line.At}
	}
	b.lines = []string{text}
	b.logged = line.At
}

// noteExit reads the signal and the last lines of a process. It returns the name of the crash that has ended it, or an empty string if
// the process may have chosen to exit.
func (b *crashBook) noteExit(exit containers.Exit, harmless *regexp.Regexp) (name string) {
	if exit.Code == goPanic {
		var own crashBook
		for text := range strings.Lines(exit.Log) {
			own.noteLine(containers.Line{At: exit.At, Text: strings.TrimRight(text, "\r\n")}, harmless)
		}
		for _, c := range own.all() {
			b.found = withCrash(b.found, c)
		}

		if own.lines != nil && isLastPanic(own.lines) {
			return own.named().name
		}
	}

	var said string
	if signal := exits.FatalSignal(exit); signal != "" {
		name, said = signal, signal
	} else if bug := fatalBug(exit); bug != "" {
		name = panics.Named(kindOf(bug), panics.FunctionOf(bug, exit.Log))
		said = strconv.Quote(application.Shorten(bug))
	} else {
		return ""
	}

	b.found = withCrash(b.found, crash{name, fmt.Sprintf("crashed with %s (exit code %d)", said, exit.Code), exit.At})
	return name
}

// goPanic is the exit code of a panic. Its message is in the log too, but the lab doesn't read that while a load runs.
const goPanic = 2

// isLastPanic reports whether the first of some lines is the last one with which Go has ended a process.
func isLastPanic(lines []string) bool {
	isFatal := func(line string) bool {
		return strings.HasPrefix(line, "panic: ") || strings.HasPrefix(line, "fatal error: ")
	}
	return isFatal(lines[0]) && !slices.ContainsFunc(lines[1:], isFatal)
}

// kindOf returns the first words of a message that are the same in each run.
func kindOf(message string) string {
	words := slices.Collect(application.Words(message))
	return strings.Join(words[:min(len(words), kindWordsMax)], " ")
}
