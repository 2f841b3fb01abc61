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

func TestASettingIsNotCutInsideOfAWord(t *testing.T) {
	_, err := ParseSchedule(strings.NewReader("setting PASSWORD=a#b\nend 1s\n"))
	if err == nil || !strings.Contains(err.Error(), `"PASSWORD=a#b" cannot contain`) {
		t.Errorf("got the error %v, want one that names the whole setting", err)
	}
}

func TestASettingCanHaveAComment(t *testing.T) {
	s, err := ParseSchedule(strings.NewReader("setting --size=4 # small\nend 1s\n"))
	if err != nil || s.Settings[0] != "--size=4" {
		t.Errorf("got %q and the error %v, want --size=4", s.Settings, err)
	}
}
