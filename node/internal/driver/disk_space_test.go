package driver

import (
	"testing"

	"raftlab/raft"
	"raftlab/raft/rafttest"
)

func TestTheSizeOfTheNextSnapshotIsPositiveWhileAReceivedSnapshotIsNotDurable(t *testing.T) {
	cl := newCluster(t, 3)
	d := cl.drivers[3]
	configuration := rafttest.InitialState(3).Entries[0]
	if !d.DeliverSnapshot(raft.Message{Type: raft.MsgSnapshot, Cluster: rafttest.Cluster, From: 1, To: 3, Term: 2, Index: 10_000_000, LogTerm: 2,
		Entries: []raft.Entry{{Type: raft.EntryConfiguration, Index: 1, Data: configuration.Data}}}) {
		t.Fatal("Raft refused the snapshot")
	}
	if size := d.NextSnapshotBytes(); size <= 0 {
		t.Errorf("the next snapshot has an estimated size of %d bytes, want a positive size", size)
	}
}

// A new leader does not know yet whether the disks of the other nodes are full. If it transferred leadership at once, leadership
// would move between nodes with full disks for ever, and clients could not delete data.
func TestANewLeaderKeepsLeadershipIfAllDisksAreFull(t *testing.T) {
	cl := newCluster(t, 3)
	d := cl.drivers[1]
	for range 1000 {
		for id, other := range cl.drivers {
			cl.release(id)
			other.SetDiskFull(true, true)
		}
		if to := d.raft.TransferTo(); to != 0 {
			t.Fatalf("n1 transfers leadership to %v, although all disks are full", to)
		}
		p2, _ := d.raft.Progress(2)
		if p3, leads := d.raft.Progress(3); leads && p2.DiskFull && p3.DiskFull {
			return
		}
		if len(cl.Messages) == 0 {
			d.Tick()
		} else if m, arrives := cl.Take(0); arrives {
			cl.drivers[m.To].Deliver([]raft.Message{m})
		}
	}
	t.Fatal("n1 was not elected, or did not learn that the other disks are full")
}
