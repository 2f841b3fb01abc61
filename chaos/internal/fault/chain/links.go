package chain

import (
	"context"
	"slices"

	"raftlab/internal/backend/containers"
	"raftlab/internal/harness/control"
	"raftlab/internal/sets"
	"raftlab/internal/sleep"
)

func within(nodes []string) func(control.Link) bool { return between(nodes, nodes) }

func between(senders, receivers []string) func(control.Link) bool {
	return func(l control.Link) bool { return slices.Contains(senders, l.From) && slices.Contains(receivers, l.To) }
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

func touching(nodes ...string) func(control.Link) bool {
	return func(l control.Link) bool { return slices.Contains(nodes, l.From) || slices.Contains(nodes, l.To) }
}

// pass delivers what waits on some links, gives the receivers a moment, and reports whether anything of Raft waited.
func (c *Chain) pass(ctx context.Context, links func(control.Link) bool) bool {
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
