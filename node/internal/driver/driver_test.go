package driver

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"raftlab/internal/testenv"
	"raftlab/node/internal/lineage"
	"raftlab/node/internal/nodetest"
	"raftlab/raft"
	"raftlab/raft/rafttest"
)

func TestProposerGetsTheResultAfterTheCommandIsApplied(t *testing.T) {
	cl := newCluster(t, 3)
	cl.elect(1)
	f := cl.propose(1, "x")
	if f.answered {
		t.Fatalf("the proposer got %+v before the command was durable on any node, want no answer yet", f)
	}
	cl.settle()
	if !f.answered || f.err != nil || f.applied.Result != "result of x" {
		t.Fatalf("the proposer got %+v, want a result", f)
	}
	if term, _ := cl.drivers[1].raft.TermAt(f.applied.Index); term != f.applied.Term {
		t.Fatalf("the proposer got term %d for entry %d, but the log has term %d", f.applied.Term, f.applied.Index, term)
	}
}

func TestReadWaitsUntilTheEntryIsApplied(t *testing.T) {
	cl := newCluster(t, 3)
	cl.elect(1)
	cl.settle()
	d, answered := cl.drivers[1], false
	m := cl.appliers[1].machine.(*nodetest.Machine)
	next := m.Last + 1
	d.WaitApplied(next, nil, func(index raft.Index, err error) {
		if answered = true; err != nil || m.Last < next {
			t.Errorf("a read got index %d and error %v, but the state machine had applied only the entries up to %d",
				index, err, m.Last)
		}
	})
	cl.propose(1, "x")
	cl.settle()
	if !answered {
		t.Error("the read got no answer after the entry was applied")
	}
}

func TestFollowerAcknowledgesAnEntryOnlyWhenItIsDurable(t *testing.T) {
	cl := newCluster(t, 3)
	cl.elect(1)
	cl.propose(1, "x")
	var toTwo []raft.Message
	for _, m := range cl.Messages {
		if m.To == 2 {
			toTwo = append(toTwo, m)
		}
	}
	cl.Messages = nil
	cl.drivers[2].Deliver(toTwo)
	if len(cl.Messages) > 0 {
		t.Fatalf("n2 acknowledged the entry before it was durable: %v", cl.Messages)
	}
	cl.release(2)
	if len(cl.Messages) == 0 || cl.Messages[0].Type != raft.MsgAppendReply {
		t.Fatalf("n2 did not acknowledge the durable entry: %v", cl.Messages)
	}
}

// If the cluster commits a different entry at the index of a proposal, the proposal can never take effect.
func TestProposerOfAnOverwrittenCommandGetsErrNotLeader(t *testing.T) {
	cl := newCluster(t, 3)
	cl.elect(1)
	cl.Isolate(1)
	f := cl.propose(1, "lost")
	cl.settle()
	for range 30 {
		cl.drivers[1].Tick() // until n1 steps down
		cl.drivers[3].Tick() // until n3 may vote for a new leader
	}
	cl.Messages = nil
	cl.elect(2)
	cl.propose(2, "other")
	cl.settle()
	if f.answered {
		t.Fatalf("the proposer got %v while the new leader could still commit the entry", f.err)
	}
	cl.Heal()
	for range 5 {
		cl.drivers[2].Tick()
		cl.settle()
	}
	if !f.answered || !errors.Is(f.err, ErrNotLeader) {
		t.Fatalf("the proposer got %+v, want ErrNotLeader", f)
	}
}

// After a change of leaders, the next leader may still commit the entry, so the answer must be ErrUnknown (Consul #2893,
// RedisRaft #23).
func TestProposerGetsErrUnknownAfterLeadershipIsLost(t *testing.T) {
	cl := newCluster(t, 3)
	cl.elect(1)
	cl.Isolate(1)
	f := cl.propose(1, "x")
	cl.settle()
	for range 200 {
		cl.drivers[1].Tick()
		cl.settle()
	}
	if !f.answered || !errors.Is(f.err, ErrUnknown) {
		t.Fatalf("the proposer got %+v, want ErrUnknown", f)
	}
}

