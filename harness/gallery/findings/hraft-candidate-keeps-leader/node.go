package main

import (
	"bytes"
	"fmt"
	"net"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// node keeps its log and its term across restarts.
type node struct {
	raft.Server
	*raft.InmemStore
	raft    *raft.Raft
	network *network

	slowTerm       atomic.Uint64 // the first write of this term is slow, and sets it to 0
	failedRequests atomic.Int64
}

func newNode(id raft.ServerID) *node {
	return &node{Server: raft.Server{ID: id, Address: "127.0.0.1:0"}, InmemStore: raft.NewInmemStore()}
}

func (n *node) start() {
	listener, err := net.Listen("tcp", string(n.Address))
	check(err)
	n.network = &network{Listener: listener}
	transport := raft.NewNetworkTransport(n.network, 3, 10*time.Second, n)
	n.Address = transport.LocalAddr()

	config := raft.DefaultConfig()
	config.LocalID = n.ID
	config.LogOutput = n
	n.raft, err = raft.NewRaft(config, &raft.MockFSM{}, n, n, raft.NewInmemSnapshotStore(), transport)
	check(err)
}

// stop opens no further connection, as in a crash. Shutdown alone would send the missing entries to each follower (replicate in
// replication.go).
func (n *node) stop() {
	n.network.isDown.Store(true)
	check(n.raft.Shutdown().Error())
}

func (n *node) leads() bool { return n.raft.State() == raft.Leader }

// Write receives the lines that the node logs.
func (n *node) Write(line []byte) (int, error) {
	if bytes.Contains(line, []byte("failed to appendEntries")) {
		n.failedRequests.Add(1)
	}
	if *debug {
		fmt.Printf("%s: %s", n.ID, line)
	}
	return len(line), nil
}

// SetUint64 stores the current term, or that of a vote.
func (n *node) SetUint64(key []byte, term uint64) error {
	if term > 0 && n.slowTerm.CompareAndSwap(term, 0) {
		time.Sleep(*slow)
	}
	return n.InmemStore.SetUint64(key, term)
}

// network is plain TCP.
type network struct {
	net.Listener
	isDown atomic.Bool
}

func (n *network) Dial(to raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	if n.isDown.Load() {
		return nil, net.ErrClosed
	}
	return net.DialTimeout("tcp", string(to), timeout)
}
