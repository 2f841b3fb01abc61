package node

import (
	"bytes"
	"testing"
	"testing/synctest"
	"time"

	"raftlab/internal/node/faultfs"
	"raftlab/node/internal/wal"
	"raftlab/raft"
)

// storageWithFiles is a testStorage with a real log.
type storageWithFiles struct {
	*wal.Log
	SnapshotStore
	state raft.PersistentState
}

func (s storageWithFiles) PersistentState() raft.PersistentState { return s.state }

const electionTimeout = 500 * time.Millisecond

// startOnDisk starts a lone leader whose log begins a new file after each large command. The disk calls `before` at each operation.
func startOnDisk(t *testing.T, before func(faultfs.Op)) (n *Node, files func() int) {
	disk := faultfs.Hook{FS: faultfs.NewMem(), Before: func(op faultfs.Op, _ string) error {
		before(op)
		return nil
	}}
	log, err := wal.Create(disk, "data", wal.Identity{ID: 1, Address: "n1:8000"}, wal.Sizes{Segment: 4 << 10, Chunk: 4 << 10})
	if err != nil {
		t.Fatal(err)
	}

	n = start(t, func(c *Config, s *testStorage) {
		if err := log.Append(nil, s.state.Entries); err != nil {
			t.Fatal(err)
		}
		c.TickEvery, c.Raft.ElectionTicks, c.Raft.TailEntries = electionTimeout/10, 10, 1
		c.Storage = storageWithFiles{log, s.Store, s.state}
	})
	t.Cleanup(n.Stop)
	await(t, "the node leads", leads(n))
	return n, func() int {
		names, _ := disk.List("data")
		return len(names)
	}
}

func proposeLarge(t *testing.T, n *Node) {
	t.Helper()
	if _, err := n.Propose(within(t), bytes.Repeat([]byte("x"), 4<<10)); err != nil {
		t.Fatal(err)
	}
}

func slowSyncs(delay time.Duration) func(faultfs.Op) {
	return func(op faultfs.Op) {
		if op == faultfs.OpSync || op == faultfs.OpSyncDir {
			time.Sleep(delay)
		}
	}
}

func TestAWriteIsAcknowledgedBeforeTheLogBeginsANewFile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const delay = 100 * time.Millisecond
		n, files := startOnDisk(t, slowSyncs(delay))
		time.Sleep(time.Minute)

		before, began := files(), time.Now()
		proposeLarge(t, n)
		if took := time.Since(began); took != delay {
			t.Errorf("the write took %v, want one fsync of %v", took, delay)
		}
		await(t, "the log has a new file", func() bool { return files() > before })
	})
}

func TestALeaderStaysWhileEachFsyncOfItsHousekeepingIsWithinTheElectionTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, _ := startOnDisk(t, slowSyncs(electionTimeout*8/10))
		term := n.Status().Term
		for range 3 {
			for range 10 {
				proposeLarge(t, n)
			}
			if _, err := n.TakeSnapshot(within(t)); err != nil {
				t.Fatal(err)
			}
		}
		if got := n.Status().Term; got != term {
			t.Errorf("the term has risen from %d to %d", term, got)
		}
	})
}

func TestWritesGoOnWhileOldLogFilesAreRemoved(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		removals := make(chan struct{})
		n, files := startOnDisk(t, func(op faultfs.Op) {
			if op == faultfs.OpRemove {
				<-removals
			}
		})
		for range 64 {
			proposeLarge(t, n)
		}
		if _, err := n.TakeSnapshot(within(t)); err != nil {
			t.Fatal(err)
		}

		synctest.Wait()
		proposeLarge(t, n)
		close(removals)
		await(t, "the old files are gone", func() bool { return files() < 10 })
	})
}
