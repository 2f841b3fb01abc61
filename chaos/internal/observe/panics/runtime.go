package panics

import (
	"regexp"
	"slices"
	"strings"
)

// runtimeError matches the messages with which Go reports a bug (runtime/error.go, panic.go, chan.go, and package sync), whoever has recovered
// and logged them. "runtime error: " alone is no such message, because other languages and UBSan use these words too. Its group is the kind
// of the error.
var runtimeError = regexp.MustCompile(`(runtime error: (?:invalid memory address|index out of range|slice bounds out of range|` +
	`integer divide by zero|negative shift amount|make(?:slice|chan): |growslice: |cannot convert slice|comparing uncomparable|` +
	`range function )|hash of unhashable type|panic: runtime error|interface conversion: \S|assignment to entry in nil map|` +
	`(?:send on|close of) (?:closed|nil) channel|sync: (?:negative WaitGroup|WaitGroup (?:is reused|misuse))|panic: sync: |` +
	`fatal error: ` + fatalBugs + `|WARNING: DATA RACE).*`)

// runtimeWords has a part of each alternative, because package regexp is too slow for each line of a log.
var runtimeWords = []string{"runtime error", "unhashable", "interface conversion", "nil map", " channel", "sync: ", "fatal error: ", "DATA RACE"}

// RuntimeError returns the message of the Go runtime error in a line, or an empty string. A call of panic with an error is none.
func RuntimeError(line string) string {
	if !slices.ContainsFunc(runtimeWords, func(word string) bool { return strings.Contains(line, word) }) {
		return ""
	}
	return runtimeError.FindString(line)
}

// RuntimeKind returns the words that tell the Go runtime error in a line from others, whoever has logged it, or an empty string.
func RuntimeKind(line string) string {
	kind := strings.TrimPrefix(RuntimeError(line), "panic: ")
	if match := runtimeError.FindStringSubmatch(kind); match != nil {
		kind = match[1]
	}
	return strings.TrimPrefix(kind, "runtime error: ")
}

// recoveredErrors returns a report for each runtime error, for a framework that prints neither "panic: " nor Go's own stack. It leaves out the
// kinds that a listed report names, because a logger may print one error in several lines.
func recoveredErrors(log string, listed []Report) (reports []Report) {
	isListed := map[string]bool{}
	end := 0
	for line := range strings.Lines(log) {
		offset := end
		end += len(line)

		text := strings.TrimRight(line, "\r\n")
		message := RuntimeError(text)
		if message == "" {
			continue
		}

		kind := runtimeError.FindStringSubmatch(message)[1]
		if _, isKnown := isListed[kind]; !isKnown {
			isListed[kind] = slices.ContainsFunc(listed, func(r Report) bool { return strings.Contains(r.Text+r.Above, kind) })
		}
		if !isListed[kind] {
			reports = append(reports, Report{First: text, Text: text, Message: message, Offset: offset, OfGo: true})
		}
	}
	return reports
}
