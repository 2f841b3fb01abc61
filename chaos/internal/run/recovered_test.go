package run_test

import (
	"strings"
	"testing"
	"time"

	"raftlab/chaos"
	"raftlab/chaos/internal/fault"
)

func TestARestartThatWouldRepairANodeIsSkippedOnlyIfThatHasNotRecovered(t *testing.T) {
	for before, want := range map[string]fault.Outcome{"at 0s pause n3 for 500ms": fault.Verified, "at 0s partition n3 for 20s": fault.Skipped} {
		x := virtualTest(t, raftd(t), "seed 1\nload rate=20\n"+before+"\nat 2s crash n1 if=recovered for 200ms\nend 21s")
		x.Nodes = 3
		x.Bounds = chaos.Bounds{Converge: 5 * time.Second}

		evidence := judged(t, x).Faults[1].Evidence
		if evidence.Outcome != want || want == fault.Skipped && !strings.Contains(evidence.Says, "n3 is at applied index") {
			t.Errorf("seed 1: after `%s`, the restart has the evidence %+v", before, evidence)
		}
	}
}
