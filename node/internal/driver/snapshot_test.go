package driver

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"raftlab/node/internal/nodetest"
	"raftlab/raft"
)

// memorySnapshots keeps snapshots in memory. The method work writes and sends all snapshots that are due.
type memorySnapshots struct {
	cluster *cluster
	self    raft.ID
	states  map[raft.Index][]byte
	todo    []func()
	takes   int
	fail    error
	hold    bool // sent snapshots are not delivered
	held    []raft.Message
}

func (k *memorySnapshots) Take(s raft.Snapshot, write func(io.Writer) error) {
	k.takes++
	k.todo = append(k.todo, func() {
		var b bytes.Buffer
		err := errors.Join(write(&b), k.fail)
		if err == nil {
			k.states[s.Index] = b.Bytes()
		}
		k.cluster.drivers[k.self].SnapshotDone(s, err)
	})
}

func (k *memorySnapshots) Send(m raft.Message) {
	if k.hold {
		k.held = append(k.held, m)
		return
	}
	k.todo = append(k.todo, func() {
		to, ok := k.cluster.snapshots[m.To]
		if !ok || k.fail != nil || !k.cluster.Passes(k.self, m.To) {
			k.cluster.drivers[k.self].SnapshotSent(m.To, errors.New("broken"))
			return
		}
		to.states[m.Index] = k.states[m.Index]
		k.cluster.drivers[m.To].Deliver([]raft.Message{m})
		k.cluster.drivers[k.self].SnapshotSent(m.To, nil)
	})
}

func (k *memorySnapshots) Read(s raft.Snapshot) (io.ReadCloser, error) {
	b, ok := k.states[s.Index]
	if !ok {
		return nil, fmt.Errorf("no snapshot of entry %d", s.Index)
	}
	return io.NopCloser(bytes.NewReader(b)), nil
}

func (k *memorySnapshots) work() bool {
	todo := k.todo
	k.todo = nil
	for _, do := range todo {
		do()
	}
	return len(todo) > 0
}

func values(cl *cluster, id raft.ID) []string {
	return cl.appliers[id].machine.(*nodetest.Machine).Values
}

func TestSnapshotIsTakenAfterEnoughAppliedEntries(t *testing.T) {
	cl := newCluster(t, 1)
	cl.drivers[1].config.SnapshotEntries = 10
	cl.elect(1)
	for i := range 25 {
		cl.propose(1, fmt.Sprint(i))
		cl.settle()
	}
	if n := len(cl.snapshots[1].states); n != 2 {
		t.Errorf("the node took %d snapshots of 27 entries, want 2: one after every 10 entries", n)
	}
	s := cl.drivers[1].Status()
	if s.Snapshot < 20 || s.First != s.Snapshot-1 || cl.disks[1].dropped != s.First-1 {
		t.Errorf("the snapshot ends at %d, the log begins at %d, the disk deleted entries up to %d; want a log that begins with the last 2 entries of the snapshot", s.Snapshot, s.First, cl.disks[1].dropped)
	}
}

// The time of a restart depends on the bytes in the log, not only on the number of entries.
func TestSnapshotIsTakenAfterManyBytesOfCommands(t *testing.T) {
	cl := newCluster(t, 1)
	cl.drivers[1].config.SnapshotBytes = 300
	cl.elect(1)
	for i, want := range []int{0, 0, 1, 1, 1, 2} {
		cl.propose(1, strings.Repeat("x", 100))
		cl.settle()
		if n := len(cl.snapshots[1].states); n != want {
			t.Fatalf("after %d commands of 100 bytes there are %d snapshots, want %d", i+1, n, want)
		}
	}
}

