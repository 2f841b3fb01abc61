package virtual

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"raftlab/internal/backend/containers"
)

// rounds returns a log with this text for each number below count.
func rounds(count int, format string) (logged []containers.Line) {
	for i := range count {
		for line := range strings.SplitSeq(fmt.Sprintf(format, i), "\n") {
			logged = append(logged, containers.Line{Text: line})
		}
	}
	return logged
}

func TestOnlyAFloodOfTheSameLinesIsARepetition(t *testing.T) {
	for _, c := range []struct {
		format string
		period time.Duration
		want   bool
	}{
		{"2000/01/01 00:00:07.%06d cannot apply entry 5", time.Second, true},
		{`{"ts":1700000000.%d,"msg":"cannot apply"}`, time.Second, true},
		{"2000/01/01 00:00:07 replayed entry %d", time.Second, false},
		{"00:00:07.%d heartbeat", time.Minute, false},
	} {
		if got := isRepetition(rounds(5000, c.format), c.period); got != c.want {
			t.Errorf("%q within %v: got %t", c.format, c.period, got)
		}
	}
}

func TestTheRepeatedLineOfAStackTraceIsItsHeading(t *testing.T) {
	logged := append(rounds(1, "committed %d"), rounds(5000, "ERROR in try %d\nTraceback:\n  ^^^\n\n  ^^^\nKeyError")...)
	if got := repeatedLine(logged); got != "ERROR in try 0" {
		t.Errorf("got %q", got)
	}
}
