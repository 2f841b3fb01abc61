package main

import (
	"log"
	"time"
)

// follow accepts the sender of a request as the leader. It returns false for a deposed leader.
func (n *Node) follow(term int, sender string) bool {
	n.observeTerm(term)
	if term < n.term {
		return false
	}

	n.role, n.leaderID = follower, sender
	n.heardLeader = time.Now()
	n.resetElectionTimer()
	return true
}

func (n *Node) onAppend(r AppendRequest) Reply {
	// The log must match that of the leader up to the new entries (§5.3).
	switch {
	case !n.follow(r.Term, r.Leader):
		return Reply{Term: n.term}
	case r.PrevIndex > n.lastIndex():
		return Reply{Term: n.term, Next: n.lastIndex() + 1}
	case n.conflicts(r.PrevIndex, r.PrevTerm):
		return Reply{Term: n.term, Next: n.startOfTerm(r.PrevIndex)}
	}

	// Only a conflict truncates the log. A late request must not remove entries that this node has acknowledged since.
	for i, e := range r.Entries {
		index := r.PrevIndex + 1 + i
		if index > n.lastIndex() || n.conflicts(index, e.Term) {
			n.truncateAfter(index - 1)
			n.appendToLog(r.Entries[i:])
			break
		}
	}
	lastNew := r.PrevIndex + len(r.Entries)
	if mistake("always-truncate") { // cuts the log after the request, also without a conflict
		n.truncateAfter(max(lastNew, n.commit))
	}

	// Entries after those of the request may stem from a deposed leader.
	if mistake("commit-past-new") { // commits them too
		lastNew = n.lastIndex()
	}
	n.commitTo(min(r.Commit, lastNew))
	return Reply{Term: n.term, OK: true}
}

// onSnapshot keeps a log that already has the last entry of the snapshot (§7).
func (n *Node) onSnapshot(r SnapshotRequest) Reply {
	if !n.follow(r.Term, r.Leader) {
		return Reply{Term: n.term}
	}

	s := r.Snapshot
	hasEntries := s.Index <= n.commit || s.Index <= n.lastIndex() && n.termAt(s.Index) == s.Term
	if hasEntries {
		n.commitTo(s.Index)
	} else {
		log.Printf("installing snapshot %d from %s", s.Index, r.Leader)
		n.replaceLog(s, nil)
		n.restoreSnapshot()
	}
	return Reply{Term: n.term, OK: true}
}
