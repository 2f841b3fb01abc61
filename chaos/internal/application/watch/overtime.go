package watch

import (
	"context"
	"slices"
	"time"

	"raftlab/chaos/internal/application"
	"raftlab/internal/sets"
	"raftlab/internal/sleep"
)

// This file tells a slow recovery from none, and late work from lost work. The verdict is decided by then: a service that is back after its
// deadline has still failed. The file sets the recoverer's overtime, the Lateness of troubles and invariants, and the timeline's wait. It
// also stops the logBooks from collecting lines to quote.

// overtime is the time for which the lab goes on watching after a failure.
type overtime struct {
	length time.Duration   // from the heal; zero if the run has had none
	age    application.Age // of the copy before it, which is all that the control must reach
}

// mayRecover lists the symptoms that may still end by themselves, and are therefore worth an overtime.
var mayRecover = []application.Symptom{
	application.Restarts, application.Unhealthy, application.Refuses, application.Complains,
	application.Disconnected, application.Stalls, application.LoadFails,
}

// overdue returns the troubles that the overtime watches, and whether the load must run meanwhile. Troubles that were found under the load
// need it, and the others need its pause. One that follows from another is left out.
func (r recovery) overdue(links []application.Link) (all []*trouble, underLoad bool) {
	watched := r.troubles
	ofLoad := func(t trouble) bool { return t.Symptom == application.LoadFails } // fresh requests may fail after a quiet wait
	underLoad = !r.isQuiet() || len(r.found) > 0 || slices.ContainsFunc(r.troubles, ofLoad)
	if len(r.found) > 0 {
		watched = r.troubles[:len(r.found)]
	}

	for i, t := range watched {
		explains := func(other trouble) bool { return other.Explains(t.Sufferer(), links) }
		if slices.Contains(mayRecover, t.Symptom) && !slices.ContainsFunc(r.troubles, explains) {
			all = append(all, &watched[i])
		}
	}
	return all, underLoad
}

// watchOvertime goes on watching what has failed, if the hunt or the replayed run asks for that. While a service doesn't work,
// unfinished work says nothing.
func (rc *recoverer) watchOvertime(ctx context.Context) {
	rc.lock()
	failed := rc.findings.failure()
	troubles, underLoad := failed.overdue(rc.fleet.allLinks())
	undone := sets.Filter(rc.invariants.all, func(i *invariant) bool {
		hasFailed := i.Output != "" || len(rc.damages.wrong[i.Name]) > 0
		return i.Eventually && hasFailed && !i.Faultless && !failed.failed()
	})
	hadFault := rc.timeline.hadFault()
	healed := rc.timeline.healed
	age := rc.workload.age()
	rc.unlock()
	if !hadFault || ctx.Err() != nil {
		return
	}

	length := overtimeFor(rc.system, troubles, undone)
	end := healed.Add(length)
	if !end.After(time.Now()) {
		return
	}

	rc.overtime = overtime{length, age}

	rc.workload.pause(ctx)
	if len(undone) > 0 {
		rc.watchUndone(ctx, undone, healed, end)
	} else {
		rc.watchTroubles(ctx, troubles, failed.wait, underLoad, end)
	}
}

// watchUndone runs invariants until they print nothing at all, or until `end`.
func (rc *recoverer) watchUndone(ctx context.Context, undone []*invariant, healed, end time.Time) {
	const pause = 4 * time.Second

	for len(undone) > 0 && ctx.Err() == nil {
		now := time.Now()
		undone = slices.DeleteFunc(undone, func(i *invariant) bool {
			found := rc.invariants.tryUnfiltered(ctx, i)

			rc.lock()
			defer rc.unlock()
			switch {
			case found.ran && found.output == "":
				i.BackAfter = now.Sub(healed)
			case found.ran && !now.Before(end):
				i.BrokenAfter = now.Sub(healed)
			}
			return i.BackAfter > 0 || !now.Before(end)
		})
		if len(undone) > 0 {
			sleep.For(ctx, min(pause, time.Until(end)))
		}
	}
}

// watchTroubles repeats the wait that has found some troubles, until each has been gone for a while, or until `end`.
func (rc *recoverer) watchTroubles(ctx context.Context, troubles []*trouble, a wait, underLoad bool, end time.Time) {
	if underLoad {
		a.quiet = time.Time{}
		rc.workload.resume()
	}
	a.overtime = true
	a.deadline = end.Add(end.Sub(a.since)) // no further trouble is due

	rc.lock()
	t := rc.timeline
	t.waitBegan = time.Now()
	t.waiting = &a
	for _, c := range rc.fleet.containers {
		c.log.quotedUntil = t.waitBegan
	}
	rc.unlock()

	returns := make([]comeback, len(troubles))
	rc.until(ctx, func() bool {
		now := time.Now()
		for i, trouble := range troubles {
			returns[i].note(rc.conditionOf(*trouble, a), now, t.timeLimit/3)
		}
		isOpen := func(c comeback) bool { return !c.lasts && (now.Before(end) || !c.seen.IsZero()) }
		return !slices.ContainsFunc(returns, isOpen)
	})

	rc.lock()
	defer rc.unlock()
	t.waiting = nil
	for i, trouble := range troubles {
		back := returns[i]
		switch {
		case back.lasts:
			trouble.BackAfter = back.after(a.since, t.timeLimit)
		case back.seen.IsZero() && rc.workload.stillFails(*trouble, a):
			trouble.BrokenAfter = time.Since(a.since)
		}
	}
}

// overtimeFor returns the length of the overtime, which the hunt or the replayed run decides.
func overtimeFor(system *application.System, troubles []*trouble, undone []*invariant) time.Duration {
	var checks []string
	for _, t := range troubles {
		checks = sets.With(checks, t.Check())
	}
	for _, i := range undone {
		checks = append(checks, i.Name)
	}

	switch {
	case len(checks) == 0:
		return 0
	case system.Guide != nil:
		return system.Guide(application.Report{Overdue: checks}).Overtime
	}
	return system.Overtime
}

// conditionOf checks the container or the load of a trouble again.
func (rc *recoverer) conditionOf(t trouble, a wait) condition {
	if t.Symptom == application.LoadFails {
		found, _ := rc.workload.checkLoad(rc.workload.loadOf(t.Service), a)
		return found
	}

	c := rc.fleet.containerNamed(t.Container)
	if !c.polled.After(rc.timeline.waitBegan) {
		return condition{missing: "a look"}
	}
	return rc.waiter.checkContainer(c, rc.waiter.momentOf(a))
}

// comeback follows one trouble through the overtime.
type comeback struct {
	seen  time.Time // since then, each check has found it gone; zero while it is there
	since time.Time // see condition
	lasts bool      // it has been gone for long enough
}

// note records one check. A trouble is over when it has been gone for the time `enough`.
func (c *comeback) note(found condition, now time.Time, enough time.Duration) {
	switch {
	case c.lasts:
	case found.missing != "" || found.skipped:
		*c = comeback{}
	case c.seen.IsZero():
		*c = comeback{seen: now, since: found.since}
	default:
		c.lasts = now.Sub(c.seen) >= enough
	}
}

// after returns the time from the heal to the comeback. Some signs have no date, and then the check that saw it counts.
func (c comeback) after(healed time.Time, timeLimit time.Duration) time.Duration {
	if c.since.Sub(healed) > timeLimit {
		return c.since.Sub(healed)
	}
	return c.seen.Sub(healed)
}
