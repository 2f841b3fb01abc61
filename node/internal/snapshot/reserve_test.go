package snapshot

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"testing"

	"raftlab/internal/node/faultfs"
	"raftlab/node/storage/vfs"
	"raftlab/raft"
)

func TestASnapshotIsWrittenOnAFullDisk(t *testing.T) {
	disk := faultfs.NewMem()
	st := open(t, disk)
	data := state(1, 3*maxChunk)
	must(t, st.Reserve(int64(len(data)+1000), 0))
	must(t, save(st, at(1), data))
	must(t, st.Reserve(int64(len(data)+1000), 0))
	space, err := disk.Space(dir)
	must(t, err)
	disk.Resize(space.Total - space.Free)
	for i := raft.Index(2); i < 10; i++ {
		must(t, save(st, at(i), data))
		must(t, st.Verify(at(i)))
	}
	if err := st.Reserve(int64(2*len(data)), 0); !vfs.IsFull(err) {
		t.Errorf("Reserve returns %v for more space than the disk has, want ENOSPC", err)
	}
	must(t, save(st, at(10), data[:100]))
	must(t, save(st, at(11), data[:100]))
	must(t, st.Reserve(1000, 0))
	if space, err := disk.Space(dir); err != nil || space.Free < int64(2*len(data)-2000) {
		t.Errorf("Reserve must free the space that the smaller snapshots do not need, but only %d bytes are free: %v", space.Free, err)
	}
}

func TestFailedSnapshotReturnsTheReservedSpace(t *testing.T) {
	disk := faultfs.NewMem()
	st := open(t, disk)
	data := state(1, maxChunk)
	must(t, st.Reserve(int64(len(data)+1000), 0))
	disk.Resize(int64(len(data) + 1000))
	for i := raft.Index(1); i < 5; i++ {
		if err := save(st, at(i), append(data, data...)); !vfs.IsFull(err) {
			t.Fatalf("save returns %v for a snapshot that needs twice the disk space, want ENOSPC", err)
		}
	}
	must(t, save(st, at(5), data))
}

// The file of an old snapshot becomes the reserve file and gets new content. After a crash, this file must not have the name of the
// old snapshot again.
func TestCrashDuringAWriteToReservedSpaceKeepsTheLatestSnapshot(t *testing.T) {
	for seed := range uint64(40) {
		rng := rand.New(rand.NewPCG(seed, 1))
		disk, committed := faultfs.NewMem(), raft.Index(0)
		look := func() {
			st := open(t, disk.CrashClone(rng))
			found, _ := st.Latest()
			if found.Index < committed {
				t.Fatalf("seed %d: snapshot %d was durable, but Open finds snapshot %d", seed, committed, found.Index)
			}
			for _, k := range slices.Clone(st.kept) {
				if got, err := load(st, k.snapshot); k.unread != nil || err != nil || !bytes.Equal(got, state(k.snapshot.Index, 3000)) {
					t.Fatalf("seed %d: after a crash, snapshot %d has wrong content or cannot be read: header: %v, state: %v", seed, k.snapshot.Index, k.unread, err)
				}
			}
		}
		st := open(t, faultfs.Hook{FS: disk, Before: func(faultfs.Op, string) error { look(); return nil }})
		must(t, st.Reserve(4000, 0))
		for i := raft.Index(1); i < 5; i++ {
			must(t, save(st, at(i), state(i, 3000)))
			committed = i
			look()
			must(t, st.Reserve(4000, 0))
		}
		if names := files(t, disk); len(names) != 2 || !slices.Contains(names, reserveName) {
			t.Fatalf("the directory has the files %v, want one snapshot and %s", names, reserveName)
		}
	}
}

// The node frees the reserved space while a snapshot is written into it, because the disk has space again. Then the snapshot fails.
func TestSpaceCanBeReservedAgainAfterASnapshotInFreedSpaceFailed(t *testing.T) {
	st := open(t, faultfs.NewMem())
	must(t, st.Reserve(1000, 0))
	w, err := st.Create(at(1))
	must(t, err)
	must(t, st.Reserve(0, 0))
	w.Abort()
	if err := st.Reserve(1000, 0); err != nil {
		t.Errorf("after the end of the snapshot, Reserve returned the error %v, want none", err)
	}
}
