package driver

import (
	"testing"

	"raftlab/raft"
)

// restart starts a node again from its disk, and drops all messages that are in flight.
func (cl *cluster) restart(id raft.ID) {
	cl.t.Helper()
	r := cl.drivers[id].raft
	cl.add(id, 7, raft.HardState{Term: r.Term(), Vote: r.Vote()}, r.Entries())
	cl.Messages = nil
}

// untilCaughtUp calls Tick on one node until all nodes report that they have caught up. The test fails if a node reports this
// before it has applied all entries up to the given commit index.
func (cl *cluster) untilCaughtUp(ticking raft.ID, committed raft.Index) {
	cl.t.Helper()
	all := func() bool {
		n := 0
		for _, id := range cl.ids() {
			s := cl.drivers[id].Status()
			if s.CaughtUp && s.Applied < committed {
				cl.t.Fatalf("n%d reports that it has caught up, but it has applied only entries up to %d; want at least the committed entry %d", id, s.Applied, committed)
			}
			if s.CaughtUp {
				n++
			}
		}
		return n == len(cl.drivers)
	}
	for range 2000 {
		switch {
		case all():
			return
		case len(cl.Messages) > 0:
			m := cl.Messages[0]
			cl.Messages = cl.Messages[1:]
			cl.drivers[m.To].Deliver([]raft.Message{m})
		default:
			cl.drivers[ticking].Tick()
		}
		all()
		for _, id := range cl.ids() {
			cl.release(id)
		}
	}
	cl.t.Fatal("the nodes did not catch up")
}

// The commit index is not durable, so a restarted node learns it only from a leader.
func TestARestartedNodeHasCaughtUpOnlyAfterALeaderConfirmsIt(t *testing.T) {
	cl := newCluster(t, 3)
	cl.elect(1)
	for _, command := range []string{"x", "y", "z"} {
		cl.propose(1, command)
		cl.settle()
	}
	cl.drivers[1].Tick() // tells the other nodes the commit index
	cl.settle()
	committed := cl.drivers[1].raft.Committed()
	cl.untilCaughtUp(1, committed)

	cl.restart(3)
	if s := cl.drivers[3].Status(); s.CaughtUp || s.Applied != s.Commit || s.Applied >= committed {
		t.Fatalf("n3 has received no message since its restart: CaughtUp is %v, Applied is %d, Commit is %d; want false and Applied = Commit < %d",
			s.CaughtUp, s.Applied, s.Commit, committed)
	}
	cl.untilCaughtUp(1, committed)

	// After a restart of all nodes, the new leader's first appends have the commit index 0, although entries are committed.
	for _, id := range cl.ids() {
		cl.restart(id)
	}
	cl.untilCaughtUp(2, committed)
}

// A follower refuses the connections of a removed node. A removed leader needs them until its last entries are committed.
func TestARemovedLeaderCountsAsAMemberUntilItStepsDown(t *testing.T) {
	s := Status{Leader: 1, Commit: 5, ConfigurationIndex: 5, Configuration: raft.Configuration{Removed: []raft.ID{1, 2}}}
	if s.HasRemoved(1) || !s.HasRemoved(2) {
		t.Errorf("HasRemoved is %v for the leader and %v for another removed node, want false and true", s.HasRemoved(1), s.HasRemoved(2))
	}
	s.Leader = 0
	if !s.HasRemoved(1) {
		t.Error("HasRemoved is false for a removed leader that has stepped down")
	}
}

// A node of another cluster can have the same id as the leader.
func TestAMessageOfAnotherClusterDoesNotChangeTheKnownCommitIndex(t *testing.T) {
	cl := newCluster(t, 3)
	cl.elect(1)
	cl.settle()
	cl.propose(1, "x")
	stray := cl.Messages[0]
	if stray.Type != raft.MsgAppend {
		t.Fatalf("the leader has sent %v, want its new entry", stray)
	}
	follower := cl.drivers[stray.To]
	before := follower.Status().LeaderCommit
	stray.Cluster, stray.Commit = stray.Cluster+1, 1000
	follower.Deliver([]raft.Message{stray})
	if now := follower.Status().LeaderCommit; now != before {
		t.Errorf("the follower takes %d for the commit index of its leader, want %d", now, before)
	}
}
