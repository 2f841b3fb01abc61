package inject

import (
	"cmp"
	"context"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/record"
	"raftlab/chaos/internal/run/active"
	"raftlab/chaos/internal/run/pace"
	"raftlab/chaos/internal/run/poll"
	"raftlab/chaos/schedule"
	"raftlab/internal/sets"
	"raftlab/internal/sleep"
)

// This file keeps the overlaps of a schedule. An inner fault is planned to begin while an outer fault is in force, and either of them may
// need seconds to take effect. So the time of the inner fault counts from the effect of the outer one (see follows), and the outer fault
// lasts until the inner one has had its planned time in it. The record says which overlaps were missed all the same.
// These waits change nothing.

// innerBeginMax limits how long an outer fault waits for the beginning of an inner one. The inner fault may wait for an election.
const innerBeginMax = pace.MeasureMax

// awaitInner keeps `outer` in force for its inner faults. A fault with a trigger such as `when leader` has no planned time, so it counts
// as an inner fault if its trigger has fired by now.
func (in *Injector) awaitInner(ctx context.Context, outer *Scheduled) {
	for _, inner := range outer.others() {
		planned := inner.inside(outer)
		triggered := inner.Event.When.On != schedule.AtTime && inner.due.Load()
		if !planned && !triggered {
			continue
		}

		if !in.awaitEffect(ctx, outer, inner) {
			return // the later faults follow this one, so they wait for the heal too
		}
		if planned {
			// An enclosed fault ends first, but a long outer fault need not make up for all of its delay.
			rest := outer.Event.When.Time + outer.Event.For - inner.Event.When.Time
			rest = min(rest, inner.Event.For+burstGap)
			sleep.For(ctx, time.Until(inner.effectiveAt.Add(rest)))
		}
	}
}

// awaitEffect waits until `inner` has taken effect or was skipped. It returns false if that takes too long, or needs the heal of `outer`.
func (in *Injector) awaitEffect(ctx context.Context, outer, inner *Scheduled) bool {
	if isClosed(inner.effective) {
		return true
	}
	defer in.Console.Waiting(nil, "fault #%d to take effect before #%d heals", inner.Number, outer.Number)()

	obstacle := mayObstruct(outer.Record, inner.Event.Fault.Kind)
	poll.AtMost(ctx, innerBeginMax, func() bool { return isClosed(inner.begun) || obstacle && inner.obstructed.Load() })
	if !isClosed(inner.begun) {
		return false
	}

	injecting, cancel := context.WithDeadline(ctx, inner.began.at.Add(effectMax(inner.Event.Fault)))
	defer cancel()
	return closed(injecting, inner.effective)
}

// mayObstruct reports whether a fault in force can be the reason why a new fault finds no target or no leader.
func mayObstruct(f fault.Record, next fault.Kind) bool {
	return f.Fault.Bars(next) || isProcedure(f.Fault) || active.Hushes(f) && f.Fault.Kind != fault.Idle
}

// effectMax limits how long an outer fault waits for an injection. The injection may need the heal, as a clean stop may need a majority,
// so at least half of its own timeout is left for the time after the heal.
func effectMax(f fault.Fault) time.Duration {
	timeout := cmp.Or(f.Kind.Type().Timeout, fault.ProbeTimeout)
	within, _ := time.ParseDuration(f.Params["within"]) // zero without this parameter, whose default is short
	return timeout/2 + within
}

// overlapsOf returns the planned overlaps of the faults that were injected. Other checks report a fault that was not.
func overlapsOf(all []*Scheduled) (overlaps []record.Overlap) {
	injected := sets.Filter(all, (*Scheduled).Done)
	for _, inner := range injected {
		for _, outer := range injected {
			listedAlready := outer.inside(inner) && inner.Number < outer.Number
			if !inner.inside(outer) || listedAlready {
				continue
			}

			apart := max(effectOf(inner.Record)-outer.To, effectOf(outer.Record)-inner.To)
			overlaps = append(overlaps, record.Overlap{Outer: outer.Number, Inner: inner.Number, MissedBy: max(0, apart)})
		}
	}
	return overlaps
}
