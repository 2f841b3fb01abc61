package chain

import (
	"context"
	"maps"
	"slices"
	"time"

	"raftlab/chaos/internal/fault/operator"
	"raftlab/chaos/internal/observe/pending"
	"raftlab/internal/harness/control"
	"raftlab/internal/harness/monitoring"
	"raftlab/internal/sets"
)

// progress leaves the faults as they are until the store serves, or until the stall has lasted long enough for the liveness check to report
// it. It gives no verdict itself: it records each wait as a Span, which tells that check who was connected.
type progress struct {
	flooded bool // the last wait exceeded its limit in messages, rather than in time

	checkPatience func() time.Duration                   // see Config.Patience
	isOverdue     func(pending.Wait, time.Duration) bool // see Config.IsOverdue

	journal   *journal
	view      *view
	pace      *pace
	clients   *clients
	gate      *gate
	late      *lateMessages
	faults    *faults
	network   *network
	members   *members
	processes *processes
	observer  *observer
}

// patience returns the time limit of a wait.
func (p *progress) patience() time.Duration {
	if p.checkPatience == nil {
		return p.pace.electionMax()
	}
	return p.checkPatience() + p.faults.backOff()
}

// requireWrite reports whether some connected nodes have acknowledged a write. If a majority hasn't, no further round runs.
func (p *progress) requireWrite(ctx context.Context, nodes group) bool {
	defer p.beginSpan(ctx, nodes)()
	served := p.awaitService(ctx, nodes, pending.Write)
	if !served && p.members.hasQuorum(nodes) {
		p.journal.exhausted = true
	}
	return served
}

// beginSpan returns the function that ends the span, and records it if the nodes had to serve. All other nodes must be down or isolated.
func (p *progress) beginSpan(ctx context.Context, nodes group) (end func()) {
	span := p.newSpan(ctx, nodes)

	return func() {
		span.To = p.journal.now()
		alive := p.processes.running(context.WithoutCancel(ctx), p.view.nodes...) // a removed node may have exited meanwhile
		span.Down = p.view.except(alive...)
		isUndisturbed := !slices.ContainsFunc(p.late.waiting, lateWithin(nodes)) && !p.faults.isImpaired()

		// If the store has changed its voters meanwhile, the check tolerates the wait, and says so.
		voters := sets.Union(span.Voters, p.members.all(inDoubt).among(span.Down))
		if p.members.isMajority(without(nodes, span.Down...), voters) && isUndisturbed && span.To > span.From {
			p.journal.Spans = append(p.journal.Spans, span)
		}
	}
}

// newSpan describes the members and faults as they are now. The span begins when TCP has recovered from earlier faults.
func (p *progress) newSpan(ctx context.Context, nodes group) Span {
	span := Span{
		From: p.journal.now() + p.faults.backOff(), Voters: p.members.votersAtWorst(nodes), Learners: p.members.all(learner),
		Cut: p.network.closed(), Fast: p.faults.fast(), BadDisks: p.faults.hung(),
	}
	span.Removed = without(p.processes.running(ctx, p.view.nodes...), slices.Concat(span.Voters, span.Learners)...)
	return span
}

// limitsMax ends the wait for a follower that keeps advancing, but too slowly to catch up, after so many times the limit.
const limitsMax = 3

// awaitDemand reports whether the cluster has met a demand before any part of it was overdue. It calls `look` repeatedly with what is still
// pending. That function feeds the tracker, and reports whether to go on.
func (p *progress) awaitDemand(ctx context.Context, t *pending.Tracker, d pending.Demand, limit time.Duration, look func([]pending.Wait) bool) bool {
	isOverdue := func(w pending.Wait) bool {
		w.To = p.journal.now()
		isLate := w.To-w.From >= limit
		p.flooded = !isLate && p.isOverdue != nil && p.isOverdue(w, limit)
		return isLate || p.flooded
	}

	d.Since = p.journal.now()
	waits := t.Pending(d)
	poll(ctx, limitsMax*limit, func() bool {
		goesOn := look(waits)
		d.Nodes = sets.Filter(d.Nodes, func(node string) bool { return p.members.of(node) != outside })
		waits = t.Pending(d)
		return len(waits) == 0 || !goesOn || slices.ContainsFunc(waits, isOverdue)
	})
	return len(waits) == 0
}

// probeAfter is longer than most elections, so a healthy store gets no probes.
const probeAfter = time.Second

