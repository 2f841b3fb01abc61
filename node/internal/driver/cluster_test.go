package driver

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"raftlab/node/internal/nodetest"
	"raftlab/raft"
	"raftlab/raft/rafttest"
)

// A cluster runs several Drivers without goroutines. Each message waits until the test delivers it, and each Save waits until
// the test releases it.
type cluster struct {
	rafttest.Network
	t         *testing.T
	drivers   map[raft.ID]*Driver
	disks     map[raft.ID]*heldDisk
	snapshots map[raft.ID]*memorySnapshots
	appliers  map[raft.ID]*Applier
	change    []func(*Config) // applied to the Config of each new Driver
}

// heldDisk queues Saves until the test calls release.
type heldDisk struct {
	saves   []raft.Save
	cluster raft.ClusterID
	dropped raft.Index
}

func (d *heldDisk) Save(s raft.Save)        { d.saves, d.cluster = append(d.saves, s), s.HardState.Cluster }
func (d *heldDisk) DropPrefix(i raft.Index) { d.dropped = i }

type heldTransport struct {
	cluster *cluster
	members []raft.Member
}

func (t *heldTransport) Send(m []raft.Message)       { t.cluster.Network.Send(m) }
func (t *heldTransport) SetMembers(ms []raft.Member) { t.members = ms }

func newCluster(t *testing.T, voters int, change ...func(*Config)) *cluster {
	t.Helper()
	cl := &cluster{t: t, drivers: map[raft.ID]*Driver{}, disks: map[raft.ID]*heldDisk{}, snapshots: map[raft.ID]*memorySnapshots{}, appliers: map[raft.ID]*Applier{}, change: change}
	for i := range voters {
		cl.add(raft.ID(i+1), rafttest.Cluster, raft.HardState{Term: 1}, rafttest.InitialState(voters).Entries)
	}
	return cl
}

func (cl *cluster) add(id raft.ID, cluster raft.ClusterID, hard raft.HardState, entries []raft.Entry) {
	cl.t.Helper()
	cl.disks[id] = &heldDisk{}
	cl.snapshots[id] = &memorySnapshots{cluster: cl, self: id, states: map[raft.Index][]byte{}}
	hard.Cluster = cluster
	cl.start(id, Config{
		Raft: raft.Config{ID: id, Seed: uint64(id), TailEntries: 2}, Snapshots: cl.snapshots[id],
		PersistentState: raft.PersistentState{HardState: hard, Entries: entries}, Address: fmt.Sprintf("%v:8000", id), TickEvery: 10 * time.Millisecond,
		Disk: cl.disks[id], Transport: &heldTransport{cluster: cl},
	})
}

// start creates a Driver for a node. The state machine applies entries in the goroutine of the test.
func (cl *cluster) start(id raft.ID, config Config) {
	cl.t.Helper()
	config.Machine = &nodetest.Machine{}
	for _, change := range cl.change {
		change(&config)
	}
	applier, err := NewApplier(config.Machine.(StateMachine), cl.snapshots[id], config.PersistentState.Snapshot)
	if err != nil {
		cl.t.Fatal(err)
	}
	cl.appliers[id], config.Applied = applier, applier.Progress()
	var d *Driver
	config.Apply = func(w Work) {
		if err := applier.Do([]Work{w}); err != nil {
			cl.t.Error(err)
		}
		d.Applied(applier.Progress())
	}
	if d, err = New(config); err != nil {
		cl.t.Fatal(err)
	}
	cl.drivers[id] = d
}

// release tells the Driver of a node that all queued Saves are durable.
func (cl *cluster) release(id raft.ID) {
	saves := cl.disks[id].saves
	cl.disks[id].saves = nil
	if len(saves) > 0 {
		(&Inbox{Saved: saves}).GiveTo(cl.drivers[id])
	}
}

// The method settle delivers messages and releases Saves until none are left.
func (cl *cluster) settle() {
	for range 10000 {
		moved := false
		for _, id := range cl.ids() {
			if len(cl.disks[id].saves) > 0 {
				cl.release(id)
				moved = true
			}
		}
		for _, id := range cl.ids() {
			moved = cl.snapshots[id].work() || moved
		}
		if len(cl.Messages) > 0 {
			m, arrives := cl.Take(0)
			moved = true
			if d := cl.drivers[m.To]; d != nil && arrives {
				d.Deliver([]raft.Message{m})
			}
		}
		if !moved {
			return
		}
	}
	cl.t.Fatal("the nodes still send messages after 10,000 steps")
}

func (cl *cluster) ids() []raft.ID {
	var ids []raft.ID
	for id := range cl.drivers {
		ids = append(ids, id)
	}
	slices.Sort(ids)
	return ids
}

func (cl *cluster) elect(id raft.ID) {
	cl.t.Helper()
	for range 100 {
		cl.drivers[id].Tick()
		cl.settle()
		if cl.drivers[id].raft.Role() == raft.Leader {
			return
		}
	}
	cl.t.Fatalf("%v was not elected", id)
}

// answered is the answer that a proposer got. It is zero until the proposer gets an answer.
type answered struct {
	answered bool
	applied  Applied
	err      error
}

func (cl *cluster) propose(id raft.ID, command string) *answered {
	f := &answered{}
	cl.drivers[id].Propose([]Proposal{{Command: []byte(command), Answer: func(a Applied, err error) {
		if f.answered {
			cl.t.Errorf("the proposer of %q got two answers, want one", command)
		}
		*f = answered{true, a, err}
	}}})
	return f
}
