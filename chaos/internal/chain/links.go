package chain

import (
	"context"
	"slices"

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
	if c.gate == nil {
		c.partition(ctx, group)
		return
	}

	inside := within(group)
	outside := within(without(c.Nodes, group...))
	c.fail(c.gate.openOnly(ctx, func(l harness.Link) bool { return inside(l) || outside(l) }))
}

// control is like connect, but the messages in the group wait for a call of pass, if the chain has a gate.
func (c *Chain) control(ctx context.Context, group []string) {
	if c.gate == nil {
		c.partition(ctx, group)
		return
	}
	c.fail(c.gate.openOnly(ctx, within(without(c.Nodes, group...))))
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
func (c *Chain) partition(ctx context.Context, group []string) {
	var links []harness.Link
	for _, inside := range sets.Intersect(c.Nodes, group) {
		for _, outside := range without(c.Nodes, group...) {
			links = append(links, harness.Link{From: inside, To: outside}, harness.Link{From: outside, To: inside})
		}
	}
	if len(links) > 0 && slices.Equal(links, c.cutLinks) {
		return
	}

	ctx, cancel := uninterrupted(ctx)
	defer cancel()
	old := c.cuts
	c.cuts = nil
	c.cutLinks = links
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