// On a full disk, each snapshot attempt would fill the disk again, so the node delays the next attempt. The node does not
// delay a snapshot that a caller requests.
func TestAFailedSnapshotIsTriedAgainAfterADelay(t *testing.T) {
	for _, due := range []struct{ entries, bytes int }{{entries: 10}, {bytes: 10}} {
		cl := newCluster(t, 1)
		d, kept := cl.drivers[1], cl.snapshots[1]
		d.config.SnapshotEntries, d.config.SnapshotBytes, d.config.TickEvery = due.entries, due.bytes, 10*time.Millisecond
		cl.elect(1)
		cl.settle()
		before, states := kept.takes, len(kept.states)
		tries := func(when string, want int) {
			t.Helper()
			if cl.settle(); kept.takes-before != want {
				t.Fatalf("%+v: the node tried %d times to take a snapshot %s, want %d", due, kept.takes-before, when, want)
			}
		}
		ticks := func(n int) {
			for range n {
				d.Tick()
				cl.settle()
			}
		}
		kept.fail = errors.New("no space left on device")
		for i := range 25 {
			cl.propose(1, fmt.Sprint(i))
			cl.settle()
		}
		tries("before the first tick", 1)
		ticks(99)
		tries("within 0.99 s", 1)
		d.TakeSnapshot(func(raft.Index, error) {})
		tries("after an explicit request", 2)
		kept.fail = nil
		ticks(99)
		tries("within 0.99 s after the request", 2)
		ticks(1)
		if tries("after another second", 3); len(kept.states) != states+1 {
			t.Errorf("%+v: the node has %d snapshots, want %d", due, len(kept.states), states+1)
		}
	}
}

// A snapshot must not contain writes that were applied after the snapshot was started.
func TestWritesContinueDuringASnapshot(t *testing.T) {
	cl := newCluster(t, 1)
	cl.elect(1)
	cl.propose(1, "before")
	cl.settle()
	var taken raft.Index
	cl.drivers[1].TakeSnapshot(func(i raft.Index, err error) {
		if err != nil {
			t.Error(err)
		}
		taken = i
	})
	f := cl.propose(1, "after")
	cl.release(1)
	if !f.answered || f.err != nil {
		t.Fatalf("before the snapshot was written, the proposer got %+v, want a result", f)
	}
	if taken != 0 {
		t.Fatal("TakeSnapshot returned before the snapshot was written")
	}
	cl.settle()
	restored := &nodetest.Machine{}
	if err := restored.Restore(bytes.NewReader(cl.snapshots[1].states[taken])); err != nil {
		t.Fatal(err)
	}
	if fmt.Sprint(restored.Values) != "[before]" || restored.Last != taken {
		t.Fatalf("the snapshot up to entry %d contains the commands %v up to entry %d; want only the command before the snapshot",
			taken, restored.Values, restored.Last)
	}
}

// The first transfer of the snapshot fails, and the leader repeats it. At the end, the follower restarts from the received
// snapshot.
// clusterWithoutN3 returns a cluster that has committed 20 commands while n3 was isolated.
func clusterWithoutN3(t *testing.T) *cluster {
	t.Helper()
	cl := newCluster(t, 3)
	cl.elect(1)
	cl.Isolate(3)
	for i := range 20 {
		cl.propose(1, fmt.Sprint(i))
	}
	cl.settle()
	return cl
}

func TestNoVoterIsRemovedIfTheMajorityThenNeedsANodeThatReceivesASnapshot(t *testing.T) {
	cl := clusterWithoutN3(t)
	cl.drivers[1].TakeSnapshot(func(raft.Index, error) {})
	cl.settle()
	cl.Heal()
	cl.snapshots[1].hold = true
	tick := func(n int) {
		for range n {
			cl.drivers[1].Tick()
			cl.settle()
		}
	}
	tick(3)
	var removed error
	cl.drivers[1].Change(raft.Change{Type: raft.Remove, Member: raft.Member{ID: 2}}, func(_ Applied, err error) { removed = err })
	tick(20)
	if !errors.Is(removed, ErrNoMajority) || !strings.Contains(removed.Error(), "n3:8000") {
		t.Errorf("n3 still receives a snapshot, but the removal of n2 was answered with the error %v; want ErrNoMajority, which names n3", removed)
	}
}

