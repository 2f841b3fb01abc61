package launch

import (
	"strings"
	"testing"
)

func TestOnlyTheScheduleOfAFindingGetsSeveralSeeds(t *testing.T) {
	for head, want := range map[string]int{
		"# A write was lost\n": 10, "# A write was lost\nseeds 2\n": 2, "# raftlab run figure-8 --seed 7\n": 0, "": 0,
		"needs crash\n": 1,
	} {
		s, err := new(Request).parseSchedule(strings.NewReader(head + "seed 7\nat 1s crash leader for 1s\nlimit 1m\nend 3s\n"))
		if err != nil || s.Seeds != want {
			t.Errorf("after %q, got %d seeds and %v, want %d", head, s.Seeds, err, want)
		}
	}
}
