package main

import (
	"log"
	"time"
)

// progress is what a leader knows about one follower.
type progress struct {
	next, match int       // nextIndex and matchIndex of Figure 2
	inFlight    int       // requests without a reply
	readRound   int       // the latest round of reads that the follower has confirmed
	answered    time.Time // when its last reply came
}

// sentRequest is what a leader remembers of a request until the reply comes.
type sentRequest struct {
	term, readRound, lastIndex int
}

func (n *Node) becomeLeader() {
	log.Printf("leader in term %d, last index %d, commit %d", n.term, n.lastIndex(), n.commit)
	n.role, n.leaderID = leader, n.id
	n.peers = map[string]*progress{}
	for _, id := range n.members {
		n.peer(id)
	}

	// A leader learns what is committed by committing an entry of its own term (§8).
	n.replicate([]Entry{{Index: n.lastIndex() + 1, Term: n.term, Op: "noop"}})
}

// peer returns the progress of a follower. At first, the leader assumes that the follower has the whole log.
func (n *Node) peer(id string) *progress {
	if n.peers[id] == nil {
		n.peers[id] = &progress{next: n.lastIndex() + 1}
	}
	return n.peers[id]
}

func (n *Node) replicate(entries []Entry) {
	n.appendToLog(entries)
	n.sendToIdleFollowers()
	n.advanceCommit()
}

// sendToIdleFollowers skips a follower with an open request, since its reply causes the next request.
func (n *Node) sendToIdleFollowers() {
	for _, id := range n.members {
		if id != n.id && n.peer(id).inFlight == 0 {
			n.send(id)
		}
	}
}

func (n *Node) sendHeartbeats() {
	for _, id := range n.members {
		if id != n.id {
			n.send(id)
		}
	}
}

func (n *Node) send(id string) {
	p := n.peer(id)
	rpc, request, last := n.nextRequest(p)
	sent := sentRequest{term: n.term, readRound: n.readRound, lastIndex: last}

	p.inFlight++
	go func() {
		reply, err := call(id, rpc, request)

		n.mu.Lock()
		defer n.mu.Unlock()
		p.inFlight--
		if err == nil {
			n.onReply(id, sent, reply)
		}
	}()
}

// nextRequest returns the next entries for a follower, or the snapshot that has replaced them (§7).
func (n *Node) nextRequest(p *progress) (rpc string, request any, last int) {
	prev := min(p.next-1, n.lastIndex())
	if prev < n.snapshot.Index {
		return "snapshot", SnapshotRequest{Term: n.term, Leader: n.id, Snapshot: n.snapshot}, n.snapshot.Index
	}

	last = min(prev+*batchMax, n.lastIndex())
	request = AppendRequest{
		Term:      n.term,
		PrevIndex: prev,
		PrevTerm:  n.termAt(prev),
		Commit:    n.commit,
		Leader:    n.id,
		Entries:   n.entries(prev+1, last),
	}
	return "append", request, last
}

func (n *Node) onReply(id string, sent sentRequest, reply Reply) {
	n.observeTerm(reply.Term)
	if n.role != leader || n.term != sent.term {
		return
	}

	p := n.peer(id)
	p.readRound = max(p.readRound, sent.readRound)
	p.answered = time.Now()

	// The reply confirms only the entries of its request. The log may have grown since.
	confirmed := sent.lastIndex
	if mistake("match-from-log") { // takes the present end of the log for the end of the request
		confirmed = n.lastIndex()
	}
	if reply.OK {
		p.match = max(p.match, confirmed)
		p.next = p.match + 1
		n.advanceCommit()
	} else {
		p.next = max(1, reply.Next)
		p.match = min(p.match, p.next-1)
	}
	n.changed.Broadcast()

	stillLeadsIt := n.role == leader && n.isMember(id)
	hasNews := p.next <= n.lastIndex() || p.readRound < n.readRound
	if stillLeadsIt && hasNews && p.inFlight == 0 {
		n.send(id)
	}
}

func (n *Node) advanceCommit() {
	for index := n.lastIndex(); index > n.commit; index-- {
		// Only entries of the current term are committed by counting replicas (§5.4.2). An older entry can still be
		// overwritten although a majority has it, as Figure 8 shows.
		ownTerm := n.termAt(index) == n.term
		if mistake("figure-8") { // also counts the replicas of an older entry
			ownTerm = true
		}
		hasEntry := func(id string) bool { return id == n.id || n.peer(id).match >= index }
		if ownTerm && n.hasQuorum(hasEntry) {
			n.commitTo(index)
		}
	}

	if n.isRemoved() {
		log.Printf("stepping down: removed")
		n.role, n.leaderID = follower, ""
	}
}

// committedInTerm reports whether an entry of the current term is committed. Until then, the commit index of a leader may be too low.
func (n *Node) committedInTerm() bool { return n.termAt(n.commit) == n.term }