func TestFollowerThatNeedsDeletedEntriesGetsASnapshot(t *testing.T) {
	cl := clusterWithoutN3(t)
	cl.drivers[1].TakeSnapshot(func(_ raft.Index, err error) {
		if err != nil {
			t.Error(err)
		}
	})
	cl.settle()
	cl.Heal()
	cl.snapshots[1].fail = errors.New("cut in the middle")
	for range 3 { // n3 rejects an append, n1 sends the snapshot, and the transfer fails
		cl.drivers[1].Tick()
		for len(cl.Messages) > 0 {
			m := cl.Messages[0]
			cl.Messages = cl.Messages[1:]
			cl.drivers[m.To].Deliver([]raft.Message{m})
			cl.release(m.To)
		}
		cl.snapshots[1].work()
	}
	if len(values(cl, 3)) != 0 {
		t.Fatal("n3 has applied commands, although the transfer of the snapshot failed")
	}
	cl.snapshots[1].fail = nil
	for range 3 {
		cl.drivers[1].Tick()
		cl.settle()
	}
	if got := values(cl, 3); len(got) != 20 {
		t.Fatalf("n3 has the commands %v, want 20 commands", got)
	}
	s := cl.drivers[3].raft.Snapshot()
	states := cl.snapshots[3].states
	cl.add(3, 7, raft.HardState{}, nil) // the disk contains only the snapshot
	cl.snapshots[3].states = states
	config := cl.drivers[3].config
	config.PersistentState = raft.PersistentState{HardState: raft.HardState{Term: 1, Vote: 2, Cluster: 7}, Snapshot: s}
	cl.start(3, config)
	if again := cl.drivers[3]; len(values(cl, 3)) != 20 || again.Status().Configuration.Voters() != 3 {
		t.Fatalf("after the restart n3 has the status %v, want 20 commands and 3 voters", again.Status())
	}
}

// The node installs a snapshot that covers the index of a proposal. The snapshot does not show whether it contains the proposed
// command.
func TestProposalCoveredByAnInstalledSnapshotIsUnknown(t *testing.T) {
	cl := newCluster(t, 3)
	cl.elect(1)
	cl.Isolate(1)
	f := cl.propose(1, "perhaps")
	for range 12 {
		cl.drivers[1].Tick()
		cl.drivers[3].Tick()
	}
	cl.Messages = nil
	cl.elect(2)
	for i := range 10 {
		cl.propose(2, fmt.Sprint(i))
	}
	cl.settle()
	cl.drivers[2].TakeSnapshot(func(raft.Index, error) {})
	cl.settle()
	cl.Heal()
	for range 4 {
		cl.drivers[2].Tick()
		cl.settle()
	}
	if got := cl.drivers[1].raft.Snapshot().Index; got == 0 {
		t.Fatal("n1 did not receive a snapshot")
	}
	if !f.answered || !errors.Is(f.err, ErrUnknown) {
		t.Fatalf("the proposer got %+v, want ErrUnknown", f)
	}
}

func TestAStateMachineDoesNotStartFromADamagedSnapshot(t *testing.T) {
	kept := &memorySnapshots{states: map[raft.Index][]byte{}}
	latest := raft.Snapshot{Index: 9, Term: 2}
	if _, err := NewApplier(&nodetest.Machine{}, kept, latest); err == nil {
		t.Error("NewApplier returned no error, although the snapshot is missing")
	}
	kept.states[9] = []byte("{")
	if _, err := NewApplier(&nodetest.Machine{}, kept, latest); err == nil {
		t.Error("NewApplier returned no error for a truncated snapshot")
	}
	kept.states[9] = []byte(`{"Applied": 8}`)
	if _, err := NewApplier(&nodetest.Machine{}, kept, latest); err == nil {
		t.Error("NewApplier returned no error for a state that ends at entry 8 instead of 9")
	}
}

