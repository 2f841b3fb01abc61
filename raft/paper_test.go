package raft_test

import (
	"testing"

	"raftlab/raft"
	"raftlab/raft/rafttest"
)

// Each test in this file quotes a rule of the paper that the scripts in testdata do not fully cover.

// clusterLedByN1 returns a new cluster with n1 as the leader of term 2.
func clusterLedByN1(voters int) *cluster {
	cl := newCluster(voters)
	cl.passTimeout(1)
	cl.settle()
	return cl
}

// deliverAll delivers the messages of one type that are in flight now. Their replies stay in flight.
func (cl *cluster) deliverAll(kind raft.MessageType) {
	for n := len(cl.Messages); n > 0; n-- {
		for i, m := range cl.Messages {
			if m.Type == kind {
				cl.deliver(i, false)
				break
			}
		}
	}
}

// askingForVotes returns a new cluster in which n1 is a candidate in term 2, and the vote requests of n1 are lost.
func askingForVotes(voters int) *cluster {
	cl := newCluster(voters)
	cl.passTimeout(1)
	cl.deliverAll(raft.MsgPreVote)
	cl.deliverAll(raft.MsgPreVoteReply)
	cl.Messages = nil
	return cl
}

func from(sender raft.ID, term raft.Term, kind raft.MessageType) raft.Message {
	return raft.Message{Type: kind, Cluster: testCluster, From: sender, To: 1, Term: term}
}

func (cl *cluster) wantRole(t *testing.T, id raft.ID, role raft.Role, term raft.Term) {
	t.Helper()
	if r := cl.members[id].raft; r.Role() != role || r.Term() != term {
		t.Errorf("%v is %v in term %d, want %v in term %d", id, r.Role(), r.Term(), role, term)
	}
}

// §5.1: "If a server receives a request with a stale term number, it rejects the request." Figures 2 and 13 repeat this
// rule for AppendEntries, RequestVote and InstallSnapshot. The rejection of a stale request contains the newer term. A
// node ignores replies of an older term.
func TestRequestOfAnOldTermIsRejectedWithTheCurrentTerm(t *testing.T) {
	answers := map[raft.MessageType]raft.MessageType{
		raft.MsgAppend: raft.MsgAppendReply, raft.MsgSnapshot: raft.MsgAppendReply,
		raft.MsgVote: raft.MsgVoteReply, raft.MsgPreVote: raft.MsgPreVoteReply,
		raft.MsgAppendReply: 0, raft.MsgVoteReply: 0, raft.MsgPreVoteReply: 0, raft.MsgTimeoutNow: 0, raft.MsgReadIndex: 0, raft.MsgReadIndexReply: 0,
	}
	for kind, answer := range answers {
		cl := newCluster(0)
		cl.add(1, raft.HardState{Term: 5, Vote: 3}, initialLog(3))
		r := cl.members[1].raft
		m := from(2, 4, kind)
		if kind == raft.MsgSnapshot {
			m.Index, m.Entries = 1, initialLog(3)
		}
		if err := r.Step(m); err != nil {
			t.Fatalf("Step returned the error %[2]v for a message of type %[1]v and an older term", kind, err)
		}
		ready := r.Ready()
		switch {
		case answer == 0 && len(ready.Messages) != 0:
			t.Errorf("a node in term 5 replied to a %v of term 4, which it must ignore: %v", kind, ready.Messages)
		case answer != 0 && (len(ready.Messages) != 1 || ready.Messages[0].Type != answer || !ready.Messages[0].Reject || ready.Messages[0].Term != 5):
			t.Errorf("a %v of term 4 was answered with %v, want a rejection in term 5", kind, ready.Messages)
		}
		if r.Term() != 5 || r.Vote() != 3 || r.Leader() != 0 || r.LastIndex() != 1 || ready.Save != nil {
			t.Errorf("a %v of term 4 changed the state of a node in term 5", kind)
		}
	}
}

