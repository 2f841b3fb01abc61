package run

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/judge/coverage"
	"raftlab/chaos/internal/record"
	"raftlab/chaos/internal/record/liveness"
	"raftlab/chaos/internal/run/active"
	"raftlab/chaos/internal/run/clients"
	"raftlab/chaos/internal/run/inject"
	"raftlab/chaos/internal/run/live"
	"raftlab/chaos/internal/run/pace"
	"raftlab/chaos/internal/run/poll"
	"raftlab/chaos/internal/run/problems"
	"raftlab/chaos/internal/run/processes"
	"raftlab/internal/harness/monitoring"
	"raftlab/internal/sleep"
)

// takeover is the inject.Subject of a cluster. It keeps a fault in force until the remaining nodes have taken over and served clients, and
// after the heal waits for all nodes to recover. It only waits, and touches no node. It changes the record of the fault at hand, the log of
// problems, and the measured pace (see failover.go).
type takeover struct {
	test     *Test
	observer *live.Observer
	faults   *active.Faults
	pace     *pace.Pace
	keeper   *processes.Keeper
	clients  *clients.Driver
	problems *problems.Log

	recoveryHasHung atomic.Bool // a wait for ready nodes after a heal has timed out
}

// UntilBroken returns a context that no failure ends. For a cluster, package decision ends the schedule, because only the checks know
// whether it has failed.
func (*takeover) UntilBroken(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithCancel(ctx)
}

func (*takeover) Spared() []string { return nil }

func (*takeover) Extend(context.Context, time.Time) bool { return false }

// Strike notes whether a node has restarted by itself, before the fault hides this.
func (c *takeover) Strike(t *inject.Scheduled) {
	if t.Fault.MayRestart() {
		c.problems.NoteUnhealed(c.keeper.HiddenRestarts(&t.Injection)...)
	}
}

// Outlast keeps a fault in force until new nodes have caught up, a new leader has served clients, and nothing stalls.
func (c *takeover) Outlast(ctx context.Context, t *inject.Scheduled) {
	c.measureChain(t.Record)
	c.awaitNewcomers(ctx, t)
	if !t.Brief {
		c.awaitTakeover(ctx, t)
		c.observer.AwaitProgress(ctx, c.observer.Nodes()...)
	}
}

// EndSchedule waits until the clients are served, or the history shows a wait above its bound.
func (c *takeover) EndSchedule(ctx context.Context, result inject.Result) string {
	c.clients.AwaitServed(ctx, inject.LastPhase, c.pace.Patience().Client+c.pace.OperationTimeout)
	c.observer.AwaitLastProgress(ctx)
	return inject.Executed(c.test.Schedule, result.Nodes, result.Faults, result.From, c.observer.Now())
}

// If no new leader serves clients within slowerThanPlanned after the planned end of a fault, the lab extends the fault.
const slowerThanPlanned = 500 * time.Millisecond

// awaitTakeover waits at the planned end of a fault until another node is the leader and serves clients. If this takes long, awaitTakeover
// extends the fault, so that clients use the new leader for some time. It does not extend the fault while the faults in force can
// prevent a correct store from serving clients: they leave no majority, or make a majority very slow.
func (c *takeover) awaitTakeover(ctx context.Context, t *inject.Scheduled) {
	plannedEnd := time.Now()
	hasMajority := func() bool { return c.faults.AtWorst().Quorum(t.Voters()) }
	if !hasMajority() || !c.awaitElection(ctx, t.Record) || c.faults.Idle() {
		return
	}

	phase := c.faults.Phase(t.Number)
	isUnserved := func() bool { return c.faults.Phase(t.Number) == phase && !c.clients.ServedIn(phase) }
	limit := c.pace.Patience().Leader
	served := c.clients.WaitingForService(phase, limit)
	poll.AtMost(ctx, limit+c.pace.ExtraTimeout(), func() bool { return !isUnserved() || !hasMajority() || c.faults.Idle() })
	served()
	c.observer.AwaitProgress(ctx)

	hasFailed := c.observer.HasMonitor() && isUnserved()
	if time.Since(plannedEnd) > slowerThanPlanned && hasMajority() && !hasFailed {
		sleep.For(ctx, max(t.Event.For-pace.UsualElection, time.Second))
	}

	mayHaveHitLeader := t.HitLeader || t.Leader == ""
	if mayHaveHitLeader && c.clients.ServedIn(phase) {
		c.awaitCoverage(ctx, t.Record, phase)
	}
}

// carryOnMax limits the wait for an election while a leader with a broken disk still serves clients. A store that seldom calls fsync may never
// notice the fault.
const carryOnMax = 10 * time.Second

// awaitElection waits for the election that follows a fault at the leader, and returns false if no node was elected. For other
// faults, and for a system that reports no terms, it returns true at once.
func (c *takeover) awaitElection(ctx context.Context, f fault.Record) bool {
	if !c.observer.HasMonitor() || f.Term == 0 || !f.HitLeader {
		return true
	}

	limit := c.pace.ElectionMax()
	mayStall := c.mayStall()
	if mayStall {
		limit = c.pace.Patience().Leader
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	defer c.observer.Waiting("an election during fault #%d, at most %v", f.Number, limit)()

	began := time.Now()
	next := -1
	var seen []monitoring.Election
	poll.Until(ctx, func() bool {
		seen = c.observer.Observed().Elections
		next = slices.IndexFunc(seen, func(e monitoring.Election) bool { return e.Term > f.Term })
		carriesOn := f.Fault.BreaksDisk() && time.Since(began) > carryOnMax && c.clients.ServedIn(c.faults.Phase(f.Number))
		return next >= 0 || !c.faults.ElectionDue(f) || carriesOn
	})

	isInVain := losesLeaderPlainly(f) && !mayHandOver(f) && !c.faults.Disturbed(f.Number) && !mayStall && ctx.Err() != nil
	switch {
	case next >= 0:
		c.measureFailover(f, seen[next].At)
	case isInVain:
		c.pace.NoteFailedFailover()
	}
	return next >= 0
}

// mayStall reports whether the store doesn't guarantee service during the faults in force.
func (c *takeover) mayStall() bool {
	return slices.ContainsFunc(record.NeededDuring(c.faults.InForce()...), func(needed liveness.Promise) bool {
		return needed != liveness.RemovedNodes && slices.Contains(c.test.tolerated(), string(needed))
	})
}

// rateSpare is the factor by which the rate without a fault can exceed the planned one, because clients read a quarter of their writes again.
const rateSpare = 1.25

// awaitCoverage extends a fault after a takeover until enough operations have succeeded for the check "coverage". This check measures the
// rate over the whole fault, so an election that ends just before the heal leaves a correct store too little time. A store that serves too few
// clients under its new leader never gets there, and awaitCoverage gives up.
func (c *takeover) awaitCoverage(ctx context.Context, f fault.Record, phase string) {
	// Only the end of the run shows the rate without a fault. It is that of the load, unless the warm-up has shown that the store is slower.
	// A calm rate is no bound, because the clients can hurry for all the time between two faults.
	reached := float64(c.clients.WarmUpOps) / c.test.WarmUp.Seconds()
	usual := rateSpare * min(c.test.Rate, reached)

	poll.AtMost(ctx, c.pace.Patience().Leader, func() bool {
		counts, _ := c.clients.Load.Counts().Phase(phase)
		overlapped := len(c.faults.Since(f.From, f.Number)) > 0
		return overlapped || !coverage.Starved(counts.Total.OK, c.observer.Now()-f.InForce, usual)
	})
}
