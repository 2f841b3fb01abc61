package driver

import (
	"errors"
	"fmt"
	"io"
	"testing"

	"raftlab/node/internal/kv"
	"raftlab/raft"
)

func withBudget(b MemoryBudget) func(*Config) {
	return func(c *Config) { c.Machine, c.Memory = kv.New(), b }
}

// command returns a put, or a delete if size is 0.
func command(t *testing.T, key string, size int) string {
	c := kv.Command{Op: kv.Delete, Key: key}
	if size > 0 {
		c = kv.Command{Op: kv.Put, Key: key, ContentType: "text/plain", Value: make([]byte, size)}
	}
	data, err := c.AppendBinary(nil)
	if err != nil {
		t.Fatal(err)
	}
	return string(data)
}

func TestAFullMemoryRefusesOnlyCommandsThatAddData(t *testing.T) {
	cl := newCluster(t, 3, withBudget(MemoryBudget{State: 3000}))
	cl.elect(1)
	for i, c := range []struct {
		key  string
		size int
		want error
	}{
		{"a", 1000, nil}, {"b", 1000, nil}, {"c", 1000, ErrMemoryFull}, {"a", 2000, ErrMemoryFull},
		{"a", 1000, nil}, {"b", 0, nil}, {"c", 1000, nil},
	} {
		got := cl.propose(1, command(t, c.key, c.size))
		if cl.settle(); !got.answered || !errors.Is(got.err, c.want) {
			t.Errorf("command %d got %+v, want the error %v", i, got, c.want)
		}
	}
}

func TestTheMemberWithTheLeastMemoryLimitsTheState(t *testing.T) {
	cl := newCluster(t, 3, withBudget(MemoryBudget{State: 1 << 20}))
	cl.elect(1)
	leader := cl.drivers[1]
	leader.SetMemberMemory(2, 0) // an earlier release
	leader.SetMemberMemory(9, 1) // no member

	for limit, want := range map[int64]error{3000: ErrMemoryFull, 30_000: nil} {
		leader.SetMemberMemory(3, limit)
		got := cl.propose(1, command(t, fmt.Sprint(limit), 5000))
		cl.settle()
		if !got.answered || !errors.Is(got.err, want) || leader.Status().StateBytesMax != limit {
			t.Errorf("with a follower of %d bytes, the limit is %d and the command got %+v, want the error %v", limit, leader.Status().StateBytesMax, got, want)
		}
	}
}

func TestCommandsThatAreNotAppliedYetCountInTheBudget(t *testing.T) {
	const budget = 3000
	cl := newCluster(t, 3, withBudget(MemoryBudget{State: budget}))
	cl.elect(1)
	for i := range 10 {
		cl.propose(1, command(t, fmt.Sprint(i), 1000))
		cl.release(1) // the command is in the log, but no follower has it
	}
	cl.settle()
	if used, _ := cl.drivers[1].sized.StateBytes(); used == 0 || used > budget {
		t.Errorf("the state has %d bytes, want 1 to %d", used, budget)
	}
}

func TestALeaderLimitsTheCommandsDuringItsSnapshot(t *testing.T) {
	cl := newCluster(t, 1, withBudget(MemoryBudget{DuringSnapshot: 500}))
	cl.elect(1)
	cl.drivers[1].TakeSnapshot(func(raft.Index, error) {})
	var got []*answered
	for range 4 {
		got = append(got, cl.propose(1, command(t, "k", 300)))
		cl.release(1)
	}
	if !got[1].answered || got[1].err != nil || got[2].answered || !errors.Is(got[3].err, ErrOverloaded) {
		t.Errorf("the commands 2 to 4 got %+v, %+v and %+v, want success, no answer yet, and ErrOverloaded", got[1], got[2], got[3])
	}
	cl.settle()
	cl.drivers[1].Tick()
	if cl.settle(); !got[2].answered || got[2].err != nil {
		t.Errorf("after the snapshot, the waiting command got %+v, want success", got[2])
	}
}

// watchedStore notes how many keys it has when Restore begins.
type watchedStore struct {
	*kv.Store
	keysAtRestore int
}

func (s *watchedStore) Restore(from io.Reader) error {
	s.keysAtRestore = s.Len()
	return s.Store.Restore(from)
}

