package chain

import (
	"cmp"
	"context"
	"slices"

	"raftlab/chaos/internal/fault/operator"
	"raftlab/harness"
	"raftlab/internal/sets"
)

// This file executes the steps of a plan.

func (c *Chain) nameNodes() {
	c.named = map[Word]string{}
	voters := append([]string{c.leader}, c.shuffled(without(c.voters(), c.leader))...)
	for n := range min(len(voters), len(letters)) {
		c.named[letters[n]] = voters[n]
	}
}

// resolve returns nothing if the cluster has no such node.
func (c *Chain) resolve(ctx context.Context, name Word) string {
	switch name {
	case TheLeader:
		return c.currentLeader(ctx)
	case AFollower:
		return c.followerOf(ctx, c.currentLeader(ctx))
	}
	return c.named[name]
}

func (c *Chain) followerOf(ctx context.Context, leader string) string {
	followers := without(sets.Intersect(c.healthy(ctx), c.voters()), leader)
	for _, letter := range slices.Backward(letters) {
		if slices.Contains(followers, c.named[letter]) {
			return c.named[letter]
		}
	}
	return cmp.Or(followers...)
}

// currentLeader returns the last leader if no node claims to lead.
func (c *Chain) currentLeader(ctx context.Context) string {
	c.leader = cmp.Or(operator.LatestLeader(c.statuses(ctx, without(c.running(ctx, c.Nodes), c.hung()...))), c.leader)
	return c.leader
}

// runStep reports whether the round can go on. After a stall, it cannot.
func (c *Chain) runStep(ctx context.Context, s Step) bool {
	if s.Does == Start {
		return c.startNewNode(ctx)
	}

	lacksExecutor := commandSteps.Has(s.Does) && s.At == "" && slices.Contains(c.killed(), c.leader)
	needsLeader := lacksExecutor || Item{Write, Fill, Compact}.Has(s.Does)
	if needsLeader && !c.requireLeader(ctx) {
		return false
	}

	node := c.resolve(ctx, s.Node)
	nodes := []string{node}
	switch {
	case s.Node == AllNodes:
		nodes = c.Nodes
	case s.Node == Followers:
		nodes = without(c.Nodes, c.leader)
	case node == "":
		c.miss("the cluster had no node for %s:%s", s.Does, s.Node)
		return true
	}
	if s.Nth > 0 {
		return c.injectAtMoment(ctx, s, node)
	}

	switch s.Does {
	case Serve:
		return c.serveHealthy(ctx, nodes)
	case Depend:
		return c.depend(ctx, node)
	case Calm:
		return c.calm(ctx, node)
	case Lead:
		return c.depend(ctx, node) && c.handOverByLog(ctx, node)

	case Write:
		c.writeBacklog(ctx, node)
	case Pile:
		c.pile(ctx, node)
	case Read:
		c.readAt(ctx, nodes)
	case Fill:
		c.fill(ctx, node)
	case Compact:
		c.compact(ctx, node)
	case Wait:
		c.awaitTimeout(ctx, node)
	case Link:
		c.link(ctx, node, c.resolve(ctx, cmp.Or(s.At, TheLeader)))

	case Add, Learner, Remove, Transfer:
		c.runCommand(ctx, s, node)
	case Behind, FarBehind, Longer, Compacted, OlderTerm, NewerTerm, Campaigns:
		c.checkState(ctx, s.Does, node)
	default:
		c.disturb(ctx, Order{Step: s, Nodes: nodes})
	}
	return true
}

// requireLeader is for a step that needs writes.
func (c *Chain) requireLeader(ctx context.Context) bool {
	if c.requireWrite(ctx, c.healthy(ctx)) {
		return true
	}
	c.miss("the healthy nodes accepted no write")
	return false
}

func (c *Chain) writeBacklog(ctx context.Context, node string) {
	count := max(1, c.clients.count-spareClients)
	if !c.changeAll(ctx, node, count) {
		c.miss("%s acknowledged no write", node)
		return
	}
	c.note(Event{What: Write, Node: node, Count: count})
}

// readAt waits only briefly for the answers, because a node that is cut off may have none. But a heal must not overtake a stale one.
func (c *Chain) readAt(ctx context.Context, nodes []string) {
	var reads batch
	for _, node := range without(nodes, c.killed()...) {
		if c.clients.desk.Waiting() > 1 {
			reads = append(reads, c.readLatest(ctx, node, 1)...)
		}
	}
	await(ctx, sampling, reads.ended)
}

