package driver

import (
	"testing"

	"raftlab/raft"
)

// A leader receives a new proposal together with a reply that commits an older entry. It sends each follower one message, with
// the new entry and the new commit index.
func TestCommitIndexIsSentWithTheNextEntries(t *testing.T) {
	cl := newCluster(t, 3)
	cl.elect(1)
	first := cl.propose(1, "first")
	cl.release(1)
	for _, m := range cl.Messages {
		cl.drivers[m.To].Deliver([]raft.Message{m})
	}
	cl.Messages = nil
	cl.release(2)
	in := Inbox{Messages: cl.Messages, Proposals: []Proposal{{Command: []byte("second"), Answer: func(Applied, error) {}}}}
	cl.Messages = nil
	in.GiveTo(cl.drivers[1])
	if !first.answered || first.err != nil {
		t.Fatalf("the first proposer got %+v, want a result", first)
	}
	for _, to := range []raft.ID{2, 3} {
		var appends []raft.Message
		for _, m := range cl.Messages {
			if m.To == to {
				appends = append(appends, m)
			}
		}
		if len(appends) != 1 || len(appends[0].Entries) != 1 || appends[0].Commit != first.applied.Index {
			t.Errorf("n%d receives %v, want one append with one entry and commit index %d", to, appends, first.applied.Index)
		}
	}
	cl.settle()
	cl.drivers[1].Tick()
	cl.settle()
	if got := cl.drivers[3].raft.Committed(); got != first.applied.Index+1 {
		t.Errorf("the commit index of n3 is %d, want %d", got, first.applied.Index+1)
	}
}

// The leader sends no extra message for each commit, because under load the next append soon carries the new commit index.
func TestCommitIndexIsSentAtTheNextTickIfThereIsNoNextEntry(t *testing.T) {
	cl := newCluster(t, 3)
	cl.elect(1)
	cl.drivers[1].Tick()
	cl.settle()
	before := cl.drivers[3].raft.Committed()
	proposed := cl.propose(1, "last")
	cl.settle()
	if got := cl.drivers[3].raft.Committed(); !proposed.answered || got != before {
		t.Errorf("before the tick, the proposal is answered: %t (want true), and the commit index of n3 is %d (want %d)", proposed.answered, got, before)
	}
	cl.drivers[1].Tick()
	cl.settle()
	if got := cl.drivers[3].raft.Committed(); got != proposed.applied.Index {
		t.Errorf("after the tick, the commit index of n3 is %d, want %d", got, proposed.applied.Index)
	}
}

// A message that carries only a new commit index can wait until the next tick. But a read waits until followers reply to a
// heartbeat. If the leader sends this message instead of that heartbeat, it must send the message at once.
func TestCommitDoesNotDelayTheHeartbeatOfARead(t *testing.T) {
	cl := newCluster(t, 5)
	cl.elect(1)
	cl.drivers[1].Tick()
	cl.settle()
	cl.propose(1, "x")
	cl.release(1)
	appends := cl.Messages
	cl.Messages = nil
	(&Inbox{Reads: []func(raft.Index, error){func(raft.Index, error) {}}}).GiveTo(cl.drivers[3])
	for _, m := range appends {
		cl.drivers[m.To].Deliver([]raft.Message{m})
	}
	cl.release(2)
	cl.release(4)
	in := cl.Messages // first the read request of n3, then the replies of n2 and n4, which commit the entry
	cl.Messages = nil
	cl.drivers[1].Deliver(in)
	if len(in) != 3 || len(cl.Messages) != 4 {
		t.Errorf("n1 received %v and sent %v; want three received messages, and a heartbeat to each follower", in, cl.Messages)
	}
}
