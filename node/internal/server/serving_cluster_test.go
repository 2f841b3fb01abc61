package server

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"time"

	"raftlab/internal/node/faultfs"
	"raftlab/node"
	"raftlab/node/internal/kv"
	"raftlab/node/internal/wal"
	"raftlab/node/storage"
	"raftlab/raft"
)

var threeIDs = []raft.ID{1, 2, 3}

// servingCluster has three nodes that can restart, with faults of links and disks. It needs virtual time.
type servingCluster struct {
	t     *testing.T
	seed  uint64
	plant func(*node.Node) Node // returns the node that a server gets; may be nil
	disks map[raft.ID]*faultfs.Mem
	logs  map[raft.ID]*wal.Log

	electionTicks int

	mu      sync.Mutex
	members map[raft.ID]*member
	faults  faults
}

// faults are indexed by the id of a node.
type faults struct {
	mute, deaf, cannotForward, hungDisk [4]bool

	syncTime time.Duration // of each disk
}

func startServing(t *testing.T, seed uint64, plant func(*node.Node) Node) *servingCluster {
	return startServingWith(t, seed, plant, 10)
}

func startServingWith(t *testing.T, seed uint64, plant func(*node.Node) Node, electionTicks int) *servingCluster {
	c := &servingCluster{
		t: t, seed: seed, plant: plant, electionTicks: electionTicks,
		disks: map[raft.ID]*faultfs.Mem{}, logs: map[raft.ID]*wal.Log{}, members: map[raft.ID]*member{},
	}
	var voters []raft.Member
	for _, id := range threeIDs {
		voters = append(voters, raft.Member{ID: id, Address: fmt.Sprintf("%v:8000", id)})
	}

	for _, m := range voters {
		c.disks[m.ID] = faultfs.NewMem()
		log, err := wal.Create(c.disks[m.ID], "data", wal.Identity{ID: m.ID, Address: m.Address}, smallFiles)
		c.must(err)
		_, err = storage.Bootstrap(log, testCluster, voters...)
		c.must(errors.Join(err, log.Close()))
		c.start(m.ID)
	}
	t.Cleanup(func() {
		c.inject(faults{})
		for _, id := range threeIDs {
			c.stop(id)
		}
		time.Sleep(time.Second) // the last messages arrive
	})

	for _, id := range threeIDs {
		eventually(t, "each node is ready", func() bool { return c.call(id, "GET", "/readyz").code == 200 })
	}
	return c
}

var smallFiles = wal.Sizes{Chunk: 4096}

func (c *servingCluster) must(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

func (c *servingCluster) start(id raft.ID) {
	disk := faultfs.Hook{FS: c.disks[id], Before: func(op faultfs.Op, name string) error {
		if op != faultfs.OpSync || !strings.Contains(name, ".wal") {
			return nil
		}
		time.Sleep(c.active().syncTime)
		for c.active().hungDisk[id] {
			time.Sleep(100 * time.Millisecond)
		}
		return nil
	}}
	log, found, err := wal.Open(disk, "data", smallFiles)
	c.must(err)
	directory, err := storage.Join(log, found, disk, "data")
	c.must(err)

	c.seed += 1 << 32 // each start needs other random numbers
	quiet := slog.New(slog.DiscardHandler)
	m := &member{id: id, address: found.Identity.Address, store: kv.New()}
	m.node, err = node.Start(node.Config{
		ID: id, Address: m.address, Storage: directory, Transport: faultyPort{c, id}, StateMachine: m.store, Logger: quiet,
		TickEvery: 50 * time.Millisecond, Raft: raft.Config{Seed: c.seed, HeartbeatTicks: 2, ElectionTicks: c.electionTicks},
	})
	c.must(err)

	config := Config{Node: m.node, Store: m.store, Logger: quiet}
	if c.plant != nil {
		config.Node = c.plant(m.node)
	}
	m.server, err = New(config)
	c.must(err)

	c.mu.Lock()
	defer c.mu.Unlock()
	c.members[id], c.logs[id] = m, log
}

func (c *servingCluster) stop(id raft.ID) {
	c.member(id).server.Close()
	c.member(id).node.Stop()
	c.must(c.logs[id].Close())
}

func (c *servingCluster) member(id raft.ID) *member {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.members[id]
}

func (c *servingCluster) inject(f faults) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.faults = f
}

func (c *servingCluster) active() faults {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.faults
}

func (c *servingCluster) call(id raft.ID, method, path string) reply {
	return callHandler(c.member(id).server, method, path, "v")
}

// faultyPort is the transport of one node of a servingCluster.
type faultyPort struct {
	cluster *servingCluster
	self    raft.ID
}

const linkDelay = 5 * time.Millisecond

func (faultyPort) Start(*node.Node)         {}
func (faultyPort) SetMembers([]raft.Member) {}
func (faultyPort) SendSnapshot(context.Context, raft.Message, int64, io.Reader) error {
	return errors.New("no snapshot is sent in these tests")
}

func (p faultyPort) reaches(to raft.ID) bool {
	f := p.cluster.active()
	return !f.mute[p.self] && !f.deaf[to] && p.cluster.member(to) != nil
}

func (p faultyPort) Send(messages []raft.Message) {
	for _, m := range messages {
		if p.reaches(m.To) {
			time.AfterFunc(linkDelay, func() { p.cluster.member(m.To).node.Step(m) })
		}
	}
}

func (p faultyPort) Request(ctx context.Context, to raft.ID, request []byte) ([]byte, bool, error) {
	if !p.reaches(to) || p.cluster.active().cannotForward[p.self] {
		return nil, false, errors.New("connection refused")
	}

	replies := make(chan []byte, 1)
	p.cluster.member(to).node.Serve(request, func(reply []byte) { replies <- reply })
	select {
	case reply := <-replies:
		return reply, true, nil
	case <-ctx.Done():
		return nil, true, ctx.Err()
	}
}
