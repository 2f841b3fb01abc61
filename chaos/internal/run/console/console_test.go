package console

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
)

func TestOnlyTheWaitThatAnInterruptEndsIsNamed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var lines []string
		interrupted := false
		c := Console{Print: func(line string) { lines = append(lines, strings.TrimSpace(line)) }, Interrupted: func() bool { return interrupted }}

		c.Waiting(nil, "the nodes to be ready")()
		end := c.Waiting(nil, "an election during fault #%d", 2)
		interrupted = true
		end()
		c.Waiting(nil, "the nodes to be removed")()

		if want := []string{"interrupted while waiting for an election during fault #2"}; !slices.Equal(lines, want) {
			t.Errorf("got %q, want %q", lines, want)
		}
	})
}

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