// Figure 2, all servers: "If RPC request or response contains term T > currentTerm: set currentTerm = T, convert to
// follower." A node that enters a newer term has not voted in that term yet.
func TestAMessageWithANewerTermMakesANodeAFollower(t *testing.T) {
	for role, start := range map[raft.Role]func() *cluster{
		raft.Follower: func() *cluster { return newCluster(3) }, raft.Candidate: func() *cluster { return askingForVotes(3) },
		raft.Leader: func() *cluster { return clusterLedByN1(3) },
	} {
		for _, kind := range []raft.MessageType{raft.MsgAppend, raft.MsgAppendReply, raft.MsgVoteReply, raft.MsgReadIndex, raft.MsgReadIndexReply} {
			cl := start()
			cl.wantRole(t, 1, role, cl.members[1].raft.Term())
			if err := cl.step(1, from(2, 9, kind)); err != nil {
				t.Fatalf("a %v returned an error for a message of type %v with a newer term: %v", role, kind, err)
			}
			cl.wantRole(t, 1, raft.Follower, 9)
			if v := cl.members[1].raft.Vote(); v != 0 {
				t.Errorf("after a message of type %[2]v with a newer term, the former %[1]v has already voted for %[3]v in the new term; want no vote", role, kind, v)
			}
		}
	}
}

func ticksToCampaign(r *raft.Raft) int {
	for n := 1; n < 100; n++ {
		_ = r.Step(raft.Tick{})
		if r.Role() != raft.Follower {
			return n
		}
	}
	return 100
}

// §5.2: "election timeouts are chosen randomly from a fixed interval", so that "split votes are rare". A node draws a
// new election timeout for each election.
func TestElectionTimeoutIsRandomWithinAFixedInterval(t *testing.T) {
	drawn := map[int]int{}
	again := 0
	for seed := range uint64(400) {
		r, err := raft.New(raft.Config{ID: 1, Seed: seed}, raft.PersistentState{HardState: raft.HardState{Cluster: testCluster, Term: 1}, Entries: initialLog(3)})
		if err != nil {
			t.Fatal(err)
		}
		first := ticksToCampaign(r)
		drawn[first]++
		_ = r.Step(from(2, 2, raft.MsgAppend)) // a new leader sends one append and then fails
		if ticksToCampaign(r) == first {
			again++
		}
	}
	for ticks, n := range drawn {
		if ticks < 10 || ticks > 19 || n > 100 {
			t.Errorf("%d of 400 nodes have an election timeout of %d ticks; want timeouts of 10 to 19 ticks, and about 40 nodes for each timeout", n, ticks)
		}
	}
	if len(drawn) != 10 || again > 100 {
		t.Errorf("400 nodes drew %d different timeouts, want 10; %d nodes drew the same timeout twice, want about 40", len(drawn), again)
	}
}

// Figure 2, followers: "If election timeout elapses without receiving AppendEntries RPC from current leader or granting
// vote to candidate: convert to candidate." Granting a vote restarts the election timeout, and refusing a vote does
// not.
func TestOnlyAGrantedVoteRestartsTheElectionTimeout(t *testing.T) {
	cl := newCluster(0)
	cl.add(1, raft.HardState{Term: 3}, initialLog(3))
	r := cl.members[1].raft
	for range 9 {
		_ = r.Step(raft.Tick{})
	}
	alone := ticksToCampaign(r.Clone())

	refusing := r.Clone()
	stale := from(2, 3, raft.MsgVote) // the candidate's log is empty
	_ = refusing.Step(stale)
	if got := ticksToCampaign(refusing); got != alone || refusing.Vote() == 2 {
		t.Errorf("after refusing a vote, the node starts an election in %d ticks; want %d, as without the request", got, alone)
	}
	granting := r.Clone()
	good := from(2, 3, raft.MsgVote)
	good.Index, good.LogTerm = 1, 1
	_ = granting.Step(good)
	if got := ticksToCampaign(granting); granting.Vote() != 2 || got != alone+9 {
		t.Errorf("after a valid vote request, the node starts an election in %d ticks; want 9 more than the %d ticks without a request", got, alone)
	}
}

// §5.2: "If the leader's term is at least as large as the candidate's current term, then the candidate recognizes the
// leader as legitimate and returns to follower state. If [it] is smaller, then the candidate rejects the RPC and
// continues in candidate state."
func TestCandidateDoesNotFollowALeaderOfAnOlderTerm(t *testing.T) {
	cl := askingForVotes(3)
	_ = cl.step(1, from(2, 1, raft.MsgAppend))
	cl.wantRole(t, 1, raft.Candidate, 2)
	_ = cl.step(1, from(2, 2, raft.MsgAppend))
	cl.wantRole(t, 1, raft.Follower, 2)
	if got := cl.members[1].raft.Leader(); got != 2 {
		t.Errorf("the candidate follows %v, want n2", got)
	}
}

