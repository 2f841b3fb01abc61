package virtual

import (
	"regexp"
	"strings"
	"time"

	"raftlab/internal/backend/containers"
)

// This file finds out what a process keeps logging while it does not wait.

// sampleMax is the number of the latest lines that are compared. A loop can log millions.
const sampleMax = 2000

// copiesMin is how often a line must occur to count as repeated.
const copiesMin = 10

var (
	// timestamp matches a time of day, or a time since 1970.
	timestamp = regexp.MustCompile(`\d\d:\d\d:\d\d([.,:]\d+)?|\b1\d{9,}(\.\d+)?`)
	digits    = regexp.MustCompile(`\d+`)
)

// isRepetition reports whether the lines of a period are a flood of the same few texts. Lines that differ in a number, such as the index of
// an entry, may show progress.
func isRepetition(logged []containers.Line, period time.Duration) bool {
	const linesMin, gapMax = 100, time.Millisecond

	isFlood := len(logged) >= linesMin && period < time.Duration(len(logged))*gapMax
	return isFlood && len(countWithout(timestamp, logged))*copiesMin <= min(len(logged), sampleMax)
}

// repeatedLine returns the first line that recurs often, apart from its numbers, or an empty string. Of a stack trace, that is the heading.
func repeatedLine(logged []containers.Line) string {
	counts := countWithout(digits, logged)
	most := 0
	for _, count := range counts {
		most = max(most, count)
	}
	if most < copiesMin {
		return ""
	}

	often := max(copiesMin, most/10)
	for _, line := range logged {
		if counts[without(digits, line)] >= often {
			return strings.TrimSpace(line.Text)
		}
	}
	return ""
}

// countWithout counts the latest lines that are not empty, by their text without the parts that vary.
func countWithout(varying *regexp.Regexp, logged []containers.Line) map[string]int {
	counts := map[string]int{}
	for _, line := range logged[max(0, len(logged)-sampleMax):] {
		counts[without(varying, line)]++
	}
	delete(counts, "")
	return counts
}

func without(varying *regexp.Regexp, line containers.Line) string {
	return strings.TrimSpace(varying.ReplaceAllString(line.Text, ""))
}