// The old leader learns that the next leader has committed its entry, and returns the result to the proposer.
func TestProposerGetsTheResultIfTheNextLeaderCommitsTheCommand(t *testing.T) {
	cl := newCluster(t, 3)
	cl.elect(1)
	f := cl.propose(1, "x")
	// Both followers store the entry, but their replies do not reach n1.
	for _, m := range cl.Messages {
		cl.drivers[m.To].Deliver([]raft.Message{m})
	}
	cl.Messages = nil
	cl.release(2)
	cl.release(3)
	cl.Messages = nil
	cl.Isolate(1)
	for range 12 {
		cl.drivers[3].Tick()
	}
	cl.Messages = nil
	cl.elect(2)
	cl.Heal()
	for range 5 {
		cl.drivers[2].Tick()
		cl.settle()
	}
	if !f.answered || f.err != nil || f.applied.Result != "result of x" {
		t.Fatalf("the proposer got %+v, want the result", f)
	}
}

func TestFollowerRefusesAProposal(t *testing.T) {
	cl := newCluster(t, 3)
	cl.elect(1)
	if f := cl.propose(2, "x"); !f.answered || !errors.Is(f.err, ErrNotLeader) {
		t.Fatalf("the proposer got %+v, want ErrNotLeader", f)
	}
}

func TestStopAnswersAllCallers(t *testing.T) {
	cl := newCluster(t, 3)
	cl.elect(1)
	cl.Isolate(1)
	f := cl.propose(1, "x")
	got := map[string]error{}
	answer := func(name string) func(raft.Index, error) {
		return func(_ raft.Index, err error) { got[name] = err }
	}
	(&Inbox{Reads: []func(raft.Index, error){answer("read")}}).GiveTo(cl.drivers[1])
	cl.drivers[1].WaitApplied(1000, nil, answer("wait"))
	cl.drivers[1].Stop()
	cl.appliers[1].Stop(nil)
	if !f.answered || !errors.Is(f.err, ErrUnknown) {
		t.Errorf("the proposer got %+v, want ErrUnknown, because the command is in the log", f)
	}
	for _, name := range []string{"read", "wait"} {
		if !errors.Is(got[name], ErrStopped) {
			t.Errorf("the caller of %s got %v, want ErrStopped", name, got[name])
		}
	}
}

// saving returns the number of queued disk writes (Saves) that contain commands, and the total number of these commands.
func (cl *cluster) saving(id raft.ID) (saves, commands int) {
	for _, s := range cl.disks[id].saves {
		with := 0
		for _, e := range s.Entries {
			if e.Type == raft.EntryCommand {
				with++
			}
		}
		if commands += with; with > 0 {
			saves++
		}
	}
	return saves, commands
}

func TestProposalsThatWaitForTheDiskShareOneAppend(t *testing.T) {
	cl := newCluster(t, 3)
	cl.elect(1)
	cl.propose(1, "first")
	answers := []*answered{cl.propose(1, "second"), cl.propose(1, "third")}
	if saves, commands := cl.saving(1); saves != 1 || commands != 1 {
		t.Fatalf("before the first command was durable, the disk received %d commands in %d Saves, want one command in one Save", commands, saves)
	}
	if pending := cl.drivers[1].Status().Pending; pending != 3 {
		t.Fatalf("%d proposals are pending, want 3", pending)
	}
	cl.release(1)
	if saves, commands := cl.saving(1); saves != 1 || commands != 2 {
		t.Fatalf("after the first command was durable, the disk received %d commands in %d Saves, want two commands in one Save", commands, saves)
	}
	cl.settle()
	for _, f := range answers {
		if !f.answered || f.err != nil {
			t.Fatalf("the proposer got %+v, want a result", f)
		}
	}
}