// awaitTimeout ends early if the node has begun an election.
func (c *Chain) awaitTimeout(ctx context.Context, node string) {
	before := c.lastStatus(ctx, node)
	poll(ctx, min(c.elections(2), max(unmeasured, c.elections(1))), func() bool {
		now := c.lastStatus(ctx, node)
		return now.Term > before.Term || isCandidate(now) && !isCandidate(before)
	})
	c.note(Event{What: Wait, Node: node})
}

// serveHealthy leaves all faults as they are. A stall at the last step is no miss: the situation has arisen, and the rule of progress judges it.
func (c *Chain) serveHealthy(ctx context.Context, readers []string) bool {
	healthy := c.healthy(ctx)
	if !c.hasQuorum(healthy) {
		c.miss("the healthy nodes were not certain to be a majority of the voters")
		return true
	}

	if len(healthy) == len(c.Nodes) {
		c.awaitCommands(ctx) // so that the next write settles them
	} else {
		c.awaitChangesAt(ctx, healthy)
	}
	if !c.requireProgress(ctx, healthy) {
		if c.nextItem() != nil || c.isImpaired() {
			c.miss("the healthy nodes made no progress before the next action")
		}
		return false
	}
	c.readAt(ctx, without(readers, c.leader))
	return true
}

// depend cuts the others off first, so that only the bare majority can bring the node up to date.
func (c *Chain) depend(ctx context.Context, node string) bool {
	group := with(c.healthy(ctx), node)
	for _, other := range c.shuffled(without(group, node, c.currentLeader(ctx))) {
		if rest := without(group, other); c.hasQuorum(rest) {
			group = rest
			c.inject(ctx, Cut, []string{other})
		}
	}
	c.inject(ctx, Heal, []string{node})

	if c.hasQuorum(without(group, node)) {
		c.miss("the majority did not need %s", node)
	} else if c.hasQuorum(group) {
		c.note(Event{What: Depend, Node: node})
	}
	return c.serveHealthy(ctx, c.Nodes)
}

// handOverByLog follows a write in a bare majority. Its other nodes are cut off, and no voter outside of it can get the vote of the node
// (paper, §5.4.1).
func (c *Chain) handOverByLog(ctx context.Context, node string) bool {
	current := without(c.healthy(ctx), node)
	next := without(c.Nodes, current...)
	for _, other := range without(current, c.leader) { // with an even number of voters, two majorities share two nodes
		if !c.hasQuorum(next) {
			next = with(next, other)
		}
	}

	c.inject(ctx, Cut, without(current, next...))
	c.inject(ctx, Heal, without(next, node))
	if !c.serveHealthy(ctx, c.Nodes) {
		return false
	}

	if c.leader == node {
		c.note(Event{What: Lead, Node: node})
	} else {
		c.miss("%s was the leader instead of %s", c.leader, node)
	}
	return true
}

// checkState compares a node with the leader. It changes nothing.
func (c *Chain) checkState(ctx context.Context, state Word, node string) {
	status := c.lastStatus(ctx, node)
	for _, e := range c.round().Steps {
		if e.What == Pile && e.Node == node && status.LastIndex == 0 {
			status.LastIndex = progress(status) + uint64(e.Count)
		}
	}

	leader := c.lastStatus(ctx, c.leader)
	if state == Behind && progress(leader) == 0 && missedWrites(c.round().Steps, node) {
		return
	}
	if !isInState(state, status, leader) {
		c.miss("%s's status did not show the state %s", node, state)
	}
}

// missedWrites is for a store that reports no index. It reports whether a node has heard nothing since before an acknowledged write.
func missedWrites(steps []Event, node string) (missed bool) {
	isAway := false
	for _, e := range steps {
		switch {
		case e.What == Write && e.Node != node:
			missed = isAway
		case e.Node == node && Item{Cut, Deaf, Kill, Power, Pause}.Has(e.What):
			isAway = true
		case (e.Node == node || e.Peer == node) && Item{Heal, Restart, Link}.Has(e.What):
			isAway = false
			missed = false
		}
	}
	return missed
}

func isInState(state Word, node, leader harness.Status) bool {
	if node.Role == "" {
		return false
	}

	isFarBehind := max(progress(node), node.Snapshot) < leader.Snapshot
	switch state {
	case Behind:
		return progress(node) < progress(leader)
	case FarBehind:
		return isFarBehind
	case Longer:
		return isFarBehind && node.LastIndex > leader.Snapshot
	case Compacted:
		return node.Snapshot > 0 && logEnd(node) == node.Snapshot
	case OlderTerm:
		return node.Term < leader.Term
	case NewerTerm:
		return node.Term > leader.Term
	default:
		return node.Term > leader.Term || isCandidate(node)
	}
}
