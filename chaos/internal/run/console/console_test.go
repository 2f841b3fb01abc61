package console

import (
	"slices"
	"strings"
	"testing"
)

func TestAPostponedLineIsPrintedOnceAndBeforeWhatFollowsAFlush(t *testing.T) {
	var lines []string
	c := Console{Print: func(line string) { lines = append(lines, strings.TrimSpace(line)) }}

	say := c.Postpone(1, "fault #1")
	c.Flush()
	c.Say("leader n2")
	say()
	c.Flush()

	if want := []string{"fault #1", "leader n2"}; !slices.Equal(lines, want) {
		t.Errorf("got %q, want %q", lines, want)
	}
}
