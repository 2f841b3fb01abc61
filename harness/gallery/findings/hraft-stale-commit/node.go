package main

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// node keeps its log across restarts.
type node struct {
	raft.Server
	*raft.InmemStore
	raft    *raft.Raft
	machine *machine

	leads, isSlow  atomic.Bool
	failedRequests atomic.Int64
}

func newNode(id raft.ServerID) *node {
	return &node{Server: raft.Server{ID: id, Address: "127.0.0.1:0"}, InmemStore: raft.NewInmemStore()}
}

func (n *node) start() {
	transport, err := raft.NewTCPTransport(string(n.Address), nil, 3, 10*time.Second, n)
	check(err)
	n.Address = transport.LocalAddr()

	config := raft.DefaultConfig()
	config.LocalID, config.LogOutput = n.ID, n
	n.machine = &machine{}
	n.raft, err = raft.NewRaft(config, n.machine, n, n, raft.NewInmemSnapshotStore(), transport)
	check(err)
}

func (n *node) stop() { check(n.raft.Shutdown().Error()) }

func (n *node) write(command string) raft.Future { return n.raft.Apply([]byte(command), 0) }

// Write receives the lines that the node logs.
func (n *node) Write(line []byte) (int, error) {
	switch {
	case bytes.Contains(line, []byte("entering leader state")):
		n.leads.Store(true)
	case bytes.Contains(line, []byte("failed to appendEntries")):
		n.failedRequests.Add(1)
	}
	if *debug {
		fmt.Printf("%s: %s", n.ID, line)
	}
	return len(line), nil
}

// StoreLogs ends the slow write while the leader backs off from the stopped node. After seven failed requests, this backoff begins within
// 100 ms, and lasts 320 ms (replicate and replicateTo in replication.go).
func (n *node) StoreLogs(entries []*raft.Log) error {
	if n.leads.Load() && n.isSlow.Swap(false) {
		began := time.Now()
		await("seven failed requests", func() bool { return n.failedRequests.Load() >= 7 })
		time.Sleep(150 * time.Millisecond)
		fmt.Printf("%s is elected, and needs %.1f s to store its no-op\n", n.ID, time.Since(began).Seconds())
	}
	return n.InmemStore.StoreLogs(entries)
}

// machine lists the commands that it has applied.
type machine struct {
	mu      sync.Mutex
	applied []string
}

func (m *machine) Apply(entry *raft.Log) any {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.applied = append(m.applied, string(entry.Data))
	return nil
}

func (m *machine) commands() []string {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.Clone(m.applied)
}

// The program ends before the first snapshot.
func (*machine) Snapshot() (raft.FSMSnapshot, error) { return nil, errors.ErrUnsupported }
func (*machine) Restore(io.ReadCloser) error         { return errors.ErrUnsupported }
