package raft_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"raftlab/raft"
)

// restoreOldCopy commits an entry on n1 and n3 but not on n2. After the commit, n1 stops, n3 restarts from an older
// copy of its disk without the entry, and n2 starts an election. If noticed is true, n3 starts as unconfirmed.
func restoreOldCopy(noticed bool) (cl *cluster, broken string) {
	defer func() {
		if p := recover(); p != nil {
			broken = fmt.Sprint(p)
		}
	}()
	cl = clusterLedByN1(3)
	cl.members[3].backup()
	cl.Cut(1, 2)
	_ = cl.step(1, raft.Propose{Commands: [][]byte{[]byte("x")}})
	cl.settle()
	cl.crash(1)
	cl.restore(3, noticed)
	cl.passTimeout(2)
	cl.settle()
	return cl, ""
}

// elect lets a node start two elections. In the first one, the node learns the raised term of an unconfirmed voter.
func (cl *cluster) elect(id raft.ID) {
	for range 2 {
		if cl.members[id].raft.Role() != raft.Leader {
			cl.passTimeout(id)
			cl.settle()
		}
	}
}

func TestUnconfirmedVoterCannotElectALeaderWithoutACommittedEntry(t *testing.T) {
	cl, broken := restoreOldCopy(true)
	if broken != "" {
		t.Fatal(broken)
	}
	if role := cl.members[2].raft.Role(); role == raft.Leader {
		t.Fatal("n2 leads without the entry that n1 and n3 had committed")
	}
	cl.Heal()
	cl.start(1)
	cl.elect(1)
	if n := cl.members[3].raft.Committed(); cl.members[1].raft.Role() != raft.Leader || n < 4 {
		t.Fatalf("after its restart, n1 is a %v, want a leader; n3 has committed entries up to %d, want at least 4", cl.members[1].raft.Role(), n)
	}
}

// n1 transfers leadership to n2. n3 votes for n2, but n2 is suspended before the vote arrives. Then n3 restarts on an older copy of its
// disk without this vote, and n1 continues. n2 resumes, and gets the old vote.
func TestVoteFromBeforeTheRestoreCannotCostACommittedEntry(t *testing.T) {
	for _, noticed := range []bool{true, false} { // without Config.Unconfirmed, the entry is lost; this shows that the test can fail
		broken := func() (broken any) {
			defer func() { broken = recover() }()
			cl := clusterLedByN1(3)
			cl.members[3].backup()
			_ = cl.step(1, raft.Transfer{To: 2})
			var vote raft.Message
			for vote.Type != raft.MsgVoteReply {
				i := slices.IndexFunc(cl.Messages, func(m raft.Message) bool { return m.To != 1 })
				if vote = cl.Messages[i]; vote.Type != raft.MsgVoteReply {
					cl.deliver(i, false)
				}
			}
			cl.Messages = nil
			cl.restore(3, noticed)
			cl.Isolate(2)
			for range 12 { // the transfer times out
				_ = cl.step(1, raft.Tick{})
				cl.settle()
			}
			_ = cl.step(3, raft.Read{Context: 9})
			cl.settle()
			if noticed {
				_ = cl.step(3, raft.Confirm{})
			}
			_ = cl.step(1, raft.Propose{Commands: [][]byte{[]byte("x")}})
			cl.settle()
			cl.Heal()
			cl.Messages = []raft.Message{vote}
			cl.settle()
			return nil
		}()
		if lost := strings.Contains(fmt.Sprint(broken), "leader completeness"); lost == noticed {
			t.Errorf("n3 is unconfirmed: %t; the cluster ends with %v", noticed, broken)
		}
	}
}

