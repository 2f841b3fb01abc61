package raft_test

import (
	"bytes"
	"testing"

	"raftlab/raft"
	"raftlab/raft/rafttest"
)

// Figure 2: "nextIndex[]: initialized to leader last log index + 1", "matchIndex[]: initialized to 0".
func TestNewLeaderDoesNotAssumeWhichEntriesFollowersHave(t *testing.T) {
	cl := newCluster(0)
	for id := raft.ID(1); id <= 3; id++ {
		log := initialLog(3)
		for i := raft.Index(2); i <= 5; i++ {
			log = append(log, raft.Entry{Index: i, Term: 2})
		}
		cl.add(id, raft.HardState{Term: 2}, log)
	}
	cl.passTimeout(1)
	for cl.members[1].raft.Role() != raft.Leader {
		cl.deliver(0, false)
	}
	for _, id := range []raft.ID{2, 3} {
		if p, _ := cl.members[1].raft.Progress(id); p.Match != 0 || p.Next != 6 {
			t.Errorf("for %v, the new leader has match index %d (want 0) and next index %d (want 6)", id, p.Match, p.Next)
		}
	}
}

// §5.3: "If followers crash or run slowly, or if network packets are lost, the leader retries AppendEntries RPCs
// indefinitely (even after it has responded to the client) until all followers eventually store all log entries."
func TestLeaderRetriesUntilEveryFollowerHasTheEntry(t *testing.T) {
	cl := clusterLedByN1(3)
	cl.Cut(1, 3)
	if err := cl.step(1, raft.Propose{Commands: [][]byte{[]byte("x")}}); err != nil {
		t.Fatal(err)
	}
	for range 500 { // 500 ticks exceed every timeout; meanwhile, n1 and n2 commit the entry
		_ = cl.step(1, raft.Tick{})
		cl.settle()
	}
	if r := cl.members[1].raft; r.Committed() != 3 || cl.members[3].raft.LastIndex() != 2 {
		t.Fatalf("the commit index of the leader is %d (want 3) and the last entry of n3 is %d (want 2)", r.Committed(), cl.members[3].raft.LastIndex())
	}
	cl.Heal()
	_ = cl.step(1, raft.Tick{})
	cl.settle()
	if r := cl.members[3].raft; r.LastIndex() != 3 || r.Committed() != 3 {
		t.Errorf("after the network was healed, n3 has entries up to %d and commit index %d; want 3 for both", r.LastIndex(), r.Committed())
	}
}

// §5.3: "The leader keeps track of the highest index it knows to be committed, and it includes that index in future
// AppendEntries RPCs (including heartbeats) so that the other servers eventually find out."
func TestHeartbeatRepeatsTheCommitIndex(t *testing.T) {
	cl := clusterLedByN1(3)
	if err := cl.step(1, raft.Propose{Commands: [][]byte{[]byte("x")}}); err != nil {
		t.Fatal(err)
	}
	cl.deliverAll(raft.MsgAppend)
	cl.deliverAll(raft.MsgAppendReply)
	cl.Messages = nil // drop the messages that contain the new commit index
	if a, b := cl.members[1].raft.Committed(), cl.members[2].raft.Committed(); a != 3 || b != 2 {
		t.Fatalf("the commit index of n1 is %d (want 3) and that of n2 is %d (want 2)", a, b)
	}
	_ = cl.step(1, raft.Tick{})
	cl.settle()
	if got := cl.members[2].raft.Committed(); got != 3 {
		t.Errorf("after a heartbeat, the commit index of n2 is %d, want 3", got)
	}
}

// §5.4.2: "Raft never commits log entries from previous terms by counting replicas. Only log entries from the leader's
// current term are committed by counting replicas; once an entry from the current term has been committed in this way,
// then all prior entries are committed indirectly."
func TestLeaderDoesNotCommitEntriesOfOldTermsByCountingReplicas(t *testing.T) {
	cl := newCluster(0)
	for id := raft.ID(1); id <= 5; id++ {
		cl.add(id, raft.HardState{Term: 3}, append(initialLog(5), raft.Entry{Index: 2, Term: 2}))
	}
	cl.passTimeout(1)
	for cl.members[1].raft.Role() != raft.Leader {
		cl.deliver(0, false)
	}
	r := cl.members[1].raft
	same := func(id raft.ID, index raft.Index) {
		m := from(id, 4, raft.MsgAppendReply)
		m.Index = index
		if err := r.Step(m); err != nil {
			t.Fatal(err)
		}
	}
	for _, id := range []raft.ID{2, 3, 4, 5} {
		same(id, 2)
	}
	if r.Committed() != 0 {
		t.Fatalf("the leader of term 4 committed entries up to %d, but no majority has an entry of term 4", r.Committed())
	}
	same(2, 3)
	if r.Committed() != 0 {
		t.Fatalf("the leader committed entries up to %d, but only two of five nodes have entry 3", r.Committed())
	}
	same(3, 3)
	if r.Committed() != 3 {
		t.Errorf("the commit index is %d, want 3, because entry 3 of term 4 is on three of five nodes", r.Committed())
	}
}

