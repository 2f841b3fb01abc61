package chain

import (
	"context"
	"fmt"
	"slices"

	"raftlab/harness"
	"raftlab/internal/sets"
)

// requireRunning ends the chain if a node has ended by itself. A restart would hide this from the checks.
func (c *Chain) requireRunning(ctx context.Context, nodes []string) bool {
	for _, node := range without(nodes, c.killed...) {
		switch {
		case !c.ended(ctx, node):
		case slices.Contains(c.hung, node): // a watchdog may end it, as under the fault disk-hang
			c.killed = append(c.killed, node)
		case !slices.Contains(c.members.mayEnd, node):
			c.fail(fmt.Errorf("%s has ended by itself", node))
		case c.members.isListed(node):
			c.revive(ctx, node)
		}
	}
	return ctx.Err() == nil
}

// revive starts a node if it has ended.
func (c *Chain) revive(ctx context.Context, node string) {
	c.killed = with(c.killed, node)
	c.start(ctx, []string{node})
}

func (c *Chain) ended(ctx context.Context, node string) bool {
	probe, err := c.Cluster.Probe(ctx, node)
	return err == nil && probe.State == harness.Exited
}

// running returns those of the nodes that have neither ended nor are paused.
func (c *Chain) running(ctx context.Context, nodes []string) []string {
	return sets.Filter(without(nodes, slices.Concat(c.killed, c.paused)...), func(node string) bool {
		return !slices.Contains(c.members.mayEnd, node) || !c.ended(ctx, node)
	})
}

func (c *Chain) kill(ctx context.Context, word Word, nodes []string) {
	if !c.requireRunning(ctx, nodes) {
		return
	}

	ctx, cancel := uninterrupted(ctx)
	defer cancel()
	for _, node := range nodes {
		if c.ended(ctx, node) { // some stores end a node that was removed
			continue
		}
		c.resume(ctx, []string{node})
		c.killed = append(c.killed, node)
		c.fail(c.Kill(ctx, node))
		c.note(Event{What: word, Node: node})
	}
}

// start starts those of the nodes that the chain has killed.
func (c *Chain) start(ctx context.Context, nodes []string) {
	ctx, cancel := uninterrupted(ctx)
	defer cancel()

	for _, node := range sets.Intersect(nodes, c.killed) {
		var err error
		if c.ended(ctx, node) {
			err = c.Cluster.Start(ctx, node)
		}
		if err != nil {
			c.fail(fmt.Errorf("start %s: %w", node, err))
			continue
		}
		c.killed = without(c.killed, node)
	}
}

func (c *Chain) pause(ctx context.Context, nodes []string) {
	if !c.requireRunning(ctx, nodes) {
		return
	}

	ctx, cancel := uninterrupted(ctx)
	defer cancel()
	for _, node := range c.running(ctx, nodes) {
		c.paused = append(c.paused, node)
		c.fail(c.Cluster.(harness.Pauser).Pause(ctx, node))
		c.note(Event{What: Pause, Node: node})
	}
}

// resume reports whether a node was paused.
func (c *Chain) resume(ctx context.Context, nodes []string) bool {
	ctx, cancel := uninterrupted(ctx)
	defer cancel()

	paused := sets.Intersect(c.paused, nodes)
	for _, node := range paused {
		if err := c.Cluster.(harness.Pauser).Resume(ctx, node); err != nil {
			c.fail(fmt.Errorf("resume %s: %w", node, err))
			continue
		}
		c.paused = without(c.paused, node)
	}
	return len(paused) > 0
}
