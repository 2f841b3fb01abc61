package chain

import (
	"context"
	"slices"

	"raftlab/chaos/internal/humanize"
	"raftlab/internal/sets"
	"raftlab/internal/sleep"
)

// calm shows the damage of a storm, much of which a whole cluster would repair unseen. It ends all faults, but connects only a bare
// majority with one given node. It prefers the nodes that were faulty, so the next calm has another majority.
func (c *Chain) calm(ctx context.Context, node string) bool {
	if !c.requireRunning(ctx, c.Nodes) {
		return false
	}

	// A node in doubt may count as a voter and yet give no vote, because it has no log yet, or has applied its removal.
	doubtful := c.members.with(c.Nodes, inDoubt)
	group := c.Nodes
	for _, other := range slices.Concat(c.shuffled(without(c.Nodes, c.faulty()...)), c.shuffled(c.Nodes)) {
		if rest := without(group, other); other != node && c.hasQuorum(without(rest, doubtful...)) {
			group = rest
		}
	}

	outside := without(c.Nodes, group...)
	c.noteEach(Heal, sets.Intersect(group, c.faulty()))
	c.cuts = nil
	c.linked = nil
	c.inject(ctx, Cut, outside)
	c.end(ctx, sets.Filter(c.inForce, func(f *Injection) bool { return !cutWords.Has(f.Word) }))

	if len(outside) == 0 {
		c.awaitDroppedCommands(ctx)
	}
	if !c.hasQuorum(c.healthy(ctx)) { // a removed node has ended
		return true
	}
	c.note(Event{What: Calm, Node: node, Peer: humanize.List(group)})

	served := c.serveHealthy(ctx, c.Nodes)
	if served {
		c.auditMembers(ctx)
	}
	return served
}

// awaitDroppedCommands lets TCP deliver the commands that nodes have passed on during a storm, so that the next commit settles them.
func (c *Chain) awaitDroppedCommands(ctx context.Context) {
	if c.members.changed() && c.plan.HasStorm() {
		sleep.For(ctx, c.backOff())
	}
}
