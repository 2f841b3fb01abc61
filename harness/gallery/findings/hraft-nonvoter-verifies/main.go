// Command hraft-nonvoter-verifies starts three voters and a non-voter of hashicorp/raft, with default settings. During a transfer of the
// leadership, a partition leaves the old leader only the non-voter. The exit code is 1 if it then serves a stale read after VerifyLeader.
package main

import (
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

var withNonvoter = flag.Bool("nonvoter", true, "let the old leader reach the non-voter; false is a control")

func main() {
	flag.Parse()
	n1 := newNode("n1")
	n2 := newNode("n2")
	n3 := newNode("n3")
	n4 := newNode("n4")
	nodes := []*node{n1, n2, n3, n4}
	for _, n := range nodes {
		n.start(nodes)
	}

	check(n1.raft.BootstrapCluster(raft.Configuration{Servers: []raft.Server{{ID: "n1", Address: "n1"}}}).Error())
	n1.awaitLeadership()
	check(n1.raft.AddVoter("n2", "n2", 0, 0).Error())
	check(n1.raft.AddVoter("n3", "n3", 0, 0).Error())
	check(n1.raft.AddNonvoter("n4", "n4", 0, 0).Error())
	check(n1.raft.Apply([]byte("old"), 0).Error())
	fmt.Println(`n1 leads, and commits "old"; n4 is a non-voter`)

	// The request to take over is the last message that crosses the partition.
	for _, n := range []*node{n2, n3} {
		n.Disconnect("n1")
		n.Disconnect("n4")
	}
	n1.afterTimeoutNow = func() {
		n1.Disconnect("n2")
		n1.Disconnect("n3")
		if !*withNonvoter {
			n1.Disconnect("n4")
		}
	}
	n1.raft.LeadershipTransferToServer("n2", "n2")
	n2.awaitLeadership()
	check(n2.raft.Apply([]byte("new"), 0).Error())
	fmt.Println(`n1 hands over to n2, and is cut off from n2 and n3; n2 commits "new"`)

	time.Sleep(50 * time.Millisecond) // no reply of a voter is still on its way
	if err := n1.raft.VerifyLeader().Error(); err != nil {
		fmt.Println("n1 refuses the read:", err)
		return
	}
	fmt.Printf("VIOLATION: VerifyLeader succeeds at n1, which reads %q\n", n1.value.Load())
	os.Exit(1)
}

// node is its own transport and state machine, which has one value.
type node struct {
	*raft.InmemTransport
	raft            *raft.Raft
	value           atomic.Value
	afterTimeoutNow func()
}

func newNode(name raft.ServerAddress) *node {
	_, transport := raft.NewInmemTransport(name)
	return &node{InmemTransport: transport}
}

func (n *node) start(peers []*node) {
	for _, peer := range peers {
		n.Connect(peer.LocalAddr(), peer.InmemTransport)
	}

	config := raft.DefaultConfig()
	config.LocalID = raft.ServerID(n.LocalAddr())
	config.LogOutput = io.Discard
	store := raft.NewInmemStore()
	var err error
	n.raft, err = raft.NewRaft(config, n, store, store, raft.NewInmemSnapshotStore(), n)
	check(err)
}

func (n *node) awaitLeadership() {
	select {
	case <-n.raft.LeaderCh():
	case <-time.After(time.Minute):
		panic(n.LocalAddr() + " was not elected within a minute")
	}
}

func (n *node) TimeoutNow(id raft.ServerID, to raft.ServerAddress, q *raft.TimeoutNowRequest, a *raft.TimeoutNowResponse) error {
	defer n.afterTimeoutNow()
	return n.InmemTransport.TimeoutNow(id, to, q, a)
}

func (n *node) Apply(entry *raft.Log) any {
	n.value.Store(string(entry.Data))
	return nil
}

// The program ends before the first snapshot.
func (*node) Snapshot() (raft.FSMSnapshot, error) { return nil, errors.ErrUnsupported }
func (*node) Restore(io.ReadCloser) error         { return errors.ErrUnsupported }

func check(err error) {
	if err != nil {
		panic(err)
	}
}
