package chain

import (
	"context"
	"slices"

	"raftlab/internal/harness/control"
	"raftlab/internal/sets"
	"raftlab/internal/sleep"
)

// This file decides which nodes hear each other.

// cut separates a node from all others, or from one peer.
type cut struct {
	word Word // Cut, Deaf, Mute or stepwise
	node string
	peer string
}

// stepwise is no fault: the gate keeps the messages of the node until the chain passes them.
const stepwise Word = "stepwise"

var cutWords = Item{Bare, Cut, Deaf, Mute}

func (c *Chain) cut(ctx context.Context, word Word, nodes []string) {
	c.linked = slices.DeleteFunc(c.linked, touching(nodes...))
	for _, node := range nodes {
		if !slices.Contains(c.cuts, cut{word: word, node: node}) {
			c.cuts = append(c.cuts, cut{word: word, node: node})
		}
	}
	c.applyCuts(ctx)
}

// applyCuts leaves only the cuts of steps.
func (c *Chain) applyCuts(ctx context.Context) {
	var wanted []Order
	var held []string
	for _, cut := range c.cuts {
		if cut.word == stepwise {
			held = append(held, cut.node)
			continue
		}

		isApart := func(peer string) bool { return !slices.Contains(c.linked, control.Link{From: cut.node, To: peer}) }
		peers := sets.Filter(without(c.Nodes, cut.node), isApart)
		if cut.peer != "" {
			peers = sets.Intersect(peers, []string{cut.peer})
		}
		wanted = append(wanted, Order{Step: Step{Does: cut.word}, Nodes: []string{cut.node}, Peers: peers})
	}

	c.divide(ctx, wanted, func(l control.Link) bool { return touching(held...)(l) && !slices.Contains(c.linked, l) })
}

// connect divides the nodes into a group and the rest. Both parts can talk among themselves.
func (c *Chain) connect(ctx context.Context, group []string) { c.divide(ctx, c.around(group), noLink) }

// control is like connect, but the messages in the group wait for a call of pass, if the chain has a gate.
func (c *Chain) control(ctx context.Context, group []string) {
	c.divide(ctx, c.around(group), within(group))
}

// holdAll keeps the partitions, and lets all other messages wait too, if the chain has a gate.
func (c *Chain) holdAll(ctx context.Context) { c.hold(ctx, anyLink) }

func (c *Chain) around(group []string) []Order {
	return []Order{{Step: Step{Does: Bare}, Nodes: without(c.Nodes, group...), Peers: sets.Intersect(c.Nodes, group)}}
}

// divide injects the wanted partitions before it heals the others, so that two majorities are never connected.
func (c *Chain) divide(ctx context.Context, wanted []Order, held func(control.Link) bool) {
	obsolete := sets.Filter(c.inForce, func(f *Injection) bool { return cutWords.Has(f.Word) })
	c.holdAll(ctx) // so that the messages of several healed partitions keep their order

	for _, o := range wanted {
		inForce := slices.IndexFunc(obsolete, func(f *Injection) bool {
			return f.Word == o.Does && slices.Equal(f.Nodes, o.Nodes) && slices.Equal(f.Peers, o.Peers)
		})
		if inForce >= 0 {
			obsolete = slices.Delete(obsolete, inForce, inForce+1)
		} else if len(o.Peers) > 0 {
			c.orderCut(ctx, o)
		}
	}

	c.end(ctx, obsolete)
	c.hold(ctx, held)
}

func (c *Chain) orderCut(ctx context.Context, o Order) {
	if c.gate != nil {
		o.Gate = c.gate.cut
	}
	c.order(ctx, o)
}

// hold closes these links at the gate, and opens the others unless they are cut.
func (c *Chain) hold(ctx context.Context, links func(control.Link) bool) {
	if c.gate != nil {
		held := sets.Filter(c.links(), links)
		c.held = held
		c.fail(c.gate.openOnly(ctx, func(l control.Link) bool { return !slices.Contains(held, l) }))
	}
}

// closed returns the links that carry no message now.
func (c *Chain) closed() []control.Link {
	closed := slices.Clone(c.held)
	for _, f := range c.inForce {
		closed = append(closed, f.Cut...)
	}
	return sets.Intersect(c.links(), closed)
}

func (c *Chain) links() (all []control.Link) {
	for _, from := range c.Nodes {
		for _, to := range without(c.Nodes, from) {
			all = append(all, control.Link{From: from, To: to})
		}
	}
	return all
}

// link gives two nodes the time for a few messages, before the next step lets others take part.
func (c *Chain) link(ctx context.Context, node, peer string) {
	if !c.openLink(ctx, node, peer) {
		c.miss("the link action needs another node that %s is partitioned from", node)
		return
	}
	sleep.For(ctx, c.arrival())
}

// openLink reports whether the link was closed.
func (c *Chain) openLink(ctx context.Context, node, peer string) bool {
	both := []control.Link{{From: node, To: peer}, {From: peer, To: node}}
	if len(sets.Intersect(both, c.closed())) == 0 {
		return false
	}

	c.linked = append(c.linked, both...)
	c.applyCuts(ctx)
	c.note(Event{What: Link, Node: node, Peer: peer})
	return true
}

func (c *Chain) lose(ctx context.Context, nodes []string) {
	if !await(ctx, sampling, func() bool { return c.loseWaiting(ctx, nodes) }) {
		c.miss("there was no pending message to drop")
		return
	}
	sleep.For(ctx, tick)
}

// loseWaiting reports whether a message waited.
func (c *Chain) loseWaiting(ctx context.Context, nodes []string) bool {
	links := touching(nodes...)
	if len(c.gate.waiting(links)) == 0 {
		return false
	}

	c.fail(c.gate.reset(ctx, links))
	c.noteEach(Lose, sets.Intersect(nodes, c.faulty()))
	return true
}
