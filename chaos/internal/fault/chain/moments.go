package chain

import (
	"context"
	"slices"

	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/observe/pending"
	"raftlab/internal/harness/control"
	"raftlab/internal/sleep"
)

// This file injects a fault in the middle of something that a node seldom does.

// receivedUnit is no power of two, so that its multiples fall into different pieces of a snapshot.
const receivedUnit = 48 << 10

// injectAtMoment reports whether the round can go on.
func (c *Chain) injectAtMoment(ctx context.Context, s Step, node string) bool {
	if s.AwaitsDue() {
		return c.injectInDueWork(ctx, s, node)
	}

	if s.At == Snapshot {
		if !c.showRoutine(ctx, node) {
			return false
		}
	} else if slices.Contains(c.killed(), node) { // the calls of its start must not count
		c.cut(ctx, stepwise, []string{node})
		c.start(ctx, []string{node})
		poll(ctx, c.elections(1), func() bool { return c.status(ctx, node).Role != "" })
	}

	if !c.requireRunning(ctx, []string{node}) {
		return false
	}
	if s.At == Receive {
		c.injectInData(ctx, s, node)
	} else {
		c.injectAtDisk(ctx, s, node, func(sprung func() bool) bool { return c.bringAbout(ctx, s.At, node, sprung) })
	}
	return true
}

// routineWrites show the disk which calls belong to each write.
const routineWrites = 6

// showRoutine heals a node, and reports whether it has then stored some single writes.
func (c *Chain) showRoutine(ctx context.Context, node string) bool {
	c.inject(ctx, Heal, []string{node})
	if !c.serveHealthy(ctx, nil) {
		return false
	}

	for range routineWrites {
		c.writeAll(ctx, c.leader, 1)
	}
	return true
}

// work returns when a node is through a moment, or has met its fault. It reports false if neither has happened.
type work func(sprung func() bool) bool

func (c *Chain) injectAtDisk(ctx context.Context, s Step, node string, do work) {
	nodes := []string{node}
	c.end(ctx, hitting(c.inState(Blocked), nodes)) // a disk has one fault at a time
	if c.ended(ctx, node) {
		c.miss("%s was not running for its %s", node, s.occasion())
		return
	}

	came := false
	bringAbout := func(struck func() bool) {
		came = do(struck)
		sleep.For(ctx, reaction)
	}

	for _, f := range c.order(ctx, Order{Step: s, Nodes: nodes, Meanwhile: bringAbout}) {
		isHit := f.When != ""
		if s.AwaitsDue() && (isHit || came) {
			c.round().Traces = append(c.round().Traces, Trace{Item: len(c.round().Met) - 1, Calls: f.Seen, Hit: isHit})
		}
		if isHit {
			c.note(Event{What: s.Does, Node: node, File: f.File, Count: s.Nth, When: f.When})
			continue
		}

		c.miss("%s made only %s for its %s", node, humanize.Count(f.Calls, "disk call"), s.occasion())
		if came {
			c.note(Event{What: Spared, Node: node, Count: f.Calls})
		}
	}
	c.end(ctx, c.inState(Over))
}

// occasion completes "for its".
func (s Step) occasion() string {
	if s.AwaitsDue() {
		return "work"
	}
	return string(s.At)
}

// bringAbout is the work of the moments Snapshot, CatchUp and Vote.
func (c *Chain) bringAbout(ctx context.Context, moment Word, node string, sprung func() bool) bool {
	switch moment {
	case Snapshot:
		return c.writeUntilSnapshot(ctx, node, c.healthy(ctx), sprung)
	case CatchUp:
		c.inject(ctx, Heal, []string{node})
		if applied(c.lastStatus(ctx, c.leader)) == 0 { // no status can tell when the node has caught up
			await(ctx, c.elections(1), sprung)
		}
		return c.awaitFollowers(ctx, []string{node}, c.elections(3), sprung)
	}

	deposed := c.currentLeader(ctx)
	if deposed == node { // it can vote only for the leader after the next
		c.inject(ctx, Cut, []string{node})
		c.requireWrite(ctx, c.healthy(ctx))
		deposed = c.leader
	}
	c.inject(ctx, Cut, []string{deposed})
	defer c.inject(ctx, Heal, []string{deposed})
	c.inject(ctx, Heal, []string{node})
	return c.awaitVote(ctx, without(c.healthy(ctx), deposed), sprung)
}

func (c *Chain) awaitVote(ctx context.Context, voters []string, sprung func() bool) bool {
	return poll(ctx, c.elections(3), func() bool { return sprung() || c.statuses(ctx, voters).leader(voters) != "" })
}

// injectInData passes messages until the node has a part of what it lacks.
func (c *Chain) injectInData(ctx context.Context, s Step, node string) {
	nodes := []string{node}
	goal := c.lastStatus(ctx, c.leader)
	c.cut(ctx, stepwise, nodes)
	c.resume(ctx, nodes)

	peers := c.healthy(ctx)
	inward := between(peers, nodes)
	outward := between(nodes, peers)
	received := 0
	term := c.status(ctx, node).Term
	isBehind := true
	await(ctx, c.elections(3), func() bool {
		for _, m := range c.gate.waiting(inward) {
			received += m.size
		}
		if c.pass(ctx, func(l control.Link) bool { return inward(l) || outward(l) }) {
			now := c.status(ctx, node)
			isBehind = pending.IsBehind(now, goal)
			if now.Term > term { // the next leader begins its transfer anew
				term = now.Term
				received = 0
			}
		}
		return !isBehind || received >= s.Nth*receivedUnit
	})

	size := humanize.Size(uint64(received >> 10 << 10))
	if !isBehind || received < s.Nth*receivedUnit {
		c.miss("%s received only %s to catch up", node, size)
		c.inject(ctx, Heal, nodes)
		return
	}

	c.disturb(ctx, Order{Step: s, Nodes: nodes, When: "after the first " + size + " of its catch-up"})
}
