package chain

import (
	"context"
	"fmt"
	"slices"

	"raftlab/harness"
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
		return !c.mayHaveEnded(ctx, node) || !c.ended(ctx, node)
	})
}

// requireRunning ends the chain if a node has ended by itself. A restart would hide this from the checks.
func (c *Chain) requireRunning(ctx context.Context, nodes []string) bool {
	for _, node := range without(nodes, c.killed()...) {
		if !c.ended(ctx, node) {
			continue
		}
		if c.isHalted() {
			return false
		}
		causes := sets.Filter(hitting(c.inForce, []string{node}), func(f *Injection) bool { return f.ExcusesExit != nil && f.ExcusesExit(ctx, node) })

		switch {
		case len(causes) > 0:
			causes[0].State = Ended
		case !c.mayHaveEnded(ctx, node):
			_, isChanged := c.members.changes[node]
			c.members.refused = c.members.refused || isChanged // to add it again, Heal would start it
			c.fail(fmt.Errorf("%s has ended by itself", node))
		case c.members.isListed(node), !slices.Contains(c.members.mayEnd, node):
			c.revive(ctx, node)
		}
	}
	return ctx.Err() == nil
}

// isHalted reports whether the lab has killed all nodes, as it does to end a run in virtual time early.
func (c *Chain) isHalted() bool {
	exact, ok := c.Cluster.(harness.Exact)
	return ok && exact.Broken() != nil
}

// revive starts a node if it has ended, as some do after their removal.
func (c *Chain) revive(ctx context.Context, node string) {
	ctx, cancel := uninterrupted(ctx)
	defer cancel()

	c.start(ctx, []string{node})
	if !c.ended(ctx, node) {
		return
	}
	c.Operator.Log.NoteStart(node)
	err := c.Cluster.Start(ctx, node)
	if err != nil {
		c.fail(fmt.Errorf("start %s: %w", node, err))
	}
}

func (c *Chain) ended(ctx context.Context, node string) bool {
	probe, err := c.Cluster.Probe(ctx, node)
	return err == nil && probe.State == harness.Exited
}