// n2 is down, so n3 cannot win an election before it has caught up.
func TestTransferToAnUnconfirmedVoterDoesNotDeposeTheLeader(t *testing.T) {
	cl := clusterLedByN1(3)
	cl.members[3].backup()
	cl.restore(3, true)
	_ = cl.step(1, raft.Tick{})
	cl.settle()       // n1 learns the raised term of n3, and steps down
	cl.passTimeout(2) // n2 forgets its leader n1, and can vote for n1 again
	cl.Messages = nil
	cl.elect(1)
	cl.crash(2)
	if err := cl.step(1, raft.Transfer{To: 3}); err != nil {
		t.Fatal(err)
	}
	cl.settle()
	if role := cl.members[1].raft.Role(); role != raft.Leader {
		t.Errorf("after the transfer, n1 is a %v, want a leader: n3 cannot win without n2", role)
	}
}

func TestExcludedLeaderServesNoRequestAndNeverLeadsAgain(t *testing.T) {
	cl := clusterLedByN1(1)
	_ = cl.step(1, raft.Exclude{})
	for range 100 {
		_ = cl.step(1, raft.Tick{})
		cl.settle()
	}
	if role := cl.members[1].raft.Role(); role != raft.Follower {
		t.Errorf("after Exclude, the only voter became a %v", role)
	}
	if err := cl.step(1, raft.Read{}); err != raft.ErrNoLeader {
		t.Errorf("an excluded node answers a read with %v, want ErrNoLeader", err)
	}
	if err := cl.step(1, raft.Propose{Commands: [][]byte{{1}}}); err != raft.ErrNotLeader {
		t.Errorf("an excluded node answers a proposal with %v, want ErrNotLeader", err)
	}
}

// Without Config.Unconfirmed on n3, the cluster loses the committed entry. This shows that the test above can fail.
func TestCommittedEntryIsLostIfARestoredVoterIsNotUnconfirmed(t *testing.T) {
	if _, broken := restoreOldCopy(false); !strings.Contains(broken, "leader completeness") {
		t.Fatalf("want a violation of leader completeness, got %q", broken)
	}
}

// The log of n2 removes the voter n3, but this removal is not committed. The vote of n1 is unconfirmed, so n2 also needs the
// vote of n3.
func TestVoterWhoseRemovalIsNotCommittedMustAgreeToo(t *testing.T) {
	cl := clusterLedByN1(3)
	cl.members[1].backup()
	_ = cl.step(1, raft.Transfer{To: 2})
	cl.settle()
	cl.Isolate(2)
	if err := cl.step(2, raft.ChangeMembership{Change: raft.Change{Type: raft.Remove, Member: raft.Member{ID: 3}}}); err != nil {
		t.Fatal(err)
	}
	cl.crash(2)
	cl.Messages = nil
	cl.passTimeout(1) // n1 forgets its leader n2, and can vote for n3
	cl.Messages = nil
	cl.passTimeout(3)
	cl.settle()
	_ = cl.step(3, raft.Propose{Commands: [][]byte{[]byte("x")}})
	cl.settle()
	if n := cl.members[3].raft.Committed(); n < 5 {
		t.Fatalf("n3 has committed entries up to %d, want at least 5", n)
	}
	cl.restore(1, true)
	cl.crash(3)
	cl.Heal()
	cl.start(2)
	for range 2 { // the first campaign only learns the high term of the copied node
		cl.passTimeout(2)
		cl.settle()
	}
	if role := cl.members[2].raft.Role(); role == raft.Leader {
		t.Fatal("n2 leads without the entry that n1 and n3 had committed")
	}
	cl.start(3)
	cl.elect(3)
	if role := cl.members[3].raft.Role(); role != raft.Leader {
		t.Fatalf("n3 is a %v, want a leader, because it has every committed entry", role)
	}
}

func TestRestartedVotersNeedNoVoteOfARemovedVoter(t *testing.T) {
	for removed, copied := range map[raft.ID]raft.ID{1: 3, 3: 1} { // n1 is the leader
		cl := clusterLedByN1(3)
		if err := cl.step(1, raft.ChangeMembership{Change: raft.Change{Type: raft.Remove, Member: raft.Member{ID: removed}}}); err != nil {
			t.Fatal(err)
		}
		cl.settle()
		_ = cl.step(1, raft.Tick{})
		cl.settle()
		cl.crash(removed)
		cl.members[copied].backup()
		cl.restore(copied, true)
		cl.crash(2)
		cl.start(2)
		cl.elect(2)
		if role := cl.members[2].raft.Role(); role != raft.Leader {
			t.Errorf("n2 is a %v, want a leader: its log shows that the removal of %v is committed, so n2 does not need the vote of the removed node", role, removed)
		}
	}
}

