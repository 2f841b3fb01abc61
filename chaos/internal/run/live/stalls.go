package live

import (
	"context"
	"slices"
	"time"

	"raftlab/chaos/internal/observe/pending"
	"raftlab/chaos/internal/observe/roster"
	"raftlab/chaos/internal/record/liveness"
	"raftlab/chaos/internal/run/poll"
	"raftlab/internal/harness/control"
	"raftlab/internal/sets"
)

// A heal or a further fault often repairs a store that has stalled, and would hide the bug. So before such a step, the run keeps the
// situation until the store recovers, or until the record shows a wait above its bound. This file has that wait, and changes nothing.

const (
	// The run takes a wait of clients or of a follower for a possible stall after these times. A store that works has no such waits.
	ClientsStallAfter   = time.Second
	followerStallsAfter = 2 * time.Second
	// beyondFlood is the start of a wait in which messages don't count. The record shows a wait only from its first try to its last.
	beyondFlood = 1500 * time.Millisecond
	// The monitor needs at most this time for one more look at a node that hangs.
	noticedWithin = time.Second
)

// Pending returns what the cluster still owes of a demand, such as a write or a follower's progress. It leaves out what has never worked,
// because the adapter may be wrong.
func (o *Observer) Pending(d pending.Demand) []pending.Wait {
	return sets.Filter(o.Tracker.Pending(d), func(w pending.Wait) bool {
		_, reports := o.Tracker.Last(w.Node)
		return reports || w.Previous > 0
	})
}

// AwaitProgress waits while the clients or one of these nodes stall, and the checks could not decide yet.
func (o *Observer) AwaitProgress(ctx context.Context, nodes ...string) {
	o.awaitProgressOf(ctx, pending.Demand{Nodes: nodes})
}

// AwaitLastProgress is AwaitProgress at the end of the schedule. It normally waits only for the clients, because a new write could repair a
// stuck follower, and the wait for convergence follows. If the statuses can't show convergence, it waits for the members too.
func (o *Observer) AwaitLastProgress(ctx context.Context) {
	if o.WhyNoConvergence() == "" {
		o.AwaitProgress(ctx)
		return
	}

	lacksIndex := func(node string) bool { // some stores have a commit index only at their leader
		status, _ := o.Tracker.Last(node)
		return status.Commit == 0
	}
	members := o.Members()
	demand := pending.Demand{Nodes: members, Witnesses: sets.Filter(members, lacksIndex)}

	// A silence that has only just begun must end, or last long enough to count as a stall.
	poll.AtMost(ctx, followerStallsAfter+noticedWithin, func() bool { return len(pending.Nodes(o.Pending(demand), pending.Status)) == 0 })
	o.awaitProgressOf(ctx, demand)
}

// awaitProgressOf waits for the nodes of a demand, and for the clients.
func (o *Observer) awaitProgressOf(ctx context.Context, demand pending.Demand) {
	demand.Services = []pending.Lack{pending.Write, pending.Read}
	isOver := func() bool { return !slices.ContainsFunc(o.Pending(demand), o.mayBecomeStall) }
	if isOver() {
		return
	}

	defer o.Waiting("the store to make progress")()
	poll.AtMost(ctx, o.Pace.StallMax(), isOver)
}

// mayBecomeStall reports whether no fault explains a wait, and it has lasted for some time, but not beyond its bound.
func (o *Observer) mayBecomeStall(w pending.Wait) bool {
	lost := o.Faults.AtWorst()
	voters := o.NodesWith(roster.Voter)

	least := ClientsStallAfter
	isOwed := !o.Faults.Idle() && lost.Quorum(voters)
	if w.Node != "" {
		least = followerStallsAfter
		isOwed = w.Leader != "" && slices.Contains(o.Members(), w.Node) && liveness.Connects(lost, w.Leader, w.Node) && !lost.Loses(w.Leader, voters)
	}

	w.Interval = o.Faults.SinceLastChange(w.Interval)
	return isOwed && w.To-w.From >= least && !o.IsOverdue(w, o.Pace.BoundOf(w))
}

// IsOverdue reports whether a wait has used up a bound, in time or in messages.
func (o *Observer) IsOverdue(w pending.Wait, bound time.Duration) bool {
	return o.Now()-w.From >= bound || o.Floods(w, min(bound, o.Pace.BoundOf(w)))
}

// Floods reports whether the nodes have exchanged more messages during a wait than its bound allows, as they do in a livelock.
func (o *Observer) Floods(w pending.Wait, bound time.Duration) bool {
	_, exceeds := o.Work().Flood(control.Interval{From: w.From + beyondFlood, To: w.To}, bound, w.Node, o.Faults.All()...)
	return exceeds
}