// §5.5: "Raft RPCs are idempotent, so this causes no harm. For example, if a follower receives an AppendEntries request
// that includes log entries already present in its log, it ignores those entries."
func TestRepeatedRequestsDoNotChangeTheReceiver(t *testing.T) {
	for seed := range uint64(20) {
		cl := newCluster(3)
		cl.passTimeout(raft.ID(seed%3 + 1))
		seen := map[raft.MessageType]int{}
		for n := 0; n < 60 && len(cl.Messages) > 0; n++ {
			m := cl.Messages[0]
			cl.deliver(0, false)
			switch m.Type {
			case raft.MsgVote, raft.MsgPreVote, raft.MsgAppend:
				seen[m.Type]++
				r := cl.members[m.To].raft
				before, last, vote := rafttest.Hash(r, nil), r.LastIndex(), r.Vote()
				_ = cl.step(m.To, m)
				cl.Messages = cl.Messages[:len(cl.Messages)-1] // drop the reply to the repeated message
				if rafttest.Hash(r, nil) != before || r.LastIndex() != last || r.Vote() != vote {
					t.Fatalf("seed %d: the second delivery of the message %v changed the state of the receiver", seed, m)
				}
			}
			for id := raft.ID(1); id <= 3; id++ {
				if r := cl.members[id].raft; r.Role() == raft.Leader && r.LastIndex() < 6 {
					_ = cl.step(id, raft.Propose{Commands: [][]byte{[]byte("x")}})
				}
			}
		}
		if seen[raft.MsgVote] == 0 || seen[raft.MsgAppend] < 4 {
			t.Fatalf("seed %d: the test repeated too few messages: %v; want at least one vote request and four appends", seed, seen)
		}
	}
}

// Figure 3, Leader Append-Only: "a leader never overwrites or deletes entries in its log; it only appends new entries."
func TestRejectedAppendsDoNotChangeTheLogOfTheLeader(t *testing.T) {
	cl := clusterLedByN1(3)
	r := cl.members[1].raft
	before := r.Entries()
	for index := range raft.Index(5) {
		for hint := range raft.Index(5) {
			m := from(2, 2, raft.MsgAppendReply)
			m.Reject, m.Index, m.Hint, m.HintTerm = true, index, hint, raft.Term(hint)
			_ = r.Step(m)
			p, _ := r.Progress(2)
			if p.Match != 2 {
				t.Fatalf("after n2 rejected an append that follows entry %d, the leader has match index %d for n2; want 2", index, p.Match)
			}
		}
	}
	after := r.Entries()
	if len(after) != len(before) {
		t.Fatalf("after rejected appends, the leader has %d entries, want %d", len(after), len(before))
	}
	for i := range before {
		if after[i].Term != before[i].Term || !bytes.Equal(after[i].Data, before[i].Data) {
			t.Errorf("rejected appends changed entry %d of the leader", i+1)
		}
	}
}

// Thesis §3.10, step 2: "The prior leader fully updates the target server's log to match its own" before step 3, the
// TimeoutNow. A target that lacks an entry could not win the election.
func TestTransferTargetHasAllEntriesBeforeItCampaigns(t *testing.T) {
	cl := clusterLedByN1(3)
	cl.Cut(1, 3)
	for range 3 {
		if err := cl.step(1, raft.Propose{Commands: [][]byte{[]byte("x")}}); err != nil {
			t.Fatal(err)
		}
	}
	cl.settle()
	cl.Heal()
	if err := cl.step(1, raft.Transfer{To: 3}); err != nil {
		t.Fatal(err)
	}
	told := false
	for n := 0; n < 100 && !told; n++ {
		if len(cl.Messages) == 0 {
			_ = cl.step(1, raft.Tick{})
		}
		for _, m := range cl.Messages {
			told = told || m.Type == raft.MsgTimeoutNow
		}
		if told {
			break
		}
		cl.deliver(0, false)
	}
	if got := cl.members[3].raft.LastIndex(); !told || got != cl.members[1].raft.LastIndex() {
		t.Fatalf("MsgTimeoutNow was sent: %v (want true); last entry of the target: %d, last entry of the leader: %d (want equal numbers)", told, got, cl.members[1].raft.LastIndex())
	}
	cl.settle()
	cl.wantRole(t, 3, raft.Leader, 3)
}

// Thesis §3.10: only the leader may send TimeoutNow, and only to a voter.
func TestOnlyTheLeaderCanMakeAFollowerStartAnElection(t *testing.T) {
	cl := clusterLedByN1(3)
	m := from(3, 2, raft.MsgTimeoutNow)
	m.To = 2
	_ = cl.step(2, m)
	cl.wantRole(t, 2, raft.Follower, 2)
	m.From = 1
	_ = cl.step(2, m)
	cl.wantRole(t, 2, raft.Candidate, 3)
}

// Figure 2, leaders: "If last log index >= nextIndex for a follower: send AppendEntries RPC with log entries starting
// at nextIndex." The leader in this package does not wait for the replies to earlier appends. If no message is lost,
// the leader sends each entry once and in order.
func TestLeaderSendsEachEntryOnceAndInOrder(t *testing.T) {
	cl := clusterLedByN1(3)
	next := raft.Index(3)
	for range 20 {
		if err := cl.step(1, raft.Propose{Commands: [][]byte{[]byte("x")}}); err != nil {
			t.Fatal(err)
		}
	}
	for _, m := range cl.Messages {
		if m.To != 2 || len(m.Entries) == 0 {
			continue
		}
		if m.Index != next-1 || m.Entries[0].Index != next {
			t.Fatalf("the leader sent %v, want an append that begins with entry %d", m, next)
		}
		next += raft.Index(len(m.Entries))
	}
	if next != 23 {
		t.Errorf("before any acknowledgement, the leader sent entries up to %d, want 22", next-1)
	}
}