// removeN1 makes the leader n1 commit its own removal. The messages with the no-op that records the removal are lost.
func removeN1(t *testing.T, cl *cluster) {
	t.Helper()
	if err := cl.step(1, raft.ChangeMembership{Change: raft.Change{Type: raft.Remove, Member: raft.Member{ID: 1}}}); err != nil {
		t.Fatal(err)
	}
	for r := cl.members[1].raft; r.Committed() < r.ConfigurationIndex(); {
		cl.deliver(0, false)
	}
	cl.Messages = nil
}

func TestRemovedLeaderLeadsUntilTheRecordOfItsRemovalIsCommitted(t *testing.T) {
	cl := clusterLedByN1(3)
	removeN1(t, cl)
	_ = cl.step(1, raft.Tick{})
	if role := cl.members[1].raft.Role(); role != raft.Leader {
		t.Fatalf("n1 is a %v, want a leader, because no other member has the no-op that records its removal", role)
	}
	if err := cl.step(1, raft.Propose{Commands: [][]byte{[]byte("x")}}); err != raft.ErrTransferring {
		t.Errorf("n1 answers a proposal with %v, want ErrTransferring, because n1 will step down before it could commit the command", err)
	}
	for range 5 {
		_ = cl.step(1, raft.Tick{})
		cl.settle()
	}
	if role := cl.members[1].raft.Role(); role != raft.Follower {
		t.Fatalf("n1 is a %v, want a follower, because the no-op that records its removal is committed", role)
	}
}

// Only n1 has the no-op that records its removal, and n3 restarts on a copy of its data. n2 then needs the vote of n1, but the
// log of n1 is longer.
func TestRemovedNodeCampaignsIfAVoterNeedsItsVoteAndItsLogIsLonger(t *testing.T) {
	cl := clusterLedByN1(3)
	removeN1(t, cl)
	cl.Isolate(1)
	cl.passTimeout(1)
	if role := cl.members[1].raft.Role(); role != raft.Follower {
		t.Fatalf("n1 is a %v, want a follower, because no other member answers", role)
	}
	cl.members[3].backup()
	cl.restore(3, true)
	cl.crash(2)
	cl.start(2)
	cl.Messages = nil
	cl.Heal()
	for range 10 {
		for _, id := range []raft.ID{2, 1, 3} {
			cl.passTimeout(id)
			cl.settle()
			if id != 1 && cl.members[id].raft.Role() == raft.Leader {
				return
			}
		}
	}
	t.Fatal("neither n2 nor n3 leads: n1 had to win an election first, and to commit the no-op")
}

// In a power failure, a member can lose a snapshot that has arrived completely. The sender of the snapshot notices nothing.
func TestLeaderRepeatsALostSnapshotAfterTheMemberHasRestarted(t *testing.T) {
	cl := clusterLedByN1(3)
	cl.Isolate(3)
	for range 5 {
		_ = cl.step(1, raft.Propose{Commands: [][]byte{[]byte("x")}})
		cl.settle()
	}
	cl.snapshot(1)
	cl.Heal()
	cl.members[3].hold = true
	pass := func(ticks int) {
		for range ticks {
			_ = cl.step(1, raft.Tick{})
			cl.settle()
		}
	}
	pass(5)
	if p, _ := cl.members[1].raft.Progress(3); p.State != raft.StateSnapshot {
		t.Fatalf("before the crash of n3, its progress is %+v, want the state snapshot", p)
	}
	cl.crash(3)
	cl.members[3].hold = false
	cl.start(3)
	_ = cl.step(1, raft.MemberRestarted{ID: 3})
	pass(5)
	if got, want := cl.members[3].raft.Committed(), cl.members[1].raft.Committed(); got != want {
		t.Fatalf("n3 has committed entries up to %d, want %d", got, want)
	}
}
