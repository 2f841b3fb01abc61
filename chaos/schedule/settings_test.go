package schedule

import (
	"strings"
	"testing"
)

func TestAScheduleKeepsItsSettingsInItsText(t *testing.T) {
	const text = "seed 1\nsetting SYNC=Always --Batch 1\nsetting --size=4\nend 1s\n"
	s, err := ParseSchedule(strings.NewReader(text))
	if err != nil || s.String() != text {
		t.Errorf("got %q and the error %v, want %q", s, err, text)
	}
}