// An entry can be committed when it is durable on both followers, but not yet on the leader (thesis §10.2.1).
func TestHungDiskDelaysProposalsByAtMostOneTick(t *testing.T) {
	cl := newCluster(t, 3)
	cl.elect(1)
	cl.propose(1, "first")
	f := cl.propose(1, "second")
	cl.drivers[1].Tick()
	cl.disks[1].saves = nil // the disk never completes the write
	cl.settle()
	if !f.answered || f.err != nil {
		t.Fatalf("the proposer got %+v, want a result", f)
	}
}

// A proposal that waits for the leader's disk is not in the log yet. The proposal can never take effect if the node
// stops or loses leadership.
func TestHeldProposalIsNeverReportedAsUnknown(t *testing.T) {
	for _, c := range []struct {
		name string
		end  func(*cluster)
		want error
	}{
		{"the leader stops", func(cl *cluster) { cl.drivers[1].Stop() }, ErrStopped},
		{"a new leader is elected", func(cl *cluster) {
			cl.Messages = nil
			cl.Isolate(1)
			for range 12 {
				cl.drivers[3].Tick() // until n3 may vote for a new leader
			}
			cl.Messages = nil
			cl.disks[1].saves = nil // the disk never completes the write
			cl.elect(2)
			cl.Heal()
			for range 3 {
				cl.drivers[2].Tick()
				cl.settle()
			}
			cl.drivers[1].Tick()
		}, ErrNotLeader},
	} {
		cl := newCluster(t, 3)
		cl.elect(1)
		cl.propose(1, "first")
		f := cl.propose(1, "held")
		c.end(cl)
		if !f.answered || !errors.Is(f.err, c.want) {
			t.Errorf("%s: the proposer got %+v, want %v", c.name, f, c.want)
		}
	}
}

func TestLearnerIsPromotedWhenItHasCaughtUp(t *testing.T) {
	cl := newCluster(t, 1)
	cl.elect(1)
	for i := range 20 {
		cl.propose(1, fmt.Sprint(i))
	}
	cl.settle()
	var change answered
	cl.drivers[1].Change(raft.Change{Type: raft.AddLearner, Member: raft.Member{ID: 2, Address: "n2:8000"}},
		func(a Applied, err error) { change = answered{true, a, err} })
	cl.settle()
	if !change.answered || change.err != nil {
		t.Fatalf("the proposer of the membership change got %+v, want no error", change)
	}
	if cl.drivers[1].Status().Configuration.IsVoter(2) {
		t.Fatal("n2 became a voter before it received the log")
	}
	cl.add(2, 0, raft.HardState{}, nil)
	for range 20 {
		cl.drivers[1].Tick()
		cl.settle()
	}
	s := cl.drivers[2].Status()
	if !s.Configuration.IsVoter(2) || s.Cluster != 7 || cl.disks[2].cluster != 7 {
		t.Fatalf("n2 has the status %+v and stored the cluster id %v; want a voter of cluster 7", s, cl.disks[2].cluster)
	}
	if got := values(cl, 2); len(got) != 20 {
		t.Fatalf("n2 applied the commands %v, want 20 commands", got)
	}
}

func TestReadsOfOneBatchShareOneRequest(t *testing.T) {
	cl := newCluster(t, 3)
	cl.elect(1)
	cl.propose(1, "x")
	cl.settle()
	cl.Messages = nil
	answered := 0
	answers := slices.Repeat([]func(raft.Index, error){func(i raft.Index, err error) {
		if err != nil || i < 3 {
			t.Errorf("a read got index %d and error %v, want an index of at least 3", i, err)
		}
		answered++
	}}, 50)
	(&Inbox{Reads: answers}).GiveTo(cl.drivers[2])
	if n := len(cl.Messages); n != 1 {
		t.Fatalf("a batch of 50 reads sent %d messages, want 1", n)
	}
	cl.settle()
	if answered != 50 {
		t.Fatalf("%d of 50 reads were answered, want all", answered)
	}
}

