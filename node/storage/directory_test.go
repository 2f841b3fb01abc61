package storage

import (
	"testing"

	"raftlab/internal/node/faultfs"
	"raftlab/node/internal/kv"
	"raftlab/node/internal/wal"
	"raftlab/raft"
)

// The node has received a snapshot that replaces its log, and has crashed before it emptied the log. The old entries, among them a
// configuration, were never committed.
func TestMembersComeFromASnapshotThatReplacesTheLog(t *testing.T) {
	fsys := faultfs.NewMem()
	log, err := wal.Create(fsys, dir, founder, wal.Sizes{})
	must(t, err)
	uncommitted := raft.Configuration{Members: old.Members[:1]}
	data, err := uncommitted.AppendBinary(nil)
	must(t, err)
	entries := []raft.Entry{{Term: 2, Index: 1}, {Term: 2, Index: 2}, {Term: 2, Index: 3}, {Term: 2, Index: 4, Type: raft.EntryConfiguration, Data: data}}
	must(t, log.Append(&raft.HardState{Term: 2}, entries))
	must(t, log.Close())
	takeSnapshot(t, fsys, 3) // its last entry has term 1
	log, found, err := wal.Open(fsys, dir, wal.Sizes{})
	must(t, err)
	defer log.Close()
	directory, err := Join(log, found, fsys, dir)
	must(t, err)
	if got := directory.Members().Voters(); got != 3 {
		t.Errorf("the directory has a configuration with %d voters, want the 3 voters of the snapshot", got)
	}
	if got := directory.LogEnd().Last; got != 3 {
		t.Errorf("the log ends at entry %d, want entry 3, the last one in the snapshot", got)
	}
}

// A node has received its first snapshot, and has crashed before its log had the id of the cluster.
func TestANodeWithoutAClusterStartsWithoutASnapshot(t *testing.T) {
	fsys := faultfs.NewMem()
	id := founder
	id.Cluster = 0
	log, err := wal.Create(fsys, dir, id, wal.Sizes{})
	must(t, err)
	must(t, log.Close())
	takeSnapshot(t, fsys, 3)
	log, found, err := wal.Open(fsys, dir, wal.Sizes{})
	must(t, err)
	defer log.Close()
	directory, err := Join(log, found, fsys, dir)
	must(t, err)
	if got := directory.PersistentState().Snapshot.Index; got != 0 {
		t.Errorf("the node starts with the state at entry %d of a cluster that it has not joined, want no state", got)
	}
}

// The same node is then opened as the founder of a cluster of its own.
func TestAFounderStartsWithoutTheSnapshotOfAClusterThatItHasNotJoined(t *testing.T) {
	path := t.TempDir()
	joiner, err := Open(path, Founding{ID: 4})
	must(t, err)
	foreign := raft.Snapshot{Index: 3, Term: 1, Configuration: old, ConfigurationIndex: 1}
	must(t, joiner.Take(foreign, kv.New().Freeze()))
	must(t, joiner.Close())

	directory, err := Open(path, Founding{ID: 4, Cluster: 7, Members: []raft.Member{{ID: 4, Address: "a4"}}})
	must(t, err)
	defer directory.Close()
	if got := directory.PersistentState().Snapshot.Index; got != 0 {
		t.Errorf("the founder starts with the state at entry %d of another cluster, want no state", got)
	}
}
