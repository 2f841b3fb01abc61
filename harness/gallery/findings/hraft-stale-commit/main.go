// Command hraft-stale-commit starts three nodes of hashicorp/raft with default settings and TCP. A former leader restarts with uncommitted
// entries, just after its successor has had one slow write to its log. The exit code is 1 if the state machines then differ.
package main

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/hashicorp/raft"
)

var (
	slow  = flag.Bool("slow", true, "delay the first write of the second leader to its log; false is a control")
	debug = flag.Bool("debug", false, "print the logs of the nodes")
)

func main() {
	flag.Parse()
	nodes := []*node{newNode("n1"), newNode("n2"), newNode("n3")}
	var members raft.Configuration
	for _, n := range nodes {
		n.start()
		members.Servers = append(members.Servers, n.Server)
	}
	check(nodes[0].raft.BootstrapCluster(members).Error())
	first := leaderFirst(nodes)
	others := nodes[1:]
	check(first.write("first").Error())
	awaitApplied(nodes, "first")

	for _, n := range others {
		n.stop()
	}
	first.write("uncommitted-1")
	if !errors.Is(first.write("uncommitted-2").Error(), raft.ErrLeadershipLost) {
		panic("the leader resigned before it stored the entries")
	}
	first.stop()
	fmt.Printf("%s leads, stores two entries that reach no other node, and stops\n", first.ID)

	for _, n := range others {
		n.isSlow.Store(*slow)
		n.start()
	}
	second := leaderFirst(others)
	check(second.write("acknowledged").Error())
	first.start()
	fmt.Printf("%s leads, and commits a write; %s starts\n", second.ID, first.ID)

	check(second.write("last").Error())
	awaitApplied(nodes, "last")
	for _, n := range nodes {
		fmt.Println(n.ID, "has applied", n.machine.commands())
	}
	if !slices.Equal(first.machine.commands(), second.machine.commands()) {
		fmt.Println("VIOLATION: the state machines differ")
		os.Exit(1)
	}
}

// leaderFirst waits for a leader, and moves it to the front.
func leaderFirst(nodes []*node) *node {
	i := -1
	await("a leader", func() bool {
		i = slices.IndexFunc(nodes, func(n *node) bool { return n.raft.State() == raft.Leader })
		return i >= 0
	})
	nodes[0], nodes[i] = nodes[i], nodes[0]
	return nodes[0]
}

func awaitApplied(nodes []*node, command string) {
	for _, n := range nodes {
		await("the command "+command, func() bool { return slices.Contains(n.machine.commands(), command) })
	}
}

func await(what string, done func() bool) {
	for began := time.Now(); !done(); time.Sleep(10 * time.Millisecond) {
		if time.Since(began) > time.Minute {
			panic("waited a minute for " + what)
		}
	}
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}
