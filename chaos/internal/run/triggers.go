package run

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"raftlab/chaos/internal/application"
	"raftlab/chaos/internal/fault"
	"raftlab/chaos/schedule"
	"raftlab/internal/harness/monitoring"
)

const (
	// A fault that is planned to be shorter than briefBelow is brief: see fault.Record.Brief.
	briefBelow = time.Second
	// Faults that are planned less than burstGap apart are a burst, in which the lab does not wait for the nodes to recover.
	burstGap = application.Together
)

// afterHeal reports whether the trigger waits for something that the lab does itself.
func afterHeal(t schedule.Trigger) bool {
	return t.On == schedule.WhenHeal || t.On == schedule.WhenRestart
}

// bounded reports whether the trigger fires in a limited time, whatever the system does.
func bounded(t schedule.Trigger) bool { return t.On == schedule.AtTime || afterHeal(t) || t.Within > 0 }

// soonAfter reports whether t is planned less than burstGap after a moment of the fault `other`, which counts from its start.
func (t *scheduledFault) soonAfter(other *scheduledFault, moment time.Duration) bool {
	gap := t.event.When.Time - other.event.When.Time - moment
	return t.event.When.On == schedule.AtTime && other.event.When.On == schedule.AtTime && gap >= 0 && gap < burstGap
}

// prompt reports whether t must strike at its moment, even if no node leads then.
func (t *scheduledFault) prompt() bool {
	when := t.event.When
	return afterHeal(when) || when.On == schedule.WhenSnapshot || when.Within > 0 ||
		slices.ContainsFunc(t.before, func(o *scheduledFault) bool { return t.soonAfter(o, 0) || t.soonAfter(o, o.event.For) })
}

// awaited reports whether a later fault must strike just after the heal of t.
func (t *scheduledFault) awaited() bool {
	return slices.ContainsFunc(t.after, func(next *scheduledFault) bool {
		waits := afterHeal(next.event.When) && isClosed(next.before[len(next.before)-1].begun)
		return !isClosed(next.begun) && (waits || next.soonAfter(t, t.event.For))
	})
}

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

// previousNodes waits until the previous fault has its targets, and returns them.
func (t *scheduledFault) previousNodes(ctx context.Context) []string {
	for _, other := range slices.Backward(t.before) {
		if other.event.Fault.Kind != fault.Idle && closed(ctx, other.begun) && len(other.hit) > 0 {
			return other.hit
		}
	}
	return nil
}

// awaitTrigger waits for the trigger of fault t, and returns false if t cannot begin. If an earlier fault is late, awaitTrigger also
// delays t, so that faults overlap only as planned.
func (p *run) awaitTrigger(ctx context.Context, before []*scheduledFault, t *scheduledFault) bool {
	when := t.event.When
	if when.On == schedule.AtTime {
		p.awaitPlanned(ctx, p.start.Add(when.Time))
	} else if err := p.awaitEvent(ctx, before, t); err != nil {
		p.skip(t, fmt.Errorf("%w: %s: %w", schedule.ErrSchedule, when, err))
		return false
	}

	for _, other := range slices.Concat(before, t.plannedEarlier()) {
		if !p.follows(ctx, t, other) {
			return false
		}
	}
	return ctx.Err() == nil
}

// plannedEarlier returns the later lines of the schedule that have an earlier time than t. It returns none if a later line needs the
// targets of the line before it, because that line and t could then wait for each other.
func (t *scheduledFault) plannedEarlier() (earlier []*scheduledFault) {
	for _, other := range t.after {
		if other.event.Fault.Target.NeedsPrevious() {
			return nil
		}
		if other.event.When.Time < t.event.When.Time {
			earlier = append(earlier, other)
		}
	}
	return earlier
}

// awaitEvent waits for a trigger that is no time, or for the end of ctx. It returns an error if the event cannot happen.
func (p *run) awaitEvent(ctx context.Context, before []*scheduledFault, t *scheduledFault) error {
	when := t.event.When
	since := moment{at: p.start, term: p.term()}
	if n := len(before); n > 0 && when.N == 0 { // triggers with a number do not depend on the previous fault
		if !closed(ctx, before[n-1].begun) {
			return nil
		}
		since = before[n-1].moment
	}

	limited := ctx
	if when.Within > 0 {
		var cancel context.CancelFunc
		limited, cancel = context.WithDeadline(ctx, since.at.Add(when.Within))
		defer cancel()
	}

	var err error
	switch {
	case afterHeal(when):
		err = p.awaitHeal(limited, before, when.On == schedule.WhenRestart, since)
	case when.On != schedule.AtOps && p.monitor == nil:
		err = errors.New("the system does not report its state")
	default:
		happened := p.condition(when, since.term)
		calm := p.hurryFor(needsOperations(when))
		p.awaitCondition(limited, happened)
		calm()
		if !happened() {
			err = limited.Err()
		}
	}

	switch {
	case err == nil || ctx.Err() != nil:
	case when.Within == 0:
		return err
	default:
		<-limited.Done()
		t.untriggered = fmt.Sprintf("injected anyway, after no %s was seen within %v", when.On, when.Within)
	}

	if when.After > 0 {
		p.awaitPlanned(ctx, time.Now().Add(when.After))
	}
	return nil
}

