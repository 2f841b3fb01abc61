package chain

import (
	"context"
	"maps"
	"slices"
	"time"

	"raftlab/chaos/internal/observe/pending"
	"raftlab/internal/harness/control"
	"raftlab/internal/harness/monitoring"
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
	if backend, ok := c.Cluster.(control.Retransmitter); ok {
		resent = backend.Retransmitted()
	}
	return max(0, time.Until(resent))
}

// requireWrite reports whether a connected group has acknowledged a write, and sets c.leader. A group that may be no majority gets only
// the time of a few elections.
func (c *Chain) requireWrite(ctx context.Context, group []string) bool {
	defer c.beginSpan(ctx, group)()
	served := c.awaitService(ctx, group, pending.Write)
	c.exhausted = c.exhausted || !served && c.hasQuorum(group)
	return served
}

// requireProgress is like requireWrite, but the leader must also answer a read, and each member of the group must catch up. No further
// write helps it, because the next snapshot could hide that it was stuck.
func (c *Chain) requireProgress(ctx context.Context, group []string) bool {
	ended := c.members.endedCommands()
	endSpan := c.beginSpan(ctx, group)

	followers := sets.Filter(group, c.members.isListed)
	givesUp := func() bool {
		c.operator().AskForVoters(ctx)
		return !c.requireRunning(ctx, group)
	}
	advanced := c.awaitService(ctx, group, pending.Write, pending.Read) && c.awaitFollowers(ctx, followers, c.patience(), givesUp)

	endSpan()
	c.exhausted = c.exhausted || !advanced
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

		// If the store has changed its voters meanwhile, the judge excuses the wait, and says so.
		running := without(group, span.Down...)
		voters := append(without(c.members.with(span.Down, inDoubt), span.Voters...), span.Voters...)
		if c.isMajority(running, voters) && isUndisturbed && span.To > span.From {
			c.record.Spans = append(c.record.Spans, span)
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

// boundsMax ends the wait for a follower that keeps advancing, but too slowly to catch up.
const boundsMax = 3

// awaitDemand reports whether the cluster has met a demand before a wait was overdue. The function `look` feeds the tracker, and reports
// whether to go on.
func (c *Chain) awaitDemand(ctx context.Context, t *pending.Tracker, d pending.Demand, bound time.Duration, look func([]pending.Wait) bool) bool {
	isOverdue := func(w pending.Wait) bool {
		w.To = c.now()
		isLate := w.To-w.From >= bound
		c.flooded = !isLate && c.IsOverdue != nil && c.IsOverdue(w, bound)
		return isLate || c.flooded
	}

	d.Since = c.now()
	waits := t.Pending(d)
	poll(ctx, boundsMax*bound, func() bool {
		goesOn := look(waits)
		d.Nodes = without(d.Nodes, c.members.with(d.Nodes, outside)...)
		waits = t.Pending(d)
		return len(waits) == 0 || !goesOn || slices.ContainsFunc(waits, isOverdue)
	})
	return len(waits) == 0
}

// awaitService reports whether a leader of the group has served clients.
func (c *Chain) awaitService(ctx context.Context, group []string, services ...pending.Lack) (served bool) {
	limit := c.patience()
	if c.hasQuorum(group) {
		from := c.now()
		defer func() { c.noteService(control.Interval{From: from, To: c.now()}, served) }()
	} else {
		limit = min(limit, c.elections(4))
	}

	began := time.Now()
	isFailover := c.isPlainFailover(group)
	var probes batch
	var tracker pending.Tracker
	findLeader := c.leaderFinder(group)
	return c.awaitDemand(ctx, &tracker, pending.Demand{Services: services}, limit, func([]pending.Wait) bool {
		leader := findLeader(ctx)
		if leader != "" && isFailover {
			c.keepFailover(max(time.Since(began), statusMax))
		}
		if leader != "" && c.try(ctx, &tracker, leader, services) {
			c.leader = leader
			return true
		}

		if c.requireRunning(ctx, group) && time.Since(began) > probeAfter && probes.ended() {
			probes = c.probe(ctx, group)
		}
		return true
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

// try lets clients use the services of a node in their order, and reports whether all have worked.
func (c *Chain) try(ctx context.Context, tracker *pending.Tracker, node string, services []pending.Lack) bool {
	for _, service := range services {
		try := pending.Try{Call: c.now()}
		if service == pending.Write {
			try.OK = c.serves(ctx, node)
		} else {
			read := c.readLatest(ctx, node, 1)
			try.OK = c.awaitAnswers(ctx, read) || !read.sent()
		}
		try.Return = c.now()

		tracker.Try(service, try)
		if !try.OK {
			return false
		}
	}
	return true
}

// awaitFollowers reports whether the nodes have applied what the leader has now, as far as they tell. Clients read at a node that gives no
// status, because only they can show that the node hangs, and not just its status.
func (c *Chain) awaitFollowers(ctx context.Context, nodes []string, bound time.Duration, givesUp func() bool) bool {
	tracker := pending.Tracker{Goal: new(c.lastStatus(ctx, c.leader))}
	demand := pending.Demand{Nodes: without(nodes, c.leader), Witnesses: c.members.witnesses}

	var reads batch
	return c.awaitDemand(ctx, &tracker, demand, bound, func(waits []pending.Wait) bool {
		asked := pending.Nodes(waits, pending.Status, pending.Entries)
		seen := c.statuses(ctx, asked)
		tracker.SampleAll(c.now(), seen, nil)
		for _, node := range without(asked, slices.Collect(maps.Keys(seen))...) {
			tracker.Sample(monitoring.Sample{At: c.now(), Node: node})
		}

		long := sets.Filter(waits, func(w pending.Wait) bool { return w.To-w.From > pending.UnseenMax })
		if reads.ended() {
			for _, node := range pending.Nodes(long, pending.Status) {
				reads = append(reads, c.readLatest(ctx, node, 1)...)
			}
		}
		return !givesUp()
	})
}