func TestLeaderWritesManyLargeCommandsInParts(t *testing.T) {
	testenv.Long(t)
	cl := newCluster(t, 1)
	cl.elect(1)
	var answers []*answered
	for range 30 { // the disk writes the first command, and the next 29 commands wait
		answers = append(answers, cl.propose(1, strings.Repeat("x", 1<<20)))
	}
	for writes := 0; len(cl.disks[1].saves) > 0; writes++ {
		cl.drivers[1].Tick()
		size := 0
		for _, s := range cl.disks[1].saves {
			for _, e := range s.Entries {
				size += len(e.Data)
			}
		}
		if size > unsavedMax {
			t.Errorf("write %d has %d bytes, want at most %d", writes, size, unsavedMax)
		}
		cl.release(1)
	}
	cl.settle()
	for i, f := range answers {
		if !f.answered || f.err != nil {
			t.Errorf("the proposer of command %d got the error %+v, want a result", i, f.err)
		}
	}
}

func TestLeaderWithABusyDiskRefusesCommandsAboveItsLimit(t *testing.T) {
	testenv.Long(t)
	cl := newCluster(t, 1)
	cl.elect(1)
	var answers []*answered
	for _, commands := range []int{1, 20, 79} { // the first command keeps the disk busy, the next commands reach unsavedMax
		for range commands {
			answers = append(answers, cl.propose(1, strings.Repeat("x", 1<<20)))
		}
		cl.drivers[1].Tick()
	}
	refused := 0
	for _, f := range answers {
		if f.answered && errors.Is(f.err, ErrOverloaded) {
			refused++
		}
	}
	if refused < 30 {
		t.Errorf("%d of 100 commands of 1 MiB were refused, want at least 30, because the limit for uncommitted commands is 64 MiB", refused)
	}
}

func TestTheLeaderRefusesARestartedMemberThatLostAcknowledgedEntries(t *testing.T) {
	cl := newCluster(t, 3)
	cl.elect(1)
	cl.propose(1, "x")
	cl.settle()
	last := cl.drivers[1].raft.LastIndex()
	for lost, want := range map[raft.Index]error{0: nil, 1: lineage.ErrOutdated} {
		end := lineage.LogEnd{Term: cl.drivers[1].raft.Term(), Last: last - lost}
		if err := cl.drivers[1].MemberStarted(2, lineage.Announcement{LogEnd: end}); !errors.Is(err, want) {
			t.Errorf("n2 restarted without the last %d entries, and MemberStarted returned %v, want %v", lost, err, want)
		}
		cl.settle()
		cl.drivers[1].Tick()
		cl.settle() // n2 acknowledges its entries again
	}
}

// The volume of n2 was rolled back to a moment after its last start. Such a directory does not look like a copy.
func TestAFormerLeaderRefusesARestartedMemberThatLostAcknowledgedEntries(t *testing.T) {
	cl := newCluster(t, 3)
	cl.elect(1)
	cl.propose(1, "x")
	cl.settle()
	end := lineage.LogEnd{Term: cl.drivers[1].raft.Term(), Last: cl.drivers[1].raft.LastIndex()}
	cl.drivers[1].Tick()
	cl.settle()
	for range 12 {
		cl.drivers[2].Tick() // until n2 may vote for a new leader
	}
	cl.Messages = nil
	cl.elect(3)
	if cl.drivers[1].raft.Role() == raft.Leader {
		t.Fatal("n1 still leads")
	}
	for lost, want := range map[raft.Index]error{0: nil, 1: lineage.ErrOutdated} {
		older := lineage.LogEnd{Term: end.Term, Last: end.Last - lost}
		if err := cl.drivers[1].MemberStarted(2, lineage.Announcement{LogEnd: older}); !errors.Is(err, want) {
			t.Errorf("n2 restarted without the last %d entries that it had acknowledged to n1, which led before, and MemberStarted returned %v, want %v", lost, err, want)
		}
		if err := cl.drivers[1].MemberStarted(2, lineage.Announcement{LogEnd: older, CaughtUp: lineage.LogEnd{Term: end.Term + 1, Last: 1}}); err != nil {
			t.Errorf("n2 has caught up since, and MemberStarted returned %v", err)
		}
	}
}

