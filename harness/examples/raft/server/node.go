package main

import (
	"log"
	"math/rand/v2"
	"sync"
	"time"
)

type Role string

const (
	follower  Role = "follower"
	candidate Role = "candidate"
	leader    Role = "leader"
)

// Node has the state of Figure 2. One mutex guards it all: each request, reply and timer takes it, and the methods that they call assume it.
type Node struct {
	mu        sync.Mutex
	changed   *sync.Cond // wakes the reads that wait
	id        string
	disk      *Disk
	proposals chan *proposal

	// Persisted before the node answers.
	term     int
	votedFor string
	snapshot Snapshot
	log      []Entry // the entries after the snapshot

	// Lost in a crash.
	role             Role
	leaderID         string
	heardLeader      time.Time
	electionDeadline time.Time
	commit, applied  int
	members          []string          // the latest configuration in the log
	membersIndex     int               // its index
	waiting          map[int]*proposal // by index

	// The state machine.
	data map[string]string
	hash uint32

	// Only in a candidate.
	votes map[string]bool

	// Only in a leader.
	peers     map[string]*progress
	readRound int // grows with each read
}

// newNode returns a follower with the state that is on the disk.
func newNode(id string, members []string, dir string) *Node {
	n := &Node{
		id:        id,
		disk:      &Disk{dir: dir},
		proposals: make(chan *proposal, 1024),
		snapshot:  Snapshot{Members: members},
		role:      follower,
		waiting:   map[int]*proposal{},
	}
	n.changed = sync.NewCond(&n.mu)

	n.load()
	n.resetElectionTimer()
	return n
}

// runTimers sends heartbeats and begins elections.
func (n *Node) runTimers() {
	for {
		n.mu.Lock()
		pause := *heartbeatInterval
		switch {
		case n.role == leader:
			n.sendHeartbeats()
		case time.Now().Before(n.electionDeadline):
			pause = min(pause, time.Until(n.electionDeadline))
		case !n.isRemoved():
			n.campaign()
		}
		n.changed.Broadcast()
		n.mu.Unlock()

		time.Sleep(pause)
	}
}

// resetElectionTimer draws a random timeout, which makes split votes rare (§5.2).
func (n *Node) resetElectionTimer() {
	n.electionDeadline = time.Now().Add(*electionTimeout + rand.N(*electionTimeout))
}

// observeTerm makes the node a follower if a request or a reply has a newer term (§5.1).
func (n *Node) observeTerm(term int) {
	if term <= n.term {
		return
	}
	if n.role == leader {
		log.Printf("stepping down: term %d", term)
		n.resetElectionTimer()
	}

	n.role, n.leaderID = follower, ""
	n.term, n.votedFor = term, ""
	n.disk.SaveState(n.term, n.votedFor)
}
