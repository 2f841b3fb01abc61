package chain

import (
	"context"
	"slices"

	"raftlab/harness"
	"raftlab/internal/sets"
	"raftlab/internal/sleep"
)

// This file injects and heals the faults of steps.

const (
	fastRate = 4
	// smallBuffer is the default of tcp_wmem (tcp(7)). With it, a small snapshot blocks its sender as a large one would.
	smallBuffer = 16 << 10
)

func (c *Chain) inject(ctx context.Context, fault Word, nodes []string) {
	switch fault {
	case Cut, Deaf, Mute:
		c.cut(ctx, fault, nodes)
		c.noteEach(fault, nodes)
	case Kill:
		c.kill(ctx, Kill, nodes)
	case Restart:
		c.kill(ctx, Restart, nodes)
		c.start(ctx, nodes)
	case Power:
		c.cutPower(ctx, nodes)
	case Pause:
		c.pause(ctx, nodes)
	case Fast:
		c.fast = slices.Concat(c.fast, nodes)
		c.setClocks(nodes, fastRate)
		c.noteEach(fault, nodes)
	case Throttle:
		c.simulated.LimitBuffers(smallBuffer)
	case Lose:
		c.lose(ctx, nodes)
	case Heal:
		c.noteEach(Heal, sets.Intersect(nodes, c.faulty()))
		c.heal(ctx, nodes)
	}
}

func (c *Chain) noteEach(word Word, nodes []string) {
	for _, node := range nodes {
		c.note(Event{What: word, Node: node})
	}
}

func (c *Chain) setClocks(nodes []string, rate int) {
	for _, node := range nodes {
		c.fail(c.simulated.SetClockRate(node, rate))
	}
}

func (c *Chain) cut(ctx context.Context, fault Word, nodes []string) {
	c.linked = slices.DeleteFunc(c.linked, touching(nodes...))
	if fault != Mute {
		c.deaf = slices.Concat(c.deaf, nodes)
	}
	if fault != Deaf {
		c.mute = slices.Concat(c.mute, nodes)
	}
	c.applyCuts(ctx)
}

func (c *Chain) applyCuts(ctx context.Context) { c.closeOnly(ctx, c.isCut) }

func (c *Chain) isCut(l harness.Link) bool {
	isAffected := slices.Contains(c.mute, l.From) || slices.Contains(c.deaf, l.To)
	return isAffected && !slices.Contains(c.linked, l)
}

// link gives two nodes the time for a few messages, before the next step lets others take part.
func (c *Chain) link(ctx context.Context, node, peer string) {
	both := []harness.Link{{From: node, To: peer}, {From: peer, To: node}}
	if peer == "" || peer == node || !slices.ContainsFunc(both, c.isCut) {
		c.miss("the step link needs another node from which %s is cut off", node)
		return
	}

	c.linked = append(c.linked, both...)
	c.applyCuts(ctx)
	c.note(Event{What: Link, Node: node, Peer: peer})
	sleep.For(ctx, c.arrival())
}

func (c *Chain) lose(ctx context.Context, nodes []string) {
	links := touching(nodes...)
	if !await(ctx, sampling, func() bool { return len(c.gate.waiting(links)) > 0 }) {
		c.miss("no message waited that could be lost")
		return
	}
	c.fail(c.gate.reset(ctx, links))
	c.noteEach(Lose, sets.Intersect(nodes, c.faulty()))
	sleep.For(ctx, tick)
}

func (c *Chain) cutPower(ctx context.Context, nodes []string) {
	c.resume(ctx, nodes)
	nodes = c.running(ctx, nodes)
	if !c.requireRunning(ctx, nodes) {
		return
	}

	ctx, cancel := uninterrupted(ctx)
	defer cancel()
	before := c.disks(ctx, nodes)
	c.killed = append(c.killed, nodes...)
	cut := harness.PowerCut{Keep: "none", Journal: c.Journal, Seed: c.Random.Uint64()}
	c.fail(c.Cluster.(harness.Disker).CutPower(ctx, nodes, cut))
	c.noteStops(ctx, Power, nodes, before)
}

// heal lets some nodes take part again. Their links to nodes that are cut off stay closed.
func (c *Chain) heal(ctx context.Context, nodes []string) {
	for _, node := range sets.Intersect(nodes, c.hung) {
		c.fail(c.Cluster.(harness.Disker).SetDisk(ctx, node, harness.Disk{}))
		c.requireRunning(ctx, []string{node})
	}
	c.hung = without(c.hung, nodes...)

	c.deaf = without(c.deaf, nodes...)
	c.mute = without(c.mute, nodes...)
	c.applyCuts(ctx)
	c.resume(ctx, nodes)
	c.start(ctx, nodes)
}

// faulty returns the nodes that cannot take part. One with a fast clock can.
func (c *Chain) faulty() []string { return slices.Concat(c.deaf, c.mute, c.killed, c.paused, c.hung) }

// healthy returns the nodes that run, and reach each other.
func (c *Chain) healthy(ctx context.Context) []string {
	return c.running(ctx, without(c.Nodes, c.faulty()...))
}