func TestTransferReturnsWhenAnotherMemberLeads(t *testing.T) {
	cl := newCluster(t, 3)
	cl.elect(1)
	cl.propose(1, "x")
	cl.settle()
	var to raft.ID
	var failed error
	answer := func(id raft.ID, err error) { to, failed = id, err }
	cl.drivers[1].Transfer(0, answer)
	cl.settle()
	if failed != nil || to == 0 || to == 1 || cl.drivers[to].raft.Role() != raft.Leader {
		t.Fatalf("Transfer returned the new leader %v and the error %v, want another leader than n1 and no error", to, failed)
	}
	leader := to
	cl.Isolate(leader)
	cl.drivers[leader].Transfer(1, answer)
	for range 12 {
		cl.drivers[leader].Tick()
	}
	if !errors.Is(failed, ErrTransferFailed) && !errors.Is(failed, ErrNotLeader) {
		t.Fatalf("the transfer to an unreachable node returned %v, want ErrTransferFailed or ErrNotLeader", failed)
	}
}

// If the commands of a batch together exceed MaxUncommittedBytes, the node accepts the first ones and refuses only the rest.
func TestOnlyTheCommandsAboveTheBatchLimitAreRefused(t *testing.T) {
	for _, c := range []struct{ waiting, taken int }{{60, 1}, {0, 3}, {100, 0}} {
		var queue Queue
		d, err := New(Config{
			Raft:            raft.Config{ID: 1, MaxUncommittedBytes: 100},
			PersistentState: rafttest.InitialState(2),
			Address:         "n1:8000", TickEvery: time.Millisecond, Disk: &queue, Transport: noTransport{}, Apply: func(Work) {},
		})
		if err != nil {
			t.Fatal(err)
		}
		for d.Raft().Role() != raft.PreCandidate {
			d.Tick()
		}
		d.Deliver([]raft.Message{{Type: raft.MsgPreVoteReply, Cluster: 7, From: 2, To: 1, Term: d.Raft().Term() + 1}})
		d.Deliver([]raft.Message{{Type: raft.MsgVoteReply, Cluster: 7, From: 2, To: 1, Term: d.Raft().Term()}})
		finish := func() {
			for !queue.Empty() {
				(&Inbox{Saved: queue.Take().saves}).GiveTo(d)
			}
		}
		finish()
		d.Deliver([]raft.Message{{Type: raft.MsgAppendReply, Cluster: 7, From: 2, To: 1, Term: d.Raft().Term(), Index: d.Raft().LastIndex()}})
		if d.Raft().Role() != raft.Leader || d.Raft().Committed() != d.Raft().LastIndex() {
			t.Fatalf("the node has the role %v and the commit index %d, want a leader that has committed all entries", d.Raft().Role(), d.Raft().Committed())
		}
		refused := 0
		answer := func(_ Applied, err error) {
			if !errors.Is(err, ErrOverloaded) {
				t.Errorf("a proposer got %v, want ErrOverloaded", err)
			}
			refused++
		}
		if c.waiting > 0 {
			d.Propose([]Proposal{{Command: make([]byte, c.waiting), Answer: answer}})
		}
		before := d.Raft().LastIndex()
		d.Propose([]Proposal{{Command: make([]byte, 30), Answer: answer}, {Command: make([]byte, 30), Answer: answer}, {Command: make([]byte, 30), Answer: answer}, {Command: make([]byte, 30), Answer: answer}})
		d.Tick()
		if taken := int(d.Raft().LastIndex() - before); taken != c.taken || refused != 4-c.taken {
			t.Errorf("with %d of 100 bytes in use, %d of 4 commands of 30 bytes were accepted and %d refused; want %d accepted", c.waiting, taken, refused, c.taken)
		}
	}
}
