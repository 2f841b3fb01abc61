package main

import "context"

// proposal is an entry for which a client waits.
type proposal struct {
	entry Entry
	done  chan error
}

func newProposal(e Entry) *proposal { return &proposal{entry: e, done: make(chan error, 1)} }

// wait returns the result of the entry. After a timeout, the entry may still be committed.
func (p *proposal) wait(ctx context.Context) error {
	select {
	case err := <-p.done:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

// write returns when the entry is applied.
func (n *Node) write(ctx context.Context, e Entry) error {
	p := newProposal(e)
	select {
	case n.proposals <- p:
		return p.wait(ctx)
	default:
		return errRefused
	}
}

// batchProposals gives all waiting writes one fsync.
func (n *Node) batchProposals() {
	for first := range n.proposals {
		n.mu.Lock()
		batch := []*proposal{first}
		for len(n.proposals) > 0 {
			batch = append(batch, <-n.proposals)
		}
		n.propose(batch...)
		n.mu.Unlock()
	}
}

func (n *Node) propose(batch ...*proposal) {
	if n.role != leader {
		for _, p := range batch {
			p.done <- errNotLeader
		}
		return
	}

	var entries []Entry
	for i, p := range batch {
		p.entry.Index, p.entry.Term = n.lastIndex()+1+i, n.term
		n.waiting[p.entry.Index] = p
		entries = append(entries, p.entry)
	}
	n.replicate(entries)
}

// acknowledge answers the client that waits for an index, which has just been applied.
func (n *Node) acknowledge(index int, result error) {
	p := n.waiting[index]
	if p == nil {
		return
	}
	delete(n.waiting, index)

	// A later leader may have put another entry at this index.
	sameEntry := p.entry.Term == n.termAt(index)
	if mistake("ack-by-index") { // takes any entry for the client's own
		sameEntry = true
	}
	if !sameEntry {
		result = errRefused
	}
	p.done <- result
}
