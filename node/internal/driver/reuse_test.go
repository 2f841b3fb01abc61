package driver

import (
	"errors"
	"slices"
	"testing"

	"raftlab/raft"
)

// deliverAmong delivers the messages between the given nodes. If keep is not nil, deliverAmong delivers only messages for which
// keep returns true. All other messages are lost.
func (cl *cluster) deliverAmong(keep func(raft.Message) bool, set ...raft.ID) {
	cl.t.Helper()
	for range 1000 {
		moved := false
		for _, id := range set {
			if len(cl.disks[id].saves) > 0 {
				cl.release(id)
				moved = true
			}
		}
		for len(cl.Messages) > 0 {
			m := cl.Messages[0]
			cl.Messages = cl.Messages[1:]
			if slices.Contains(set, m.From) && slices.Contains(set, m.To) && (keep == nil || keep(m)) {
				cl.drivers[m.To].Deliver([]raft.Message{m})
				moved = true
			}
		}
		if !moved {
			return
		}
	}
	cl.t.Fatal("the nodes still send messages after 1,000 steps")
}

func aboutVotes(m raft.Message) bool {
	return m.Type == raft.MsgPreVote || m.Type == raft.MsgPreVoteReply || m.Type == raft.MsgVote || m.Type == raft.MsgVoteReply
}

// electAmong ticks the nodes in set until the node with the given ID leads. electAmong passes keep to deliverAmong.
func (cl *cluster) electAmong(id raft.ID, keep func(raft.Message) bool, set ...raft.ID) {
	cl.t.Helper()
	for range 400 {
		for _, other := range set {
			if cl.drivers[other].raft.Role() != raft.Leader || other == id {
				cl.drivers[other].Tick()
			}
		}
		cl.deliverAmong(keep, set...)
		if cl.drivers[id].raft.Role() == raft.Leader {
			return
		}
	}
	cl.t.Fatalf("%v did not become leader while only the nodes %v exchanged messages", id, set)
}

// n1 appends the command "first", loses it to another leader, and later appends "second" at the same index. The command "first"
// can still be committed, because n2 has it and becomes leader.
func TestAReusedIndexDoesNotProveThatTheOldProposalFailed(t *testing.T) {
	cl := newCluster(t, 5)
	cl.elect(1)
	// Three commands of n1 reach only n2. Below, three other entries replace these commands in the log of n1: a no-op entry of
	// n5, a no-op entry of n1, and "second".
	cl.propose(1, "before 2")
	cl.propose(1, "before 1")
	first := cl.propose(1, "first")
	cl.deliverAmong(nil, 1, 2)
	// n5 is elected and lacks the three commands of n1. The no-op entry of n5 reaches only n1. Then node n5 fails.
	cl.electAmong(5, aboutVotes, 3, 4, 5)
	cl.Messages = nil
	cl.drivers[5].Tick()
	cl.deliverAmong(func(m raft.Message) bool { return m.Type == raft.MsgAppend || m.Type == raft.MsgAppendReply }, 5, 1)
	cl.drivers[5].Tick()
	cl.deliverAmong(func(m raft.Message) bool { return m.Type == raft.MsgAppend || m.Type == raft.MsgAppendReply }, 5, 1)
	// n1 is elected again and appends entries at the next indexes.
	cl.electAmong(1, aboutVotes, 1, 3, 4)
	cl.Messages = nil
	second := cl.propose(1, "second")
	cl.Messages = nil
	if first.answered && !errors.Is(first.err, ErrUnknown) {
		t.Fatalf("the proposal of \"first\" returned %+v, want no answer or ErrUnknown, because n2 still has the entry", first)
	}
	if index := cl.drivers[1].raft.LastIndex(); len(cl.drivers[1].proposed[index]) != 2 {
		t.Fatalf("%[2]d proposals wait for the entry at index %[1]d, want 2: \"first\" and \"second\"",
			index, len(cl.drivers[1].proposed[index]))
	}
	// n1 fails before it has sent the second command. n2 is elected and commits the first command.
	cl.electAmong(2, nil, 2, 3, 4)
	cl.propose(2, "third")
	cl.deliverAmong(nil, 2, 3, 4)
	if !slices.Contains(values(cl, 2), "first") {
		t.Fatalf("n2 applied only %v, want also \"first\"", values(cl, 2))
	}
	// n1 returns and learns which entries were committed.
	for range 60 {
		cl.drivers[2].Tick()
		cl.drivers[1].Tick()
		cl.deliverAmong(nil, 1, 2, 3, 4)
	}
	if first.answered && errors.Is(first.err, ErrNotLeader) {
		t.Errorf("the proposal of \"first\" returned %v, which promises that the command is never committed; but n2 committed it", first.err)
	}
	if !second.answered || second.err == nil {
		t.Errorf("the proposal of \"second\" returned %+v, want an error, because the command is lost", second)
	}
}

// If a caller stops waiting for an entry, the Applier must free the caller's waiter, even if the entry is never applied.
func TestAbandonedWaitersAreRemoved(t *testing.T) {
	cl := newCluster(t, 1)
	cl.elect(1)
	for range 10 * pruneMin {
		gone := false
		cl.drivers[1].WaitApplied(1<<60, func() bool { return gone }, func(raft.Index, error) {})
		gone = true
	}
	if n := len(cl.appliers[1].waiters); n > pruneMin {
		t.Errorf("%d abandoned waiters are still in memory, want at most %d", n, pruneMin)
	}
	for range 2 * pruneMin {
		cl.drivers[1].WaitApplied(1<<60, nil, func(raft.Index, error) {})
	}
	if n := len(cl.appliers[1].waiters); n < 2*pruneMin {
		t.Errorf("the Applier kept only %d of %d waiters, but no caller has given up", n, 2*pruneMin)
	}
}
