package schedule

import (
	"strings"
	"testing"
)

func TestASavedScheduleKeepsItsSeedsItsModelAndItsNeeds(t *testing.T) {
	const text = "seed 1\nseeds 10\nmodel eventual-registers\nneeds kill\nneeds chain 1\nneeds chain 2 +- kill pause\nend 1s\n"
	s, err := ParseSchedule(strings.NewReader(text))
	if err != nil || s.String() != text {
		t.Errorf("got %v and\n%s", err, s)
	}
}

func TestAWrongLineOfASavedScheduleIsRefused(t *testing.T) {
	for _, line := range []string{"seeds 0", "seeds many", "needs", "needs crush", "needs crash pause", "needs chain 0", "needs chain 1 +?"} {
		_, err := ParseSchedule(strings.NewReader(line + "\nend 1s\n"))
		if err == nil {
			t.Errorf("%q is accepted", line)
		}
	}
}
