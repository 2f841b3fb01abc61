package watch

import (
	"cmp"
	"regexp"
	"slices"
	"strings"
	"syscall"

	"raftlab/chaos/internal/observe/panics"
	"raftlab/internal/backend/containers"
	"raftlab/internal/text/mask"
)

// This file recognizes the last lines with which a runtime reports a bug. It has no state. These texts only sharpen a verdict: any other
// exit makes the run UNKNOWN until the project declares it.

// These match the reports with which native code is aborted for a bug. A program may call panic or abort on purpose, as when its database
// is down, so neither counts by itself. Nor does a lack of memory, which a fault may cause.
var (
	nativeBug = regexp.MustCompile(`^(Assertion |SUMMARY: \w+Sanitizer)`)

	// AddressSanitizer says ABORTING only if a report ends the process. It doesn't for a leak, or with halt_on_error=0.
	fatalAddressReport   = regexp.MustCompile(`(?s)^SUMMARY: AddressSanitizer: .*==\d+==ABORTING`)
	sanitizerLacksMemory = regexp.MustCompile(`^SUMMARY: \w+Sanitizer: (out-of-memory|rss-limit-exceeded)`)
)

// uncaughtReports has, by exit code, what a runtime prints last when a programming error is not caught. The group is the message. An error of
// I/O is missing on purpose, and so is Node's "TypeError: fetch failed": a service may leave those to its restart policy.
var uncaughtReports = map[int][]*regexp.Regexp{
	1: {
		lastLines(`  File ".*\n`+indented, // Python
			`(?:Attribute|Type|Name|UnboundLocal|Index|Key|ZeroDivision|Recursion)Error: `, ``),
		lastLines(`Exception in thread "main" `, // Java
			`java\.lang\.(?:(?:NullPointer|\w*IndexOutOfBounds|ClassCast|Arithmetic)Exception|StackOverflowError)`, indented),
		lastLines(``, // Node
			`TypeError: (?:Cannot (?:read|set|destructure) propert|.* is not (?:a function|iterable))|ReferenceError: |RangeError: Maximum call stack`,
			indented+`\nNode\.js v\S+`),
	},
	101: {
		lastLines(`thread '.* panicked at .*:\n`, // Rust
			"index out of bounds|attempt to .* (?:overflow|zero)|called `Option::unwrap\\(\\)`|assertion .*failed|internal error: entered unreachable",
			`(?:(?:[ \t]|stack backtrace:|note: ).*\n)*`),
	},
}

const indented = `(?:[ \t].*\n)*`

// lastLines matches the end of a log in which one line has a message with this beginning.
func lastLines(before, message, after string) *regexp.Regexp {
	return regexp.MustCompile(`(?m)^` + before + `((?:` + message + `).*)\n` + after + `\s*\z`)
}

// fatalBug returns the message of the bug for which a runtime has ended a process. It is empty if the program may have chosen to exit.
func fatalBug(exit containers.Exit) string { return cmp.Or(uncaughtBug(exit), reportedBug(exit)) }

// uncaughtBug returns the message of the uncaught programming error with which the log of a process ends, or an empty string.
func uncaughtBug(exit containers.Exit) string {
	log := strings.ReplaceAll(mask.Plain(exit.Log), "\r\n", "\n") // a service may have a terminal
	for _, report := range uncaughtReports[exit.Code] {
		if match := report.FindStringSubmatch(log); match != nil {
			return match[1]
		}
	}
	return ""
}

// reportedBug returns the message with which an assertion or AddressSanitizer has ended a process, or an empty string.
func reportedBug(exit containers.Exit) string {
	const addressSanitizer, abort = 1, 128 + int(syscall.SIGABRT)
	if exit.Code != addressSanitizer && exit.Code != abort {
		return ""
	}

	reports := slices.DeleteFunc(panics.Find(exit.Log), panics.Report.IsStack)
	if len(reports) == 0 {
		return ""
	}

	last := reports[len(reports)-1] // the process has survived the others
	isNative := exit.Code == abort && nativeBug.MatchString(last.Message) ||
		exit.Code == addressSanitizer && fatalAddressReport.MatchString(exit.Log[last.Offset:])
	if isNative && !sanitizerLacksMemory.MatchString(last.Message) {
		return last.Message
	}
	return ""
}