// awaitService reports whether a leader among the nodes has served clients, and makes it the view's leader. Nodes that may be no majority
// get only the time of a few elections.
func (p *progress) awaitService(ctx context.Context, nodes group, services ...pending.Lack) (served bool) {
	limit := p.patience()
	if p.members.hasQuorum(nodes) {
		from := p.journal.now()
		defer func() {
			p.journal.noteService(control.Interval{From: from, To: p.journal.now()}, served, p.members.commands)
		}()
	} else {
		limit = min(limit, p.pace.elections(4))
	}

	began := time.Now()
	isFailover := p.isPlainFailover(nodes)
	var probes batch
	var tracker pending.Tracker
	findLeader := p.leaderFinder(ctx, nodes)
	return p.awaitDemand(ctx, &tracker, pending.Demand{Services: services}, limit, func([]pending.Wait) bool {
		leader := findLeader()
		if leader != "" && isFailover {
			p.pace.noteFailover(max(time.Since(began), statusMax))
		}
		if leader != "" && p.try(ctx, &tracker, leader, services) {
			p.view.leader = leader
			return true
		}

		if p.processes.requireRunning(ctx, nodes...) && time.Since(began) > probeAfter && probes.ended() {
			probes = p.clients.probe(ctx, nodes...)
		}
		return true
	})
}

// isPlainFailover reports whether the nodes have lost their leader altogether, and nothing else disturbs them. Only then does the wait
// measure an election.
func (p *progress) isPlainFailover(nodes group) bool {
	leader := p.view.leader
	isLinked := func(node string) bool { return len(sets.Except(bothWays(leader, node), p.network.closed())) > 0 }
	isGone := p.faults.nodesIn(Ended, Paused, Isolated).has(leader) || !slices.ContainsFunc(nodes, isLinked)

	isDisturbed := p.journal.plan.HasStorm() || p.faults.isImpaired() || len(p.faults.nodesIn(Mistimed, Blocked)) > 0
	return isGone && !isDisturbed && !nodes.has(leader)
}

// leaderFinder returns a function that names the latest leader among the nodes, if they have one. An election needs messages, so while
// there is no leader and the gate has passed nothing, the function saves most of its requests.
func (p *progress) leaderFinder(ctx context.Context, nodes group) func() string {
	var leader string
	var asked time.Time
	var passed int

	return func() string {
		if p.gate != nil {
			before := passed
			passed = p.gate.passedSoFar()
			if leader == "" && passed == before && time.Since(asked) < statusMax {
				return ""
			}
		}

		asked = time.Now()
		leader = operator.LatestLeader(p.observer.statuses(ctx, nodes...))
		return leader
	}
}

// try lets clients use the services of a node in the given order, and reports whether all have worked.
func (p *progress) try(ctx context.Context, tracker *pending.Tracker, node string, services []pending.Lack) bool {
	for _, service := range services {
		try := pending.Try{Call: p.journal.now()}
		if service == pending.Write {
			try.OK = p.clients.serves(ctx, node)
		} else {
			read := p.clients.readLatest(ctx, node, 1)
			try.OK = read.await(ctx) || !read.sent()
		}
		try.Return = p.journal.now()

		tracker.Try(service, try)
		if !try.OK {
			return false
		}
	}
	return true
}

// awaitFollowers reports whether the nodes have applied what the leader has now, as far as their statuses tell. Clients read at a node that
// gives no status, because only they can show that the node hangs, and not just its status endpoint.
func (p *progress) awaitFollowers(ctx context.Context, nodes group, limit time.Duration, givesUp func() bool) bool {
	tracker := pending.Tracker{Goal: new(p.observer.lastStatus(ctx, p.view.leader))}
	demand := pending.Demand{Nodes: without(nodes, p.view.leader), Witnesses: p.members.witnesses}

	var reads batch
	return p.awaitDemand(ctx, &tracker, demand, limit, func(waits []pending.Wait) bool {
		asked := pending.Nodes(waits, pending.Status, pending.Entries)
		seen := p.observer.statuses(ctx, asked...)
		tracker.SampleAll(p.journal.now(), seen, nil)
		for _, node := range without(asked, slices.Collect(maps.Keys(seen))...) {
			tracker.Sample(monitoring.Sample{At: p.journal.now(), Node: node})
		}

		long := sets.Filter(waits, func(w pending.Wait) bool { return w.To-w.From > pending.UnseenMax })
		if reads.ended() {
			for _, node := range pending.Nodes(long, pending.Status) {
				reads = append(reads, p.clients.readLatest(ctx, node, 1)...)
			}
		}
		return !givesUp()
	})
}
