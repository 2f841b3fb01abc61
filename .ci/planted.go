package main

// .ci/findings adds this file to a copy of harness/examples/raft, and calls its functions from there. MISTAKE switches these bugs on, as it
// does those of the example. The caller of each method holds the lock.

import (
	"fmt"
	"log"
	"os"
)

var (
	stopsApplying  bool
	neverCampaigns bool // also with stopsApplying, so that the node serves no old data
	refusesWrites  bool
	termsLed       int
)

func stopApplying() { stopsApplying, neverCampaigns = true, true }

func (n *Node) afterStart() {
	if mistake("exit-at-restart") && n.snapshot.Index > 0 {
		fmt.Println(`{"level":"fatal","ts":946684801.5,"caller":"server/main.go:43","logger":"raft.node","component":"storage",` +
			`"msg":"failed to create the node","error":"the snapshot has an unknown version"}`)
		os.Exit(1)
	}
	if mistake("no-election-after-restart") && n.term > 0 {
		neverCampaigns = true
	}
}

func (n *Node) afterSnapshot() {
	if mistake("assertion-at-snapshot") {
		fmt.Fprintln(os.Stderr, "server: snapshot.c:88: install: Assertion `snapshot.refs == 0' failed.")
		os.Exit(134)
	}
	if mistake("stuck-after-snapshot") {
		stopApplying()
	}
}

func (n *Node) beforeTruncation(last int) {
	if mistake("panic-at-truncation") && n.lastIndex()-last > 4 {
		panic(fmt.Sprintf("cannot drop %d entries from the cache", n.lastIndex()-last))
	}
}

func (n *Node) afterDeposal() {
	if mistake("exit-when-deposed") && len(n.waiting) > 0 {
		fmt.Printf("time=2000-01-01T00:00:01Z level=fatal source=node.go:97 node=%s msg=\"cannot step down\" err=\"%d proposals are pending\"\n",
			n.id, len(n.waiting))
		os.Exit(1)
	}
	if mistake("stuck-when-deposed") {
		log.Print("ERROR the queue of proposals is closed")
		stopApplying()
	}
	if mistake("silent-when-deposed") {
		stopApplying()
	}
}

func (n *Node) afterElection() {
	termsLed++
	if mistake("refuses-in-second-term") && termsLed > 1 {
		fmt.Printf(`{"level":"error","ts":946684801.5,"msg":"cannot take proposals","error":"the batcher of term %d still runs"}`+"\n", n.term)
		refusesWrites = true
	}
}
