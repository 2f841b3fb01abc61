package node

import (
	"path/filepath"
	"testing"

	"raftlab/internal/node/faultfs"
	"raftlab/node/internal/snapshot"
)

func TestANodeReplacesADamagedSnapshotBeforeItNeedsTheFile(t *testing.T) {
	disk := faultfs.NewMem()
	store, err := snapshot.Open(disk, "snapshots")
	if err != nil {
		t.Fatal(err)
	}
	n := start(t, func(_ *Config, s *testStorage) { s.Store = store })
	defer n.Stop()
	await(t, "the node leads", leads(n))
	if _, err := n.Propose(within(t), []byte("value")); err != nil {
		t.Fatal(err)
	}
	if _, err := n.TakeSnapshot(within(t)); err != nil {
		t.Fatal(err)
	}
	names, err := disk.List("snapshots")
	if err != nil || len(names) != 1 {
		t.Fatalf("the node has the files %q (error %v), want one snapshot", names, err)
	}
	file, err := disk.OpenWrite(filepath.Join("snapshots", names[0]))
	if err == nil {
		size, _ := file.Size()
		_, err = file.WriteAt([]byte{0xff}, size-1)
	}
	if err != nil {
		t.Fatal(err)
	}
	latest, _ := store.Latest()
	if !snapshot.IsLost(store.Verify(latest)) {
		t.Fatal("the test has not damaged the snapshot")
	}
	n.snapshots.check()
	await(t, "the latest snapshot is intact", func() bool {
		latest, _ := store.Latest()
		return store.Verify(latest) == nil
	})
}
