package main

import (
	"context"
	"slices"
)

func (n *Node) isMember(id string) bool { return slices.Contains(n.members, id) }

// isRemoved reports whether a configuration without this node is committed. Until then, the others may need the node as their leader.
func (n *Node) isRemoved() bool { return !n.isMember(n.id) && n.membersIndex <= n.commit }

// hasQuorum reports whether a majority of the members agrees.
func (n *Node) hasQuorum(agrees func(id string) bool) bool {
	count := 0
	for _, id := range n.members {
		if agrees(id) {
			count++
		}
	}
	return count > len(n.members)/2
}

// membersAt returns the latest configuration up to an index, and its own index.
func (n *Node) membersAt(index int) ([]string, int) {
	for ; index > n.snapshot.Index; index-- {
		e := n.entry(index)
		if e.Op == "members" {
			return e.Members, index
		}
	}
	return n.snapshot.Members, n.snapshot.Index
}

func (n *Node) findMembers() { n.members, n.membersIndex = n.membersAt(n.lastIndex()) }

// changeMembers adds or removes one node, so that each old quorum overlaps each new one (thesis, §4.1).
func (n *Node) changeMembers(ctx context.Context, id string, add bool) error {
	n.mu.Lock()
	members := slices.DeleteFunc(slices.Clone(n.members), func(other string) bool { return other == id })
	if add {
		members = append(members, id)
	}

	p := newProposal(Entry{Op: "members", Members: members})
	allowed := n.mayChangeMembers() && len(members) > 0
	if n.role == leader && !allowed {
		p.done <- errRefused
	} else {
		n.propose(p)
	}
	n.mu.Unlock()

	return p.wait(ctx)
}

// mayChangeMembers allows one change at a time. An earlier leader may have begun a change that is not in this log, and only a commit in
// the current term rules that out.
func (n *Node) mayChangeMembers() bool {
	lastChangeCommitted := n.membersIndex <= n.commit
	if mistake("early-change") { // a new leader does not wait for its first commit; shows only with four nodes
		return lastChangeCommitted
	}
	if mistake("two-changes") { // does not wait for the last change
		return n.committedInTerm()
	}
	return n.committedInTerm() && lastChangeCommitted
}
