package watch

import (
	"context"
	"slices"
	"time"

	"raftlab/chaos/internal/application"
	"raftlab/internal/sets"
	"raftlab/internal/sleep"
)

// This file tells a slow recovery from none, and late work from lost work. The verdict is decided by then:
// a service that is back after its limit has still failed.

// overtime is the watch after a failure.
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

// watchOvertime goes on watching what has failed, if the hunt or the replayed run says so. While a service does not work, work that is
// not done says nothing.
func (w *Watch) watchOvertime(ctx context.Context) {
	w.mu.Lock()
	var failed recovery
	for _, r := range w.recoveries {
		if r.failed() {
			failed = r
		}
	}
	troubles, underLoad := failed.overdue(slices.Concat(w.links(), w.baseline.LoadLinks()))
	undone := sets.Filter(w.invariants, func(i *invariant) bool {
		hasFailed := i.Output != "" || len(w.damages.wrong[i.Name]) > 0
		return i.Eventually && hasFailed && !i.Faultless && !failed.failed()
	})
	hadFault := !w.firstFault.IsZero()
	healed := w.healed
	w.mu.Unlock()
	if !hadFault || ctx.Err() != nil {
		return
	}

	length := overtimeFor(w.system, troubles, undone)
	end := healed.Add(length)
	if !end.After(time.Now()) {
		return
	}
	w.overtime = overtime{length, w.Age()}

	w.pauseLoad(ctx)
	if len(undone) > 0 {
		w.watchUndone(ctx, undone, healed, end)
	} else {
		w.watchTroubles(ctx, troubles, failed.wait, underLoad, end)
	}
}

// watchUndone executes invariants until they print nothing at all. Their results change no verdict.
func (w *Watch) watchUndone(ctx context.Context, undone []*invariant, healed, end time.Time) {
	const pause = 4 * time.Second

	for len(undone) > 0 && ctx.Err() == nil {
		now := time.Now()
		undone = slices.DeleteFunc(undone, func(i *invariant) bool {
			found := w.tryUnfiltered(ctx, i)

			w.mu.Lock()
			defer w.mu.Unlock()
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

// tryUnfiltered is like try, but its output also has the requests that were wrong before, and it records nothing.
func (w *Watch) tryUnfiltered(ctx context.Context, i *invariant) result {
	ctx, cancel := context.WithTimeout(ctx, 2*w.bound)
	defer cancel()

	for _, host := range i.hosts {
		out, err := w.execute(ctx, i, host)
		violation, problem := read(out, true)
		if err != nil || problem != "" {
			return result{}
		}
		if violation != "" {
			return result{output: violation, ran: true}
		}
	}
	return result{ran: true}
}

// watchTroubles repeats the wait that has found them, until each has been gone for a while.
func (w *Watch) watchTroubles(ctx context.Context, troubles []*trouble, a wait, underLoad bool, end time.Time) {
	if underLoad {
		a.quiet = time.Time{}
		w.resumeLoad()
	}
	a.overtime = true
	a.limit = end.Add(end.Sub(a.since)) // no further trouble is due

	w.mu.Lock()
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

func overtimeFor(system *application.System, troubles []*trouble, undone []*invariant) time.Duration {
	var checks []string
	for _, t := range troubles {
		checks = sets.Union(checks, []string{t.Check()})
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
	case found.missing != "" || found.skipped:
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
