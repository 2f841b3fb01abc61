package inject

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/run/poll"
	"raftlab/chaos/schedule"
	"raftlab/harness"
	"raftlab/internal/harness/monitoring"
)

// This file waits for the trigger of a fault: a time such as `at 5s`, or an event such as `when leader`. A fault whose event can't happen
// is skipped. Apart from that, these waits only raise the rate of the clients.

// afterHeal reports whether the trigger waits for something that the lab does itself.
func afterHeal(t schedule.Trigger) bool {
	return t.On == schedule.WhenHeal || t.On == schedule.WhenRestart
}

// bounded reports whether the trigger fires in a limited time, whatever the system does.
func bounded(t schedule.Trigger) bool { return t.On == schedule.AtTime || afterHeal(t) || t.Within > 0 }

// needsOperations reports whether operations bring a trigger about.
func needsOperations(t schedule.Trigger) bool {
	return t.On == schedule.AtOps || t.On == schedule.AtCommit || t.On == schedule.WhenSnapshot
}

// awaitTrigger waits for the trigger of fault t, and returns false if t cannot begin. If an earlier fault is late, awaitTrigger also
// delays t, so that faults overlap only as planned.
func (in *Injector) awaitTrigger(ctx context.Context, t *Scheduled) bool {
	when := t.Event.When
	if when.On == schedule.AtTime {
		in.Clients.HurryTowards(ctx, in.start.Add(when.Time))
	} else if err := in.awaitEvent(ctx, t); err != nil {
		in.skip(t, fmt.Errorf("%w: %s: %w", schedule.ErrSchedule, when, err))
		return false
	}

	for _, other := range slices.Concat(t.before, t.plannedEarlier()) {
		if !in.follows(ctx, t, other) {
			return false
		}
	}
	return ctx.Err() == nil
}

// awaitEvent waits for a trigger that is no time, or for the end of ctx. It returns an error if the event cannot happen.
func (in *Injector) awaitEvent(ctx context.Context, t *Scheduled) error {
	when := t.Event.When
	since := moment{at: in.start, term: in.Observer.Term()}
	if n := len(t.before); n > 0 && when.N == 0 { // triggers with a number do not depend on the previous fault
		if !closed(ctx, t.before[n-1].begun) {
			return nil
		}
		since = t.before[n-1].began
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
		err = in.awaitHeal(limited, t.before, when.On == schedule.WhenRestart, since)
	case when.On != schedule.AtOps && !in.Observer.HasMonitor():
		err = errors.New("the system does not report its state")
	default:
		happened := in.condition(when, since.term)
		calm := func() {}
		if needsOperations(when) {
			calm = in.Clients.Hurry()
		}
		poll.Until(limited, happened)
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
		in.Clients.HurryTowards(ctx, time.Now().Add(when.After))
	}
	return nil
}

// awaitHeal waits until one of the faults `before` has ended since a moment. If `restart` is true, this fault must have started a process.
func (in *Injector) awaitHeal(ctx context.Context, before []*Scheduled, restart bool, since moment) error {
	for {
		end := in.Faults.NextEnd()
		left := slices.ContainsFunc(before, func(t *Scheduled) bool { return !isClosed(t.done) })
		for i, f := range in.Faults.Past() {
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

// follows delays t if the earlier fault `other` began late, so that the planned time between the two doesn't change. Faults with the same
// time begin together. It returns false if ctx ends first.
func (in *Injector) follows(ctx context.Context, t, other *Scheduled) bool {
	later := t.Event.When.Time - other.Event.When.Time
	first := other.begun
	since := &other.began.at // valid when `first` is closed
	switch {
	case t.Event.When.On != schedule.AtTime || other.Event.When.On != schedule.AtTime || later < 0:
		return true
	case later >= other.Event.For: // keep the planned time from the end of `other` to the start of t
		first = other.done
		since = &other.ended
		later -= other.Event.For
	case later > 0:
		first = other.effective
		since = &other.effectiveAt
	}

	if !closed(ctx, first) {
		return false
	}
	in.Clients.HurryTowards(ctx, since.Add(later))
	return ctx.Err() == nil
}

// condition returns a function that reports whether the event of a trigger has happened. The trigger `when leader` needs an election with a
// higher term than `before`.
func (in *Injector) condition(t schedule.Trigger, before uint64) func() bool {
	o := in.Observer
	snapshots := map[string]uint64{} // the first that each node has reported
	return func() bool {
		switch t.On {
		case schedule.AtOps:
			return uint64(in.Clients.Completed()-in.Clients.WarmUpOps) >= t.N
		case schedule.WhenLeader:
			return slices.ContainsFunc(o.Observed().Elections, func(e monitoring.Election) bool {
				return e.Term > before && (t.Node == "" || e.Node == t.Node)
			})
		case schedule.WhenSnapshot:
			return newSnapshot(snapshots, o.Statuses())
		case schedule.AtTerm:
			return o.Term() >= t.N
		}

		var commit uint64
		for _, status := range o.Statuses() {
			commit = max(commit, status.Commit)
		}
		return t.On == schedule.AtCommit && commit >= t.N
	}
}

// newSnapshot reports whether a node has a later snapshot than in `first`, and adds the nodes that are missing there.
func newSnapshot(first map[string]uint64, statuses map[string]harness.Status) (found bool) {
	for node, status := range statuses {
		if _, known := first[node]; !known {
			first[node] = status.Snapshot
		}
		found = found || status.Snapshot > first[node]
	}
	return found
}
