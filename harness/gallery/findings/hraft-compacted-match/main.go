// Command hraft-compacted-match starts three nodes of hashicorp/raft. A leader is cut off, stores TrailingLogs entries, and takes a snapshot.
// The exit code is 1 if it cannot commit a write together with its successor.
package main

import (
	"flag"
	"fmt"
	"io"
	"os"
	"slices"
	"time"

	"github.com/hashicorp/raft"
)

const patience = 30 * time.Second

var (
	trailing = flag.Uint64("trailing", 100, "the setting TrailingLogs; all others have their defaults")
	control  = flag.Bool("control", false, "store one entry less")
	debug    = flag.Bool("debug", false, "print the logs of the nodes")
)

func main() {
	flag.Parse()
	nodes := []*node{start("n1"), start("n2"), start("n3")}
	connect(nodes)

	var members raft.Configuration
	for _, n := range nodes {
		members.Servers = append(members.Servers, n.Server)
	}
	check(nodes[0].BootstrapCluster(members).Error())
	former, others := awaitLeader(nodes)
	check(former.Apply(nil, 0).Error())

	former.transport.DisconnectAll()
	for _, n := range others {
		n.transport.Disconnect(former.Address)
	}
	count := *trailing
	if *control {
		count--
	}
	former.store(count)
	check(former.Snapshot().Error())
	fmt.Printf("%s leads, is cut off, stores %d entries, and takes a snapshot\n", former.ID, count)

	leader, rest := awaitLeader(others)
	check(leader.Apply(nil, 0).Error())
	connect(nodes)
	await("a heartbeat", func() bool {
		_, id := former.LeaderWithID()
		return id == leader.ID
	})
	check(rest[0].Shutdown().Error())
	fmt.Printf("%s leads, %s follows it, and %s stops\n", leader.ID, former.ID, rest[0].ID)

	written := make(chan error)
	go func() { written <- leader.Apply(nil, 0).Error() }()
	select {
	case err := <-written:
		check(err)
		fmt.Println("the two nodes have committed a write")
	case <-time.After(patience):
		fmt.Printf("VIOLATION: a connected majority has committed no write for %v\n", patience)
		os.Exit(1)
	}
}

type node struct {
	raft.Server
	*raft.Raft
	transport *raft.InmemTransport
}

func start(id raft.ServerID) *node {
	config := raft.DefaultConfig()
	config.LocalID = id
	config.TrailingLogs = *trailing
	if !*debug {
		config.LogOutput = io.Discard
	}

	address, transport := raft.NewInmemTransport(raft.ServerAddress(id))
	log := raft.NewInmemStore()
	r, err := raft.NewRaft(config, &raft.MockFSM{}, log, log, raft.NewInmemSnapshotStore(), transport)
	check(err)
	return &node{raft.Server{ID: id, Address: address}, r, transport}
}

// store returns when the log has so many further entries.
func (n *node) store(count uint64) {
	last := n.LastIndex() + count
	for range count {
		n.Apply(nil, 0)
	}
	await("entries that the leader must store before it resigns", func() bool { return n.LastIndex() == last })
}

func connect(nodes []*node) {
	for _, from := range nodes {
		for _, to := range nodes {
			from.transport.Connect(to.Address, to.transport)
		}
	}
}

func awaitLeader(nodes []*node) (leader *node, others []*node) {
	i := -1
	await("a leader", func() bool {
		i = slices.IndexFunc(nodes, func(n *node) bool { return n.State() == raft.Leader })
		return i >= 0
	})
	return nodes[i], slices.Concat(nodes[:i], nodes[i+1:])
}

func await(what string, done func() bool) {
	for began := time.Now(); !done(); time.Sleep(10 * time.Millisecond) {
		if time.Since(began) > patience {
			panic("waited in vain for " + what)
		}
	}
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}