func TestSnapshotIsTakenWhenTheLogIsLargerThanTheState(t *testing.T) {
	cl := newCluster(t, 1)
	cl.drivers[1].config.SnapshotBytesMin = 300
	cl.elect(1)
	for range 64 {
		cl.propose(1, strings.Repeat("x", 100))
		cl.settle()
	}
	// The state keeps every command, so its size doubles between two snapshots: after 3, 7, 15, 31 and 63 commands.
	if n := len(cl.snapshots[1].states); n != 5 {
		t.Errorf("the node took %d snapshots of 6400 bytes of commands, want 5", n)
	}
	d := cl.drivers[1]
	if size := len(cl.snapshots[1].states[d.raft.Snapshot().Index]); d.snapshots.stateBytes != int64(size) {
		t.Errorf("stateBytes is %d, but the snapshot has %d bytes", d.snapshots.stateBytes, size)
	}
}

func TestManySmallEntriesCauseASnapshotOnlyIfTheyAreAsLargeAsTheState(t *testing.T) {
	cl := newCluster(t, 1)
	cl.drivers[1].config.SnapshotEntriesMin = 4
	cl.elect(1)
	for range 64 {
		cl.propose(1, strings.Repeat("x", 100))
		cl.settle()
	}

	taken := len(cl.snapshots[1].states)
	if taken < 4 || taken > 6 {
		t.Errorf("the node took %d snapshots of 64 commands, want one each time the state has doubled", taken)
	}
}

func TestLeaderKeepsTheLogWhileItSendsASnapshot(t *testing.T) {
	cl := newCluster(t, 3)
	d := cl.drivers[1]
	d.config.SnapshotBytesMin, d.config.SnapshotBytes = 300, 2000
	cl.elect(1)
	cl.Isolate(3)
	write := func(n int) {
		for range n {
			cl.propose(1, strings.Repeat("x", 100))
			cl.settle()
		}
	}
	write(10)
	taken := len(cl.snapshots[1].states)
	cl.snapshots[1].hold = true // the transfer of the snapshot does not end
	cl.Heal()
	for range 100 {
		d.Tick()
		cl.settle()
	}
	if !d.sendsSnapshot() {
		t.Fatal("the leader sends no snapshot to the follower that lacks the first entries")
	}
	write(12)
	if n := len(cl.snapshots[1].states) - taken; n != 0 {
		t.Errorf("the leader took %d snapshots during the transfer of a snapshot, want 0", n)
	}
	write(10)
	if n := len(cl.snapshots[1].states) - taken; n != 1 {
		t.Errorf("the leader took %d snapshots after 2200 bytes during a transfer, want 1, because SnapshotBytes is 2000", n)
	}
}

// A new node asks for a snapshot at its start if its disk is nearly full.
func TestNoSnapshotIsTakenBeforeTheFirstEntry(t *testing.T) {
	cl := newCluster(t, 1)
	cl.add(9, 0, raft.HardState{}, nil) // this node belongs to no cluster yet
	answer := errors.New("no answer")
	cl.drivers[9].TakeSnapshot(func(_ raft.Index, err error) { answer = err })
	if !errors.Is(answer, ErrNothingNew) {
		t.Errorf("the caller got: %v; want ErrNothingNew at once", answer)
	}
}

func TestSnapshotRequestIsAnsweredWhileAReceivedSnapshotIsNotDurable(t *testing.T) {
	cl := clusterWithoutN3(t)
	cl.drivers[1].TakeSnapshot(func(raft.Index, error) {})
	cl.settle()
	cl.Heal()
	for range 5 {
		cl.drivers[1].Tick()
		for len(cl.Messages) > 0 {
			m := cl.Messages[0]
			cl.Messages = cl.Messages[1:]
			cl.drivers[m.To].Deliver([]raft.Message{m})
			cl.release(m.To)
		}
		if cl.snapshots[1].work() {
			break
		}
	}
	if cl.drivers[3].snapshots.installing == 0 {
		t.Fatal("n3 did not receive a snapshot")
	}
	answer := errors.New("no answer")
	cl.drivers[3].TakeSnapshot(func(_ raft.Index, err error) { answer = err })
	if !errors.Is(answer, ErrNothingNew) {
		t.Errorf("the caller got: %v; want ErrNothingNew at once", answer)
	}
}
