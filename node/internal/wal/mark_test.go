package wal

import (
	"errors"
	"math/rand/v2"
	"testing"

	"raftlab/internal/node/faultfs"
	"raftlab/raft"
)

// A power loss removes a sync mark that is not durable. Open could then take a damaged last batch for a torn write.
func TestDamageToTheLastBatchIsFoundAfterAPowerLoss(t *testing.T) {
	fsys := faultfs.NewMem()
	l, err := Create(fsys, dir, self, small)
	must(t, err)
	must(t, l.Append(&raft.HardState{Term: 1}, entries(1, 1, "acknowledged")))
	must(t, l.Sync())
	must(t, l.SyncMark())
	for seed := range uint64(30) {
		disk := snapshot(t, fsys.CrashClone(rand.New(rand.NewPCG(seed, 0))))
		data := disk[segmentName(1)]
		data[l.end-1] ^= 1
		if _, found, err := Open(disk.diskWith(t, segmentName(1), data), dir, small); !errors.Is(err, ErrCorrupt) {
			t.Fatalf("seed %d: Open returned %d entries and the error %v, want ErrCorrupt", seed, len(found.Entries), err)
		}
	}
}
