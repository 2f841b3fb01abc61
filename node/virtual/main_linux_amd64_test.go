package virtual

import (
	"path/filepath"
	"testing"

	"raftlab/chaos"
	"raftlab/chaos/chaostest"
	"raftlab/harness/cluster/virtual"
	"raftlab/harness/systems/raftkv"
	"raftlab/harness/testenv"
)

// The other tests of this package call the parts of raftd directly, which is several times faster. This one runs its real main, with flags,
// joining and package os.
func TestTheRealProgramKeepsItsPromiseAndRepeats(t *testing.T) {
	testenv.Long(t)
	b := virtual.Programs{Binary: filepath.Join(t.TempDir(), "raftd"), OldBinary: filepath.Join(t.TempDir(), "raftd")}
	for binary, flags := range map[string]string{b.Binary: "-ldflags=-s", b.OldBinary: "-ldflags=-s -w"} { // two programs from one compilation
		if err := virtual.Build(t.Context(), binary, "../cmd/raftd", "-tags=lab", flags); err != nil {
			t.Fatal(err)
		}
	}
	run := func() chaos.Result {
		return chaostest.Virtual(t, chaos.Test{System: raftkv.New(raftkv.Options{}), Backend: b, Nodes: 3, Clients: 4, Rate: 40, Schedule: chaostest.Schedule(t, `
			seed 1
			at 0s upgrade follower for 1s
			at 2s power-cut all for 1s
			at 6s replace leader for 1s
			end 12s`)})
	}
	if first, second := run(), run(); first.Fingerprint != second.Fingerprint || first.Digest != second.Digest {
		t.Errorf("two runs with seed %d have the fingerprints %s and %s, and the histories %s and %s", first.Seed, first.Fingerprint, second.Fingerprint, first.Digest, second.Digest)
	}
}