// slowSnapshot lets node 3 fall behind, and lets the leader take further snapshots before its first one arrives.
func slowSnapshot(t *testing.T, b MemoryBudget) (cl *cluster, follower *watchedStore) {
	cl = newCluster(t, 3, func(c *Config) {
		follower = &watchedStore{Store: kv.New(), keysAtRestore: -1}
		c.Machine, c.Memory, c.SnapshotEntries = follower, b, 5
	})
	cl.appliers[3].UnloadFirst(b)
	cl.elect(1)
	write := func(n int) {
		for range n {
			cl.propose(1, command(t, "k", 10))
			cl.drivers[1].Tick()
			cl.settle()
		}
	}
	write(2)
	away := cl.drivers[3]
	cl.drivers[3], cl.snapshots[1].hold = nil, true
	write(10)
	cl.drivers[3] = away
	write(30)
	if len(cl.snapshots[1].held) != 1 {
		t.Fatalf("the leader has begun to send %d snapshots, want 1", len(cl.snapshots[1].held))
	}
	cl.snapshots[1].hold = false
	cl.snapshots[1].Send(cl.snapshots[1].held[0])
	write(2)
	if got, want := away.Status().Last, cl.drivers[1].Status().Last; got != want {
		t.Fatalf("the follower has the entries up to %d, want %d", got, want)
	}
	return cl, follower
}

func TestAFollowerNeedsOneSnapshotAlthoughClientsWrite(t *testing.T) {
	cl, _ := slowSnapshot(t, MemoryBudget{CatchUp: 1 << 20})
	if got := cl.drivers[3].Status().Installs; got != 1 {
		t.Errorf("the follower has installed %d snapshots, want 1", got)
	}
}

func TestALeaderKeepsNoMoreEntriesForAFollowerThanItsBudget(t *testing.T) {
	cl, _ := slowSnapshot(t, MemoryBudget{CatchUp: 500})
	if installs, outrun := cl.drivers[3].Status().Installs, cl.drivers[1].Status().Outrun; installs != 2 || outrun != 1 {
		t.Errorf("the follower has installed %d snapshots, and the leader has reported %d, want 2 and 1", installs, outrun)
	}
}

func TestAFollowerFreesItsOldStateBeforeItLoadsASnapshot(t *testing.T) {
	if _, follower := slowSnapshot(t, MemoryBudget{State: 1 << 20, CatchUp: 1 << 20}); follower.keysAtRestore != 0 {
		t.Errorf("the follower had %d keys when it began to load the snapshot, want 0", follower.keysAtRestore)
	}
}

func TestARememberedResultIsRefusedOnlyFarBeyondTheBudget(t *testing.T) {
	cl := newCluster(t, 1, withBudget(MemoryBudget{State: 3000}))
	cl.elect(1)
	reads := make([]kv.Step, kv.TxnStepsMax)
	for i := range reads {
		reads[i] = kv.Step{Op: kv.Get, Key: "k"}
	}
	var refused error
	for i := 0; refused == nil && i < 1000; i++ {
		data, _ := (&kv.Txn{Then: reads, IdempotencyKey: fmt.Sprint(i)}).AppendBinary(nil)
		got := cl.propose(1, string(data))
		cl.settle()
		refused = got.err
	}
	used, _ := cl.drivers[1].sized.StateBytes()
	if !errors.Is(refused, ErrMemoryFull) || used < resultsSlackMin || used > resultsSlackMin+20_000 {
		t.Errorf("got the error %v at %d bytes, want ErrMemoryFull at about %d", refused, used, resultsSlackMin)
	}
}

func TestALearnerLimitsNothingAndIsPromotedOnlyWithRoomForTheState(t *testing.T) {
	cl := newCluster(t, 1, withBudget(MemoryBudget{State: 1 << 20}))
	cl.elect(1)
	leader := cl.drivers[1]
	leader.Change(raft.Change{Type: raft.AddLearner, Member: raft.Member{ID: 2, Address: "n2:8000"}}, func(Applied, error) {})
	leader.SetMemberMemory(2, 3000)
	cl.settle()

	got := cl.propose(1, command(t, "k", 5000))
	if cl.settle(); !got.answered || got.err != nil {
		t.Fatalf("beside a small learner that is down, the command got %+v", got)
	}

	cl.add(2, 0, raft.HardState{}, nil)
	for _, limit := range []int64{3000, 30_000} {
		leader.SetMemberMemory(2, limit)
		for range 20 {
			leader.Tick()
			cl.settle()
		}
		if isVoter := leader.Status().Configuration.IsVoter(2); isVoter != (limit > 5000) {
			t.Errorf("with room for %d bytes, the learner has become a voter: %v", limit, isVoter)
		}
	}
}

func TestANodeAsLargeAsTheSmallestVoterMayJoinAFullCluster(t *testing.T) {
	if IsTooSmall(1000, 1010, 1000) {
		t.Error("a full cluster cannot replace a node")
	}
}
