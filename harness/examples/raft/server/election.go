package main

import (
	"log"
	"time"
)

// campaign begins an election in a new term (§5.2).
func (n *Node) campaign() {
	n.role, n.leaderID = candidate, ""
	n.term, n.votedFor = n.term+1, n.id
	n.disk.SaveState(n.term, n.votedFor)
	n.resetElectionTimer()
	log.Printf("candidate in term %d", n.term)

	request := VoteRequest{Term: n.term, LastIndex: n.lastIndex(), LastTerm: n.lastTerm(), Candidate: n.id}
	for _, id := range n.members {
		if id != n.id {
			go n.askForVote(id, request)
		}
	}

	n.votes = map[string]bool{}
	n.countVote(n.id)
}

func (n *Node) askForVote(id string, request VoteRequest) {
	reply, err := call(id, "vote", request)
	if err != nil {
		return
	}

	n.mu.Lock()
	defer n.mu.Unlock()
	n.observeTerm(reply.Term)

	// The reply may be late, and a vote holds only for the term in which it was given.
	sameElection := n.term == request.Term
	if mistake("old-votes") { // counts a vote of an earlier election
		sameElection = true
	}
	if n.role == candidate && sameElection && reply.OK {
		n.countVote(id)
	}
}

func (n *Node) countVote(id string) {
	n.votes[id] = true
	if n.hasQuorum(func(id string) bool { return n.votes[id] }) {
		n.becomeLeader()
	}
}

func (n *Node) onVote(r VoteRequest) Reply {
	// A removed node gets no heartbeats. Its elections must not depose the leader (§6).
	hasLeader := n.role == leader || time.Since(n.heardLeader) < *electionTimeout
	if hasLeader && !n.isMember(r.Candidate) {
		return Reply{Term: n.term}
	}
	n.observeTerm(r.Term)

	// A leader needs all committed entries. The later last term wins, and only then the longer log (§5.4.1).
	upToDate := r.LastTerm > n.lastTerm() || r.LastTerm == n.lastTerm() && r.LastIndex >= n.lastIndex()
	if mistake("longest-log") { // compares only the lengths
		upToDate = r.LastIndex >= n.lastIndex()
	}
	votedForAnother := n.votedFor != "" && n.votedFor != r.Candidate
	if r.Term < n.term || !upToDate || votedForAnother {
		return Reply{Term: n.term}
	}

	n.votedFor = r.Candidate
	n.disk.SaveState(n.term, n.votedFor)
	n.resetElectionTimer()
	log.Printf("voted for %s in term %d", r.Candidate, n.term)
	return Reply{Term: n.term, OK: true}
}
