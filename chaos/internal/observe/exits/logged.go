package exits

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/observe/panics"
)

// LoggedCrash is a crash in the log of a container, whose first process may have survived it. Like an exit, it needs a declaration.
type LoggedCrash struct {
	panics.Crash
	Node string
}

// errorMax limits the part of an error that tells it from others, because a message often goes on with the data of a request.
const errorMax = 100

// kind returns the signal, the name of the error, or else the start of its message.
func (c LoggedCrash) kind() string {
	if name := cmp.Or(c.Signal, errorName(c.Error)); name != "" {
		return name
	}

	message := humanize.ShortenWords(c.Error, errorMax)
	if PatternOf(message) == "" { // the prefix alone would accept each crash
		return "an error without a message"
	}
	return message
}

func (c LoggedCrash) prefix() string { return serviceOf(c.Node) + " logged:" }

// Pattern returns a declaration that accepts the crash, and little else. It is the same for each occurrence.
func (c LoggedCrash) Pattern() string {
	start := "^" + regexp.QuoteMeta(c.prefix())
	if name := errorName(c.Error); name != "" { // PatternOf would drop a name with a digit, such as psycopg2.OperationalError
		return start + " " + regexp.QuoteMeta(name)
	}
	return start + ".*" + withoutQuotes(PatternOf(c.kind()))
}

// IsDeclaredIn needs a pattern that begins with "worker logged:". The declaration of an exit may share a word with the crash.
func (c LoggedCrash) IsDeclaredIn(pattern *regexp.Regexp) bool {
	if pattern == nil {
		return false
	}

	longest := *pattern
	longest.Longest() // otherwise an earlier alternative, such as ^worker, would hide the right one
	return strings.HasPrefix(longest.FindString(c.prefix()+" "+c.kind()), c.prefix())
}

// IsPartOf reports whether the crash is only the way in which a service has made an exit, so that the verdict on this exit covers it.
func (c LoggedCrash) IsPartOf(e OfService) bool {
	isLastWords := e.Line != "" && strings.Contains(e.Line, strings.TrimRight(humanize.ShortenWords(cmp.Or(c.Error, c.Line), errorMax), " …"))
	isLastReport := c.Report != nil && (c.Report.OfMain || slices.Contains(e.Reports, c.Report.First))

	switch {
	case e.Node != c.Node:
		return false
	case c.Signal != "":
		return c.Signal == unix.SignalName(e.signal()) || c.Signal == e.Crash
	case panics.ProgrammingError(c.Line) != "" && e.Crash == "": // a declaration of the exit code must not accept a bug
		return false
	}
	return isLastWords || isLastReport || e.Crash != "" && strings.Contains(c.Error, e.Crash)
}

// IsDeathIn reports whether the verdict on the exit of a node stands for this death by a signal too. Whatever explains the exit of a
// script, it doesn't explain a segfault of the server behind it.
func (c LoggedCrash) IsDeathIn(j Judged) bool {
	if j.Node != c.Node || j.Verdict == Injected {
		return false
	}

	return !j.IsExplained() || c.MayBeChosen() || j.Code == c.death().Code
}

// MayBeChosen is false for a death by a signal that only a bug raises, such as SIGSEGV.
func (c LoggedCrash) MayBeChosen() bool { return c.Signal == "" || c.death().mayBeChosen() }

// death returns the exit of a process that the signal has killed.
func (c LoggedCrash) death() Exit { return Exit{Code: 128 + int(unix.SignalNum(c.Signal))} }

func (c LoggedCrash) String() string {
	what := "an uncaught error"
	if c.Signal != "" {
		what = "the death of a process by " + c.Signal
	}
	return fmt.Sprintf("%s logged %s: %s", c.Node, what, humanize.Printable(humanize.ShortenWords(cmp.Or(c.Error, c.Line), tailLineMax)))
}
