package chain

import (
	"context"
	"slices"
	"time"

	"raftlab/harness"
	"raftlab/internal/sets"
)

// This file keeps a situation until the store makes progress in it, or until the rule of progress can decide. It records who was
// connected, and leaves the verdict to that rule.

func (c *Chain) patience() time.Duration {
	if c.Patience == nil {
		return c.electionMax()
	}
	return c.Patience() + c.backOff()
}

// backOff returns how much longer TCP may wait before it sends again what a partition or a power cut has dropped.
func (c *Chain) backOff() time.Duration {
	resent := c.resent
	if backend, ok := c.Cluster.(harness.Retransmitter); ok {
		resent = backend.Retransmitted()
	}
	return max(0, time.Until(resent))
}

// requireWrite reports whether a connected group has acknowledged a write, and sets c.leader. A group that may be no majority gets only
// the time of a few elections.
func (c *Chain) requireWrite(ctx context.Context, group []string) bool {
	defer c.beginSpan(ctx, group)()
	return c.awaitService(ctx, group, false)
}

// requireProgress is like requireWrite, but the leader must also answer a read, and each member of the group must catch up. No further
// write helps it, because the next snapshot could hide that it was stuck.
func (c *Chain) requireProgress(ctx context.Context, group []string) bool {
	ended := c.members.endedCommands()
	endSpan := c.beginSpan(ctx, group)

	followers := sets.Filter(group, c.members.isListed)
	hasEnded := func() bool { return !c.requireRunning(ctx, group) }
	advanced := c.awaitService(ctx, group, true) && c.awaitFollowers(ctx, followers, c.patience(), hasEnded)

	endSpan()
	if advanced {
		c.settle(ctx, ended, group)
	}
	return advanced && ctx.Err() == nil
}

// beginSpan returns the function that ends the span. The nodes outside of the group must be down or cut off.
func (c *Chain) beginSpan(ctx context.Context, group []string) (end func()) {
	span := c.newSpan(ctx, group)
	isInGroup := func(m lateMessage) bool { return within(group)(m.Link) }

	return func() {
		span.To = c.now()
		span.Down = without(c.Nodes, c.running(context.WithoutCancel(ctx), c.Nodes)...) // a removed node may have ended meanwhile
		isUndisturbed := !slices.ContainsFunc(c.late, isInGroup) && !c.isImpaired()
		if c.hasQuorum(without(group, span.Down...)) && isUndisturbed && span.To > span.From {
			c.record.Spans = append(c.record.Spans, span)
			c.exhausted = c.exhausted || span.To-span.From >= c.patience()
		}
	}
}

func (c *Chain) newSpan(ctx context.Context, group []string) Span {
	span := Span{
		Voters: c.votersAtWorst(group), Learners: c.members.with(c.Nodes, learner),
		Cut: c.closed(), Fast: c.fast(), BadDisks: c.hung(),
	}
	span.From = c.now() + c.backOff()
	span.Removed = without(c.running(ctx, c.Nodes), slices.Concat(span.Voters, span.Learners)...)
	return span
}

func (c *Chain) awaitService(ctx context.Context, group []string, reads bool) bool {
	limit := c.patience()
	if !c.hasQuorum(group) {
		limit = min(limit, c.elections(4))
	}

	began := time.Now()
	isFailover := !slices.Contains(group, c.leader)
	var probes batch
	return poll(ctx, limit, func() bool {
		leader := LatestLeader(c.statuses(ctx, group))
		if leader != "" && isFailover && c.record.Election == 0 {
			c.record.Election = max(time.Since(began), statusMax)
		}
		if leader != "" && c.answers(ctx, leader, reads) {
			c.leader = leader
			return true
		}

		if c.requireRunning(ctx, group) && time.Since(began) > probeAfter && probes.ended() {
			probes = c.probe(ctx, group)
		}
		return false
	})
}

// probeAfter is longer than most elections, so a healthy store gets no probes.
const probeAfter = time.Second

// probe lets clients try each node, because the rule of progress demands only what was tried, and a status can be wrong.
func (c *Chain) probe(ctx context.Context, group []string) (probes batch) {
	for _, node := range group {
		probes = slices.Concat(probes, c.write(ctx, node, 1), c.readLatest(ctx, node, 1))
	}
	return probes
}

// answers reports whether a node acknowledges a write, and then also answers a read if that is wanted.
func (c *Chain) answers(ctx context.Context, node string, reads bool) bool {
	if !c.serves(ctx, node) {
		return false
	}
	if !reads {
		return true
	}

	read := c.readLatest(ctx, node, 1)
	return c.awaitAnswers(ctx, read) || !read.sent()
}

// awaitFollowers reports whether the nodes have applied what the leader has now, as far as they tell.
func (c *Chain) awaitFollowers(ctx context.Context, nodes []string, limit time.Duration, givesUp func() bool) bool {
	goal := applied(c.lastStatus(ctx, c.leader))
	var seen statuses
	isBehind := func(node string) bool {
		status, answered := seen[node]
		return !answered || applied(status) < goal && !slices.Contains(c.members.witnesses, node)
	}

	behind := without(nodes, c.leader)
	poll(ctx, limit, func() bool {
		seen = c.statuses(ctx, behind)
		behind = sets.Filter(behind, isBehind)
		return len(behind) == 0 || givesUp()
	})
	return len(behind) == 0
}