// awaitHeal waits until one of the faults `before` has ended since a moment. If `restart` is true, this fault must have started a process.
func (p *run) awaitHeal(ctx context.Context, before []*scheduledFault, restart bool, since moment) error {
	for {
		end := p.active.nextEnd()
		left := slices.ContainsFunc(before, func(t *scheduledFault) bool { return !isClosed(t.done) })
		for i, f := range p.active.past() {
			later := i >= since.past && f.HealedAt >= since.recorded // a fault ends only when the nodes have recovered from it
			healed := f.Number <= len(before) && later && f.Evidence.Outcome != fault.Skipped
			if healed && (!restart || before[f.Number-1].restarted) {
				return nil
			}
		}

		if !left {
			return errors.New("this has not happened since the previous fault began, and all earlier faults have ended")
		}
		if !closed(ctx, end) {
			return ctx.Err()
		}
	}
}

// The function follows waits until t is due: if the earlier fault `other` began late, t begins later too, so that the planned time
// between the two faults does not change. Faults with the same time begin together. The function returns false if ctx ends first.
func (p *run) follows(ctx context.Context, t, other *scheduledFault) bool {
	later := t.event.When.Time - other.event.When.Time
	first := other.begun
	since := &other.at // valid when `first` is closed
	switch {
	case t.event.When.On != schedule.AtTime || other.event.When.On != schedule.AtTime || later < 0:
		return true
	case later >= other.event.For: // keep the planned time from the end of `other` to the start of t
		first = other.done
		since = &other.ended
		later -= other.event.For
	case later > 0:
		first = other.effective
		since = &other.effectiveAt
	}

	if !closed(ctx, first) {
		return false
	}
	p.awaitPlanned(ctx, since.Add(later))
	return ctx.Err() == nil
}

func closed(ctx context.Context, c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	case <-ctx.Done():
		return false
	}
}

func (p *run) term() uint64 {
	if p.monitor == nil {
		return 0
	}
	term, _ := highest(p.monitor.Observed())
	return term
}

// condition returns a function that reports whether the event of a trigger has happened. The trigger `when leader` needs an election with a
// higher term than `before`.
func (p *run) condition(t schedule.Trigger, before uint64) func() bool {
	snapshots := map[string]uint64{} // the first that each node has reported
	return func() bool {
		if t.On == schedule.AtOps {
			return p.completedOperations()-p.opsBefore >= t.N
		}

		seen := p.monitor.Observed()
		switch t.On {
		case schedule.WhenLeader:
			return slices.ContainsFunc(seen.Elections, func(e monitoring.Election) bool {
				return e.Term > before && (t.Node == "" || e.Node == t.Node)
			})
		case schedule.WhenSnapshot:
			return newSnapshot(snapshots, seen)
		}

		term, commit := highest(seen)
		if t.On == schedule.AtTerm {
			return term >= t.N
		}
		return t.On == schedule.AtCommit && commit >= t.N
	}
}

// newSnapshot reports whether a node has a later snapshot than in `first`, and adds the nodes that are missing there.
func newSnapshot(first map[string]uint64, seen monitoring.Observed) (found bool) {
	for node, sample := range seen.Last {
		if sample.Status == nil {
			continue
		}
		if _, known := first[node]; !known {
			first[node] = sample.Status.Snapshot
		}
		found = found || sample.Status.Snapshot > first[node]
	}
	return found
}

// lastLeader returns the leader according to the last samples of the monitor, if a majority has reported its term.
func lastLeader(seen monitoring.Observed, members []string) (leader string, term uint64) {
	term, _ = highest(seen)
	agree := 0
	for _, node := range members {
		if status := seen.Last[node].Status; status != nil && status.Term == term {
			agree++
			if status.Role == "leader" {
				leader = node
			}
		}
	}

	if leader == "" || 2*agree <= len(members) {
		return "", 0
	}
	return leader, term
}

func highest(seen monitoring.Observed) (term, commit uint64) {
	for _, sample := range seen.Last {
		if sample.Status != nil {
			term = max(term, sample.Status.Term)
			commit = max(commit, sample.Status.Commit)
		}
	}
	for _, e := range seen.Elections {
		term = max(term, e.Term)
	}
	return term, commit
}
