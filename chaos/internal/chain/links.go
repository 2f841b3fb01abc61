package chain

import (
	"context"
	"slices"
	"time"

	"raftlab/harness"
	"raftlab/internal/containers"
	"raftlab/internal/sets"
	"raftlab/internal/sleep"
)

func within(nodes []string) func(harness.Link) bool { return between(nodes, nodes) }

func between(senders, receivers []string) func(harness.Link) bool {
	return func(l harness.Link) bool { return slices.Contains(senders, l.From) && slices.Contains(receivers, l.To) }
}

func without(nodes []string, some ...string) []string {
	return sets.Filter(nodes, func(node string) bool { return !slices.Contains(some, node) })
}

func with(nodes []string, node string) []string { return append(without(nodes, node), node) }

// installGate does nothing on a backend without a tap.
func (c *Chain) installGate(ctx context.Context) {
	network, ok := c.Cluster.(containers.Tappable)
	if !ok {
		return
	}

	c.gate = &gate{nodes: c.Nodes, open: anyLink}
	c.removeGate = network.Listen(c.gate)
	c.fail(c.gate.tap.Intercept(ctx, true))
}

// connect divides the nodes into a group and the rest. Both parts can talk among themselves.
func (c *Chain) connect(ctx context.Context, group []string) {
	c.closeOnly(ctx, across(group))
}

func across(group []string) func(harness.Link) bool {
	return func(l harness.Link) bool { return slices.Contains(group, l.From) != slices.Contains(group, l.To) }
}

func touching(nodes ...string) func(harness.Link) bool {
	return func(l harness.Link) bool { return slices.Contains(nodes, l.From) || slices.Contains(nodes, l.To) }
}

// control is like connect, but the messages in the group wait for a call of pass, if the chain has a gate.
func (c *Chain) control(ctx context.Context, group []string) {
	if c.gate == nil {
		c.connect(ctx, group)
		return
	}
	c.closeOnly(ctx, touching(group...))
}

// closeOnly closes these links, and opens all others.
func (c *Chain) closeOnly(ctx context.Context, closes func(harness.Link) bool) {
	var links []harness.Link
	for _, from := range c.Nodes {
		for _, to := range without(c.Nodes, from) {
			links = append(links, harness.Link{From: from, To: to})
		}
	}
	links = sets.Filter(links, closes)

	if c.gate == nil {
		c.partition(ctx, links)
	} else {
		c.fail(c.gate.openOnly(ctx, func(l harness.Link) bool { return !slices.Contains(links, l) }))
	}
	c.closed = links
}

// pass delivers what waits on some links, gives the receivers a moment, and reports whether anything of Raft waited.
func (c *Chain) pass(ctx context.Context, links func(harness.Link) bool) bool {
	if c.gate == nil {
		return false
	}

	messages := c.gate.waiting(links)
	c.fail(c.gate.deliver(ctx, messages...))
	if len(ofRaft(messages)) == 0 {
		return false
	}

	sleep.For(ctx, reaction)
	return true
}

// partition cuts the new links before it heals the old ones, so that the two majorities are never connected.
func (c *Chain) partition(ctx context.Context, links []harness.Link) {
	if len(links) > 0 && slices.Equal(links, c.closed) {
		return
	}

	ctx, cancel := uninterrupted(ctx)
	defer cancel()
	c.noteBackOff()
	old := c.cuts
	c.cuts = nil
	if len(links) > 0 {
		cut, err := c.Cluster.(harness.Networker).Cut(ctx, links)
		c.fail(err)
		if cut != nil {
			c.cuts = append(c.cuts, cut)
		}
	}

	for _, cut := range old {
		if err := cut.Heal(ctx); err != nil {
			c.fail(err)
			c.cuts = append(c.cuts, cut) // Heal tries again
		}
	}
}

// noteBackOff is for a change of the partition. TCP doubles its timeout with each retransmission (RFC 6298, §5.5), so the next one can take as
// long as the link has been cut.
func (c *Chain) noteBackOff() {
	if len(c.closed) == 0 {
		c.cutSince = time.Now()
	} else if resent := time.Now().Add(time.Since(c.cutSince)); resent.After(c.resent) {
		c.resent = resent
	}
}
