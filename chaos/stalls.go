package chaos

import (
	"context"
	"slices"
	"sync"
	"time"

	"raftlab/chaos/fault"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/liveness"
	"raftlab/harness"
	"raftlab/linearizability"
)

// A heal or a further fault often repairs a store that has stalled. So the run keeps the situation until the store recovers, or until the
// record shows a wait above its bound. Only package verdict judges.

const (
	// The run takes a wait of clients or of a follower for a stall after these times. A store that works has no such waits.
	clientsStallAfter   = time.Second
	followerStallsAfter = 2 * time.Second
	// beyondBound is the time that the run adds to a bound, because the record shows a wait only from its first try to its last.
	beyondBound = 3 * time.Second
)

// progressWatch follows the operations and the samples of a run. It is safe for concurrent use.
type progressWatch struct {
	harness.Recorder

	mu            sync.Mutex
	writes, reads failing
	lags          liveness.Lags
	learners      []string // according to their last status
}

// failing is the time from the first to the last operation that has failed since a success.
type failing struct {
	harness.Interval
	worked bool
}

func (f *failing) add(op linearizability.Operation) {
	switch {
	case op.Outcome == linearizability.OK:
		*f = failing{worked: true}
	case op.Starting || !f.worked:
	case f.From == 0:
		f.Interval = harness.Interval{From: op.Return, To: op.Return}
	default:
		f.To = op.Return
	}
}

// Return implements harness.Recorder.
func (w *progressWatch) Return(id int64, result linearizability.Result) (linearizability.Operation, error) {
	op, err := w.Recorder.Return(id, result)

	w.mu.Lock()
	defer w.mu.Unlock()
	if liveness.IsWrite(&op) {
		w.writes.add(op)
	} else if liveness.IsRead(&op) {
		w.reads.add(op)
	}
	return op, err
}

func (w *progressWatch) take(s harness.Sample) {
	w.mu.Lock()
	defer w.mu.Unlock()

	w.lags.Take(s)
	switch {
	case s.Status == nil:
	case s.Status.Role == "learner":
		w.learners = fault.Union(w.learners, []string{s.Node})
	default:
		w.learners = fault.Except(w.learners, []string{s.Node})
	}
}

func (w *progressWatch) learnersNow() []string {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.Sorted(slices.Values(w.learners))
}

// awaitProgress waits while the store stalls, and the rule of progress cannot decide yet.
func (p *run) awaitProgress(ctx context.Context) {
	p.awaitEndOf(ctx, func() bool { return p.clientsStall() || p.followerStalls() })
}

func (p *run) awaitEndOf(ctx context.Context, stalls func() bool) {
	if !stalls() {
		return
	}

	ctx, cancel := context.WithTimeout(ctx, p.stallMax())
	defer cancel()
	defer p.waiting("the store to make progress", p.lastStatuses)()
	p.awaitCondition(ctx, func() bool { return !stalls() })
}

// stallMax returns how long a stall of any kind must last until the rule of progress can decide.
func (p *run) stallMax() time.Duration {
	b := p.patience()
	return max(b.Client, b.Converge, p.electionMax()+p.pace.declaredRecovery()) + beyondBound
}

func (p *run) clientsStall() bool {
	voters := fault.Except(harness.Names(p.Cluster), p.watched.learnersNow())
	if p.active.idle() || !p.active.atWorst().Quorum(voters) {
		return false
	}

	p.watched.mu.Lock()
	waits := []harness.Interval{p.watched.writes.Interval, p.watched.reads.Interval}
	p.watched.mu.Unlock()

	return slices.ContainsFunc(waits, func(wait harness.Interval) bool {
		return wait.From > 0 && p.undecided(wait, clientsStallAfter, p.patience().Client)
	})
}

func (p *run) followerStalls() bool {
	lost := p.active.atWorst()
	nodes := harness.Names(p.Cluster)

	return slices.ContainsFunc(nodes, func(node string) bool {
		p.watched.mu.Lock()
		lag, behind := p.watched.lags.Of(node)
		p.watched.mu.Unlock()

		connected := behind && liveness.Connects(lost, lag.Leader, node) && !lost.Loses(lag.Leader, nodes)
		return connected && p.undecided(lag.Interval, followerStallsAfter, max(p.patience().Converge, p.patience().Client))
	})
}

// undecided reports whether a wait has lasted for some time since the faults last changed, but not yet for longer than its bound.
func (p *run) undecided(wait harness.Interval, least, bound time.Duration) bool {
	wait = p.sinceLastChange(wait)
	return wait.To-wait.From >= least && p.recorder.Now()-wait.From < bound+beyondBound
}

// sinceLastChange returns the part of a wait after the last injection or heal. Its length is negative if there is none.
func (p *run) sinceLastChange(wait harness.Interval) harness.Interval {
	for _, f := range p.active.since(0, 0) {
		wait.From = max(wait.From, f.InForce, f.HealedAt)
		if f.ResentAt < wait.To {
			wait.From = max(wait.From, f.ResentAt)
		}
	}
	return wait
}

// tolerated returns verdict.Record.Tolerated: what neither the system promises, nor the schedule names.
func (t *Test) tolerated() []string {
	words := t.Promised
	if s, ok := harness.Capability[interface{ Promised() []string }](t.System); ok {
		words = slices.Concat(words, s.Promised())
	}
	promised, _ := liveness.Parse(words...) // checkOptions reports the error

	named := fault.Except(t.Schedule.Tolerant().Tolerated, t.Schedule.Tolerated)
	return fault.Except(humanize.Strings(liveness.Promises), append(named, humanize.Strings(promised)...))
}

// mayStall reports whether the store has not promised to serve during the faults in force.
func (p *run) mayStall() bool {
	return slices.ContainsFunc(liveness.Needed(p.active.now()), func(needed liveness.Promise) bool {
		return needed != liveness.RemovedNodes && slices.Contains(p.tolerated(), string(needed))
	})
}
