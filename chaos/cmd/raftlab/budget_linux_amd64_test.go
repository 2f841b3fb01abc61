package main

import (
	"strings"
	"testing"

	"raftlab/chaos"
	"raftlab/harness/testenv"
)

// huntWithLoop hunts in a store whose nodes compute for ever from the fourth term on. Its first scenario is deposed-leader.
func huntWithLoop(t *testing.T, flags ...string) (int, string) {
	t.Helper()
	testenv.Long(t)
	store := changedStore(t, "n.heardLeader = time.Now()", "n.heardLeader = time.Now()\nfor n.term >= 4 {}")
	return withSeedOne(t, append([]string{"hunt", store, "--faults", "partition", "--cpu", "1s", "--parallel", "1"}, flags...)...)
}

func TestTheBudgetEndsABusyLoopAndNamesItsFunction(t *testing.T) {
	code, said := huntWithLoop(t)
	if code != chaos.ExitUnknown || !strings.Contains(said, "too expensive") || !strings.Contains(said, "it was in main.(*Node).") {
		t.Errorf("seed 1: got the exit code %d, want UNKNOWN and the loop: %s", code, said)
	}
}

func TestAStaleReadBeforeABusyLoopIsAFinding(t *testing.T) {
	code, said := huntWithLoop(t, "--node-env", "MISTAKE=local-read")
	if code != chaos.ExitFail || !strings.Contains(said, "stale data") {
		t.Errorf("seed 1: got the exit code %d, want FAIL: %s", code, said)
	}
}

func TestAStoreWithoutSnapshotsIsAskedForOneOnlyOnce(t *testing.T) {
	testenv.Long(t)
	store := changedStore(t, `"snapshot-every", 200`, `"snapshot-every", 100000`)

	_, said := withSeedOne(t, "hunt", store, "--faults", "partition", "--until", "list", "--parallel", "1")
	if runs := strings.Count(said, "PARTLY late-snapshot"); runs != 1 {
		t.Errorf("seed 1: late-snapshot was missed in %d runs, want 1: %s", runs, said)
	}
}
