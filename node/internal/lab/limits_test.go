package lab

import (
	"strings"
	"testing"
)

func TestParseLimitsLeavesAbsentLimitsZero(t *testing.T) {
	for list, want := range map[string]Limits{
		"":           {},
		"requests=8": {Requests: 8},
		"sessions=1,backlog=2,requests=3,watches=4,connections=5,disk=6": {1, 2, 3, 4, 5, 6},
	} {
		got, err := ParseLimits(list)
		if err != nil || got != want {
			t.Errorf("ParseLimits(%q) = %+v, %v; want %+v", list, got, err, want)
		}
	}
}

func TestParseLimitsNamesWhatIsWrong(t *testing.T) {
	for list, want := range map[string]string{
		"session=40":          `unknown limit "session"; the limits are backlog, connections,`,
		"watches=4,":          `unknown limit ""`,
		"watches":             "watches must be a positive integer",
		"watches=0":           "watches must be a positive integer",
		"backlog=4KiB":        `backlog must be a positive integer, not "4KiB"`,
		"watches=1,watches=2": "watches is given twice",
		"sessions=10001":      "at most 10000",
	} {
		_, err := ParseLimits(list)
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("ParseLimits(%q) returned %v, want an error with %q", list, err, want)
		}
	}
}
