// Command hraft-candidate-keeps-leader starts three nodes of hashicorp/raft with default settings and TCP. The leader stops while a follower
// needs some seconds to store a new term. The exit code is 1 if the other two nodes then elect no leader.
package main

import (
	"flag"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/hashicorp/raft"
)

var (
	slow  = flag.Duration("slow", 3*time.Second, "time of the one slow write; 500ms is a control")
	wait  = flag.Duration("wait", 30*time.Second, "time in which the two nodes must elect a leader")
	debug = flag.Bool("debug", false, "print the logs of the nodes")
)

func main() {
	flag.Parse()
	nodes := startCluster()
	other := nodes[0]
	leader := nodes[1]
	late := nodes[2]

	late.stop()
	check(other.raft.LeadershipTransferToServer(leader.ID, leader.Address).Error())
	await("the transfer", leader.leads)
	check(leader.raft.Barrier(0).Error())
	fmt.Printf("%s stops, and misses the election of %s\n", late.ID, leader.ID)

	// After eleven failed requests, the next entries wait for 5.12 s, and a heartbeat for at most 0.5 s (replicateTo and heartbeat in
	// replication.go). So a heartbeat brings the new term.
	await("eleven failed requests", func() bool { return leader.failedRequests.Load() >= 11 })
	late.slowTerm.Store(leader.raft.CurrentTerm())
	late.start()
	await("the slow write", func() bool { return late.slowTerm.Load() == 0 })

	time.Sleep(*slow - 300*time.Millisecond) // an election during the write would succeed
	fmt.Printf("%s starts, and needs %v to store the new term; just before the end, %s stops\n", late.ID, *slow, leader.ID)
	leader.stop()
	await("the end of the slow write", func() bool { return late.raft.CurrentTerm() >= leader.raft.CurrentTerm() })

	hasLeader := func() bool { return other.leads() || late.leads() }
	if within(*wait, hasLeader) {
		fmt.Println("the other two elect a leader")
		return
	}
	_, believed := late.raft.LeaderWithID()
	fmt.Printf("VIOLATION: %s and %s are connected, but have had no leader for %v; %s is a %v, and takes %s for the leader\n",
		other.ID, late.ID, *wait, late.ID, late.raft.State(), believed)

	late.stop()
	late.start()
	await("a leader after the restart", hasLeader)
	fmt.Println(late.ID, "restarts, and they elect a leader")
	os.Exit(1)
}

// startCluster returns three nodes with equal logs. The first one leads.
func startCluster() []*node {
	nodes := []*node{newNode("n1"), newNode("n2"), newNode("n3")}
	var members raft.Configuration
	for _, n := range nodes {
		n.start()
		members.Servers = append(members.Servers, n.Server)
	}

	first := nodes[0] // no other node knows the members, so no other one campaigns
	check(first.raft.BootstrapCluster(members).Error())
	await("a leader", first.leads)
	check(first.raft.Barrier(0).Error())

	lags := func(n *node) bool { return n.raft.LastIndex() < first.raft.LastIndex() }
	await("equal logs", func() bool { return !slices.ContainsFunc(nodes, lags) })
	return nodes
}

func within(limit time.Duration, done func() bool) bool {
	for began := time.Now(); !done(); time.Sleep(10 * time.Millisecond) {
		if time.Since(began) > limit {
			return false
		}
	}
	return true
}

func await(what string, done func() bool) {
	if !within(time.Minute, done) {
		panic("waited a minute for " + what)
	}
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}
