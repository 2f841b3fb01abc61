package chain

import (
	"testing"

	"raftlab/harness"
)

func TestOnlyASnapshotThatALeaderHasShownCountsAsInstalled(t *testing.T) {
	for shown, wantMissing := range map[uint64]bool{100: false, 120: true, 50: true} {
		var i installs
		i.reset()
		i.note("n1", harness.Status{Role: "leader", Snapshot: 100})
		i.expect("n2", 100)
		i.note("n2", harness.Status{Role: "follower", Snapshot: shown})

		if got := i.missing(group{"n1", "n2"}); got.has("n2") != wantMissing {
			t.Errorf("with the snapshot %d, these nodes have installed none: %v", shown, got)
		}
	}
}
