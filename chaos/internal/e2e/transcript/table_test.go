package transcript

import (
	"strings"
	"testing"
)

const (
	header     = "SCENARIO      WHERE         WORKLOAD     FAULTS            OPS    RECOVERY TIME  CHECKER      RESULT\n"
	realRow    = "many-crashes  containers    registers    kill, partition   2,852  1.023s         porcupine    PASS\n"
	treesRow   = "many-crashes  virtual time  trees        kill, wipe +3     3,493  -              log replay   PASS\n"
	watchRow   = "many-crashes  virtual time  watch        kill              3,146  765ms          event order  PASS\n"
	seedsRow   = "simulator     simulator     2,000 seeds  52,755 simulated  9,112  -              invariants   PASS\n"
	verdictRow = "PASS    raftd passed 40 scenarios and 2,000 simulator seeds; porcupine ran in 19 of 40 scenarios\n"

	suite   = "run     raftd, seed 1\n    30s 1 of 41 runs done\n" + header + realRow + treesRow + watchRow + seedsRow + verdictRow
	excerpt = header + realRow + watchRow + seedsRow + omission + verdictRow
)

func TestRenewTableKeepsTheChosenRowsWithTodaysCells(t *testing.T) {
	shown := strings.NewReplacer("WHERE", "PLACE", "event order", "old", "2,000", "500", "passed", "survived").Replace(excerpt)
	if got, err := RenewTable(shown, suite); got != excerpt || err != nil {
		t.Errorf("got the error %v and\n%s", err, got)
	}
}

func TestRenewTableFailsIfALineIsGone(t *testing.T) {
	for old, current := range map[string]string{"containers": "processes", "watch": "lease", "PASS    raftd": "FAIL    raftd"} {
		if got, err := RenewTable(excerpt, strings.Replace(suite, old, current, 1)); err == nil {
			t.Errorf("with %q, got\n%s", current, got)
		}
	}
}

func TestTablesMayDifferOnlyInWhatVariesBetweenRuns(t *testing.T) {
	for _, c := range []struct {
		old, current string
		want         bool
	}{
		{"kill, partition", "partition, kill, wipe +1", true},
		{"2,852", "98", true},
		{"765ms", "-", true},
		{"19 of", "18 of", true},
		{"porcupine  ", "own search + porcupine  ", true},

		{"OPS", "OPERATIONS", false},
		{"event order", "log replay", false},
		{"passed 40", "passed 41", false},
		{"porcupine ran", "porcupine decided", false},
	} {
		if TablesAlike(excerpt, strings.Replace(excerpt, c.old, c.current, 1)) != c.want {
			t.Errorf("want alike = %t with %q for %q", c.want, c.current, c.old)
		}
	}
}
