package watch

import (
	"context"
	"slices"
	"time"

	"raftlab/chaos/fault"
	"raftlab/chaos/internal/application"
)

// This file tells a slow recovery from none. The verdict is decided by then: a service that is back after its limit has still failed.

// overtime is the watch after a failed recovery.
type overtime struct {
	length time.Duration   // from the heal; zero if the run has had none
	age    application.Age // of the copy before it, which is all that the control must reach
}

func (o overtime) record(r *application.Record) {
	if o.length > 0 {
		r.Overtime = o.length
		r.Age = o.age
	}
}

// mayRecover has the symptoms that time can end.
var mayRecover = []application.Symptom{
	application.Restarts, application.Unhealthy, application.Refuses, application.Complains,
	application.Disconnected, application.Stalls, application.LoadFails,
}

// overdue returns the troubles that one overtime can watch. Those that were found under the load need it, and the others need its pause.
// One that follows from another needs no watch of its own.
func (r recovery) overdue(links []application.Link) (all []*trouble, underLoad bool) {
	watched := r.troubles
	underLoad = !r.isQuiet() || len(r.found) > 0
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

// watchOvertime goes on watching what has failed, if the hunt or the replayed run says so.
func (w *Watch) watchOvertime(ctx context.Context) {
	w.mu.Lock()
	var failed recovery
	for _, r := range w.recoveries {
		if r.failed() && !w.firstFault.IsZero() {
			failed = r
		}
	}
	troubles, underLoad := failed.overdue(slices.Concat(w.links(), w.baseline.LoadLinks()))
	w.mu.Unlock()

	a := failed.wait
	length := overtimeFor(w.system, troubles)
	end := a.since.Add(length)
	if !end.After(time.Now()) || ctx.Err() != nil {
		return
	}

	w.pauseLoad(ctx)
	if underLoad {
		a.quiet = time.Time{}
		w.resumeLoad()
	}
	a.overtime = true
	a.limit = end.Add(length) // no further trouble is due

	w.mu.Lock()
	w.overtime = overtime{length, w.age()}
	w.asked = time.Now()
	w.waiting = &a
	for _, c := range w.containers {
		c.log.quotedUntil = w.asked
	}
	w.mu.Unlock()

	returns := make([]comeback, len(troubles))
	w.until(ctx, func() bool {
		now := time.Now()
		for i, t := range troubles {
			returns[i].note(w.conditionOf(*t, a), now, w.bound/3)
		}
		isOpen := func(c comeback) bool { return !c.lasts && (now.Before(end) || !c.seen.IsZero()) }
		return !slices.ContainsFunc(returns, isOpen)
	})

	w.mu.Lock()
	defer w.mu.Unlock()
	w.waiting = nil
	for i, t := range troubles {
		back := returns[i]
		switch {
		case back.lasts:
			t.BackAfter = back.after(a.since, w.bound)
		case back.seen.IsZero() && w.stillFails(*t, a):
			t.BrokenAfter = time.Since(a.since)
		}
	}
}

func overtimeFor(system *application.System, troubles []*trouble) time.Duration {
	var checks []string
	for _, t := range troubles {
		checks = fault.Union(checks, []string{t.Check()})
	}

	switch {
	case len(checks) == 0:
		return 0
	case system.Guide != nil:
		return system.Guide(application.Report{Overdue: checks}).Overtime
	}
	return system.Overtime
}

// conditionOf judges the container or the load of a trouble again. It needs w.mu.
func (w *Watch) conditionOf(t trouble, a wait) condition {
	if t.Symptom == application.LoadFails {
		found, _ := w.judgeLoad(w.loadOf(t.Service), a)
		return found
	}

	c := w.containerNamed(t.Container)
	if !c.looked.After(w.asked) {
		return condition{missing: "a look"}
	}
	return w.judgeContainer(c, w.momentOf(a))
}

// comeback follows one trouble through the overtime.
type comeback struct {
	seen  time.Time // since then, each judgement has found it gone; zero while it is there
	since time.Time // see condition
	lasts bool      // it has been gone for long enough
}

func (c *comeback) note(found condition, now time.Time, enough time.Duration) {
	switch {
	case c.lasts:
	case found.missing != "":
		*c = comeback{}
	case c.seen.IsZero():
		*c = comeback{seen: now, since: found.since}
	default:
		c.lasts = now.Sub(c.seen) >= enough
	}
}

// after returns the time from the heal to the comeback. Some signs have no date, and then the judgement that saw it counts.
func (c comeback) after(healed time.Time, bound time.Duration) time.Duration {
	if c.since.Sub(healed) > bound {
		return c.since.Sub(healed)
	}
	return c.seen.Sub(healed)
}
