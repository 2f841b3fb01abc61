package schedule

import (
	"strings"
	"testing"
	"time"
)

func TestALineThatCannotWorkIsRefusedWithItsCause(t *testing.T) {
	for lines, want := range map[string]string{
		"when heal crash one for 1s":                              "needs an earlier fault",
		"at 1s pause one for 1s\nwhen restart crash one for 1s":   "kills a process",
		"at 1s idle for 1s\nat 2s crash same for 1s":              "same needs an earlier fault",
		"at 1s crash all for 1s\nwhen restart crash other for 1s": "selects no node",
		"when leader +soon crash one for 1s":                      "is not a time",
		"when leader within 0s crash one for 1s":                  "longer than 0s",
		"at 1s idle leader for 1s":                                "omit the target",
		"at 1s hold leader port=80 for 1s":                        "port is not supported",
		"at 0s disk-slow all for 5s\nat 1s crash one for 1s":      "must not overlap",
		"nodes 1\nat 1s delay all for 1s":                         "only one node",
		"workload list":                                           "is not known",
		"nodes 0":                                                 "from 1 to 99",
		"nodes 3\nnodes 5":                                        "already sets",
		"load value-size=4kb":                                     "value-size=4KiB",
	} {
		s, err := ParseSchedule(strings.NewReader(lines + "\nend 9s"))
		if err == nil {
			err = s.Fits([]string{"n1", "n2", "n3"}[:3-2*s.Nodes])
		}
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got the error %v, want one with %q", lines, err, want)
		}
	}
}

func TestTheQuietTimeBeginsAfterAChainOfTriggers(t *testing.T) {
	s, err := ParseSchedule(strings.NewReader("at 1s crash one for 1s\nwhen restart +1s crash same for 4s\nend 9s"))
	if err != nil || s.Quiet() != 2*time.Second {
		t.Errorf("got %v and the error %v, want 2s", s.Quiet(), err)
	}
}
