package run

import (
	"context"
	"slices"
	"time"

	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/observe/pending"
	"raftlab/chaos/internal/observe/roster"
	"raftlab/chaos/internal/record"
	"raftlab/chaos/internal/record/liveness"
	"raftlab/harness"
	"raftlab/internal/harness/control"
	"raftlab/internal/harness/loadgen"
	"raftlab/internal/history/refusal"
	"raftlab/internal/sets"
	"raftlab/linearizability"
)

// A heal or a further fault often repairs a store that has stalled. So the run keeps the situation until the store recovers, or until the
// record shows a wait above its bound. Only package verdict judges.

const (
	// The run takes a wait of clients or of a follower for a stall after these times. A store that works has no such waits.
	clientsStallAfter   = time.Second
	followerStallsAfter = 2 * time.Second
	// The run adds these times to a wait, because the record shows it only from its first try to its last.
	beyondBound = 3 * time.Second
	beyondFlood = 1500 * time.Millisecond
	// The monitor needs at most this time for one more look at a node that hangs.
	noticedWithin = time.Second
)

// trackingRecorder shows each operation to the trackers of a run.
type trackingRecorder struct {
	loadgen.Recorder
	run *run
}

// Return implements loadgen.Recorder.
func (r trackingRecorder) Return(id int64, result linearizability.Result) (linearizability.Operation, error) {
	op, err := r.Recorder.Return(id, result)
	mayBeByDesign := op.Phase == harness.FinalReads && refusal.ByFollower(op.Error)
	if op.Starting || mayBeByDesign {
		return op, err
	}

	r.run.functions.note(&op, r.run.OperationTimeout)

	try := pending.Try{Call: op.Call, Return: op.Return, OK: op.Outcome == linearizability.OK}
	r.run.tracker.Try(pending.Answer, try)
	if liveness.IsWrite(&op) {
		r.run.tracker.Try(pending.Write, try)
	} else if liveness.IsRead(&op) {
		r.run.tracker.Try(pending.Read, try)
	}
	return op, err
}

// pending leaves out what has never worked, because the client may be wrong.
func (p *run) pending(d pending.Demand) []pending.Wait {
	return sets.Filter(p.tracker.Pending(d), func(w pending.Wait) bool {
		_, reports := p.tracker.Last(w.Node)
		return reports || w.Previous > 0
	})
}

// awaitProgress waits while the clients or one of these nodes stall, and the rule of progress cannot decide yet.
func (p *run) awaitProgress(ctx context.Context, nodes ...string) {
	p.awaitProgressOf(ctx, pending.Demand{Nodes: nodes})
}

// awaitLastProgress leaves the followers to converge, which waits without the writes that could repair them. If the statuses have no
// applied index, converge does not wait.
func (p *run) awaitLastProgress(ctx context.Context) {
	if p.whyNoConvergence() == "" {
		p.awaitProgress(ctx)
		return
	}

	lacksIndex := func(node string) bool { // some stores have a commit index only at their leader
		status, _ := p.tracker.Last(node)
		return status.Commit == 0
	}
	members := p.members()
	demand := pending.Demand{Nodes: members, Witnesses: sets.Filter(members, lacksIndex)}

	// A silence that has only just begun is no stall yet, and nothing looks at it later.
	limited, cancel := context.WithTimeout(ctx, followerStallsAfter+noticedWithin)
	defer cancel()
	p.awaitCondition(limited, func() bool { return len(pending.Nodes(p.pending(demand), pending.Status)) == 0 })

	p.awaitProgressOf(ctx, demand)
}

// awaitProgressOf adds the clients to a demand of nodes.
func (p *run) awaitProgressOf(ctx context.Context, demand pending.Demand) {
	demand.Services = []pending.Lack{pending.Write, pending.Read}
	isOver := func() bool { return !slices.ContainsFunc(p.pending(demand), p.holdsUp) }
	if isOver() {
		return
	}

	ctx, cancel := context.WithTimeout(ctx, p.stallMax())
	defer cancel()
	defer p.waiting("the store to make progress", p.lastStatuses)()
	p.awaitCondition(ctx, isOver)
}

// holdsUp reports whether a wait may become a stall: no fault explains it, and it has lasted for some time, but not beyond its bound.
func (p *run) holdsUp(w pending.Wait) bool {
	lost := p.active.atWorst()
	voters := p.nodesWith(roster.Voter)

	least := clientsStallAfter
	isOwed := !p.active.idle() && lost.Quorum(voters)
	if w.Node != "" {
		least = followerStallsAfter
		isOwed = w.Leader != "" && slices.Contains(p.members(), w.Node) && liveness.Connects(lost, w.Leader, w.Node) && !lost.Loses(w.Leader, voters)
	}

	w.Interval = p.sinceLastChange(w.Interval)
	return isOwed && w.To-w.From >= least && !p.isOverdue(w, p.boundOf(w))
}

// boundOf returns how long a wait must last until the rule of progress can decide.
func (p *run) boundOf(w pending.Wait) time.Duration {
	b := p.patience()
	if w.Node == "" {
		return b.Client + p.pace.restart() + beyondBound
	}
	return max(b.Client, b.Converge) + p.pace.restart() + beyondBound
}

// stallMax is the longest of these times, and includes that of an election which the lab still has to measure.
func (p *run) stallMax() time.Duration {
	b := p.patience()
	return max(b.Client, b.Converge, p.electionMax()) + p.pace.restart() + beyondBound
}

// isOverdue reports whether a wait has used up a bound, in time or in messages.
func (p *run) isOverdue(w pending.Wait, bound time.Duration) bool {
	return p.recorder.Now()-w.From >= bound || p.floods(w, min(bound, p.boundOf(w)))
}

func (p *run) floods(w pending.Wait, bound time.Duration) bool {
	_, exceeds := p.traffic.Work(p.zero).Flood(control.Interval{From: w.From + beyondFlood, To: w.To}, bound, w.Node, p.active.since(0, 0)...)
	return exceeds
}

// sinceLastChange returns the part of a wait after the last injection or heal. Its length is negative if there is none.
func (p *run) sinceLastChange(wait control.Interval) control.Interval {
	for _, f := range p.active.since(0, 0) {
		wait.From = max(wait.From, f.InForce, f.HealedAt)
		if f.ResentAt < wait.To {
			wait.From = max(wait.From, f.ResentAt)
		}
	}
	return wait
}

// tolerated returns record.Record.Tolerated: what neither the system promises, nor the schedule names.
func (t *Test) tolerated() []string {
	words := t.Promised
	if s, ok := harness.Capability[interface{ Promised() []string }](t.System); ok {
		words = slices.Concat(words, s.Promised())
	}
	promised, _ := liveness.Parse(words...) // checkOptions reports the error

	named := sets.Except(t.Schedule.Tolerant().Tolerated, t.Schedule.Tolerated)
	return sets.Except(humanize.Strings(liveness.Promises), append(named, humanize.Strings(promised)...))
}

// mayStall reports whether the store has not promised to serve during the faults in force.
func (p *run) mayStall() bool {
	return slices.ContainsFunc(record.NeededDuring(p.active.now()...), func(needed liveness.Promise) bool {
		return needed != liveness.RemovedNodes && slices.Contains(p.tolerated(), string(needed))
	})
}