// §5.2: when votes are split, "each candidate will time out and start a new election by incrementing its term".
func TestSplitVoteLeadsToAnElectionInTheNextTerm(t *testing.T) {
	cl := newCluster(4)
	for _, id := range []raft.ID{1, 2} { // n1 and n2 campaign at the same time, and each gets one vote from another node
		cl.passTimeout(id)
	}
	cl.deliverAll(raft.MsgPreVote)
	cl.deliverAll(raft.MsgPreVoteReply)
	cl.wantRole(t, 1, raft.Candidate, 2)
	cl.wantRole(t, 2, raft.Candidate, 2)
	cl.Cut(1, 4)
	cl.Cut(2, 3)
	cl.settle()
	cl.wantRole(t, 1, raft.Candidate, 2)
	cl.wantRole(t, 2, raft.Candidate, 2)
	cl.Heal()
	cl.passTimeout(1)
	cl.settle()
	cl.wantRole(t, 1, raft.Leader, 3)
}

// §5.2: "a candidate wins an election if it receives votes from a majority of the servers in the full cluster for the
// same term." A vote from an earlier election that arrives late does not count.
func TestVoteOfAnEarlierTermDoesNotCount(t *testing.T) {
	cl := askingForVotes(3)
	cl.passTimeout(1) // no node replied to n1, so n1 starts another election
	cl.deliverAll(raft.MsgPreVote)
	cl.deliverAll(raft.MsgPreVoteReply)
	cl.wantRole(t, 1, raft.Candidate, 3)
	_ = cl.step(1, from(2, 2, raft.MsgVoteReply))
	cl.wantRole(t, 1, raft.Candidate, 3)
	_ = cl.step(1, from(2, 3, raft.MsgVoteReply))
	cl.wantRole(t, 1, raft.Leader, 3)
}

// Figure 2: persistent state is "updated on stable storage before responding to RPCs". A node that learns a newer term
// makes the term durable before it replies. Otherwise, the node could reply in term 9, restart in term 1, and then vote
// in a term before 9.
func TestNewTermIsDurableBeforeTheReply(t *testing.T) {
	fits, refused, late := from(2, 9, raft.MsgAppend), from(2, 9, raft.MsgAppend), from(2, 9, raft.MsgVote)
	fits.Index, fits.LogTerm = 1, 1
	refused.Index, refused.LogTerm = 7, 8
	for kind, m := range map[string]raft.Message{"append": fits, "append that is refused": refused, "vote that is refused": late} {
		cl := newCluster(3)
		cl.members[1].hold = true
		if err := cl.step(1, m); err != nil {
			t.Fatal(err)
		}
		if len(cl.Messages) != 0 {
			t.Errorf("%v: the node sent %v before term 9 was durable", kind, cl.Messages[0])
		}
		cl.release(1, 1)
		if len(cl.Messages) != 1 || cl.Messages[0].Term != 9 || cl.members[1].stored.HardState.Term != 9 {
			t.Errorf("%v: the replies are %v, and the durable term is %d; want one reply, and term 9", kind, cl.Messages, cl.members[1].stored.HardState.Term)
		}
		cl.crash(1)
		cl.start(1)
		cl.wantRole(t, 1, raft.Follower, 9)
	}
}

// Thesis §9.6: a node that answers a pre-vote request keeps its term, its vote and its election timer.
func TestPreVoteDoesNotChangeTheStateOfTheVoter(t *testing.T) {
	cl := newCluster(3)
	r := cl.members[1].raft
	before := rafttest.Hash(r, nil)
	for term := raft.Term(2); term < 20; term++ {
		m := from(2, term, raft.MsgPreVote)
		m.Index, m.LogTerm = 1, 1
		_ = r.Step(m)
		if answer := r.Ready().Messages; len(answer) != 1 || answer[0].Reject {
			t.Fatalf("the node answered a pre-vote request for term %d with %v, want one reply that grants the pre-vote", term, answer)
		}
	}
	if rafttest.Hash(r, nil) != before {
		t.Error("answering pre-vote requests changed the state of the voter")
	}
}
