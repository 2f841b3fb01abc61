package chain

import (
	"context"
	"fmt"

	"raftlab/chaos/internal/observe/exits"
	"raftlab/harness"
	"raftlab/internal/harness/control"
	"raftlab/internal/sets"
)

// This file says which nodes can take part.

func (c *Chain) nodesIn(states ...State) []string {
	faults := c.inState(states...)
	return sets.Filter(c.Nodes, func(node string) bool { return len(hitting(faults, []string{node})) > 0 })
}

func (c *Chain) killed() []string { return c.nodesIn(Ended) }

func (c *Chain) hung() []string { return c.nodesIn(Blocked) }

func (c *Chain) fast() []string { return c.nodesIn(Mistimed) }

func (c *Chain) isImpaired() bool { return len(c.inState(Impaired)) > 0 }

// faulty returns the nodes that cannot take part. One with a fast clock can.
func (c *Chain) faulty() []string {
	nodes := c.nodesIn(Ended, Paused, Blocked, Isolated)
	for _, cut := range c.cuts {
		nodes = append(nodes, cut.node)
	}
	return nodes
}

// healthy returns the nodes that run, and reach each other.
func (c *Chain) healthy(ctx context.Context) []string {
	return c.running(ctx, without(c.Nodes, c.faulty()...))
}

// running returns those of the nodes that have neither ended nor are paused.
func (c *Chain) running(ctx context.Context, nodes []string) []string {
	return sets.Filter(without(nodes, c.nodesIn(Ended, Paused)...), func(node string) bool {
		return !c.exits().Last(ctx, node).IsAllowed() || !c.ended(ctx, node)
	})
}

func (c *Chain) exits() *exits.Log { return c.Operator.Log.Exits() }

// requireRunning ends the chain if a node has crashed. After any other exit, the node starts again, at once or when its cause is over.
func (c *Chain) requireRunning(ctx context.Context, nodes []string) bool {
	for _, node := range without(nodes, c.killed()...) {
		if !c.ended(ctx, node) {
			continue
		}
		if c.isHalted() {
			return false
		}

		exit := c.exits().Last(ctx, node)
		holders := sets.Filter(hitting(c.inForce, []string{node}), func(f *Injection) bool { return f.Restarts })
		awaitsAdd := exit.Cause.IsOfMembership() && !c.members.isListed(node)

		switch {
		case !exit.IsExplained():
			_, isChanged := c.members.changes[node]
			c.members.refused = c.members.refused || isChanged // to add it again, Heal would start it
			c.fail(fmt.Errorf("%s exited unexpectedly", node))
		case len(holders) > 0:
			holders[0].State = Ended
		case !awaitsAdd:
			c.revive(ctx, node)
		}
	}
	return ctx.Err() == nil
}

// isHalted reports whether the lab has killed all nodes, as it does to end a run in virtual time early.
func (c *Chain) isHalted() bool {
	exact, ok := c.Cluster.(control.Exact)
	return ok && exact.Broken() != nil
}

// revive starts a node if it has ended, unless it has crashed.
func (c *Chain) revive(ctx context.Context, node string) {
	ctx, cancel := uninterrupted(ctx)
	defer cancel()

	c.start(ctx, []string{node})
	if !c.ended(ctx, node) || !c.exits().Last(ctx, node).IsExplained() {
		return
	}

	defer c.exits().NoteStart(ctx, node)()
	err := c.Cluster.Start(ctx, node)
	if err != nil {
		c.fail(fmt.Errorf("start %s: %w", node, err))
	}
}

func (c *Chain) ended(ctx context.Context, node string) bool {
	probe, err := c.Cluster.Probe(ctx, node)
	return err == nil && probe.State == harness.Exited
}
