package main

import (
	"log"
	"math/rand/v2"
	"slices"
	"time"
)

const (
	heartbeat       = 50 * time.Millisecond
	electionTimeout = 300 * time.Millisecond
	batchMax        = 256
)

type entry struct {
	Term    int
	Leader  string // answers the request
	Request message
}

type node struct {
	id    string
	peers []string

	term     int
	vote     string
	leader   string
	deadline time.Time // for the next election
	log      []entry   // begins with an empty entry
	commit   int
	data     map[int]int

	votes       map[string]bool // of a candidate
	next, match map[string]int  // of a leader
}

func newNode(init message) *node {
	n := &node{id: init.Body.NodeID, log: []entry{{}}, data: map[int]int{}}
	n.peers = slices.DeleteFunc(init.Body.NodeIDs, func(id string) bool { return id == n.id })
	n.postponeElection()
	n.reply(init, body{Type: "init_ok"})
	return n
}

func (n *node) last() int                 { return len(n.log) - 1 }
func (n *node) isMajority(count int) bool { return 2*count > len(n.peers)+1 }

func (n *node) postponeElection() {
	n.deadline = time.Now().Add(electionTimeout + rand.N(electionTimeout))
}

func (n *node) enterTerm(term int) {
	if n.leader == n.id {
		n.postponeElection()
	}
	n.term = term
	n.vote = ""
	n.leader = ""
	n.votes = nil
}

func (n *node) tick() {
	if n.leader == n.id {
		n.replicate()
		return
	}
	if time.Now().Before(n.deadline) {
		return
	}

	n.enterTerm(n.term + 1)
	n.vote = n.id
	n.votes = map[string]bool{n.id: true}
	n.postponeElection()
	log.Printf("became candidate at term %d", n.term)
	for _, peer := range n.peers {
		n.send(peer, body{Type: "vote", Term: n.term, Index: n.last(), IndexTerm: n.log[n.last()].Term})
	}
}

func (n *node) handle(m message) {
	if m.Body.Term > n.term {
		n.enterTerm(m.Body.Term)
		log.Printf("became follower at term %d", n.term)
	}

	isCurrent := m.Body.Term == n.term
	switch kind := m.Body.Type; {
	case kind == "read" || kind == "write" || kind == "cas":
		n.serve(m)
	case kind == "append" && !isCurrent:
		n.send(m.Src, body{Type: "appended", Term: n.term})
	case !isCurrent:
	case kind == "vote":
		n.considerVote(m)
	case kind == "voted" && n.votes != nil:
		n.countVote(m.Src)
	case kind == "append":
		n.follow(m)
	case kind == "appended" && n.leader == n.id:
		n.countReplica(m)
	}
}

func (n *node) considerVote(m message) {
	lastTerm := n.log[n.last()].Term
	isUpToDate := m.Body.IndexTerm > lastTerm || m.Body.IndexTerm == lastTerm && m.Body.Index >= n.last()
	if n.vote == "" && isUpToDate {
		n.vote = m.Src
		n.postponeElection()
		n.send(m.Src, body{Type: "voted", Term: n.term})
	}
}

func (n *node) countVote(voter string) {
	n.votes[voter] = true
	if !n.isMajority(len(n.votes)) {
		return
	}

	log.Printf("became leader at term %d", n.term)
	n.leader = n.id
	n.votes = nil
	n.next = map[string]int{}
	n.match = map[string]int{}
	for _, peer := range n.peers {
		n.next[peer] = len(n.log)
	}

	n.log = append(n.log, entry{Term: n.term}) // it commits the entries of earlier terms
	n.replicate()
}

func (n *node) replicate() {
	for _, peer := range n.peers {
		previous := n.next[peer] - 1
		entries := n.log[previous+1 : min(previous+1+batchMax, len(n.log))]
		n.next[peer] += len(entries)
		n.send(peer, body{Type: "append", Term: n.term, Index: previous, IndexTerm: n.log[previous].Term, Entries: entries, Commit: n.commit})
	}
}

func (n *node) follow(m message) {
	n.leader = m.Src
	n.votes = nil
	n.postponeElection()

	index := m.Body.Index
	if index > n.last() || n.log[index].Term != m.Body.IndexTerm {
		n.send(m.Src, body{Type: "appended", Term: n.term, Index: n.commit})
		return
	}

	for _, e := range m.Body.Entries {
		index++
		if index > n.last() || n.log[index].Term != e.Term {
			n.log = append(n.log[:index], e)
		}
	}
	n.commitUpTo(min(m.Body.Commit, index))
	n.send(m.Src, body{Type: "appended", Term: n.term, Index: index, Accepted: true})
}

func (n *node) countReplica(m message) {
	index := m.Body.Index
	if !m.Body.Accepted {
		n.next[m.Src] = max(index, n.match[m.Src]) + 1
		return
	}

	n.match[m.Src] = max(index, n.match[m.Src])
	replicas := 1
	for _, matched := range n.match {
		if matched >= index {
			replicas++
		}
	}
	if n.isMajority(replicas) && n.log[index].Term == n.term { // only entries of its own term commit by counting (§5.4.2)
		n.commitUpTo(index)
	}
}

func (n *node) commitUpTo(index int) {
	for n.commit < index {
		n.commit++
		e := n.log[n.commit]
		if e.Leader == "" {
			continue
		}

		result := n.execute(e.Request.Body)
		if e.Leader == n.id {
			n.reply(e.Request, result)
		}
	}
}
