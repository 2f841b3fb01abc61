package watch

import (
	"cmp"
	"context"
	"slices"
	"time"

	"raftlab/chaos/internal/application"
	"raftlab/chaos/internal/humanize"
)

// Stop ends all looks, and returns what the Watch has seen. The clock of the run began at `zero`.
func (w *Watch) Stop(ctx context.Context, zero time.Time) *application.Record {
	w.stop()
	w.followers.Wait()
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), engineTimeout)
	defer cancel()

	r := &application.Record{Jobs: w.Jobs(), Links: w.links(), Bound: w.currentBound(), Age: w.Age(), Ended: time.Since(zero)}
	w.overtime.record(r)
	if w.system != nil {
		r.Load = w.system.Load
		r.Regression = w.system.Regression
		r.Baseline = w.baseline
		r.Untapped = humanize.Error(w.listener.Err())
		r.Blind = w.listener.Blind()
	}

	for _, c := range w.checked() {
		if w.system != nil || !w.firstFault.IsZero() {
			_ = w.readLog(ctx, c) // the run reports a log that cannot be read
		}
		if len(w.recoveries) > 0 {
			w.recoveries[len(w.recoveries)-1].addLateCrash(c)
		}
		r.Containers = append(r.Containers, w.recordOf(c, zero))
		if c.polled.IsZero() {
			r.Unlinked = cmp.Or(r.Unlinked, humanize.Error(c.unlinked))
		}
	}

	for _, done := range w.recoveries {
		for i, t := range done.troubles {
			done.troubles[i].Logged = w.errorBehind(t, done, w.baseline.LoadLinks(), zero)
		}
		r.Recoveries = append(r.Recoveries, done.record(zero))
	}
	for _, s := range w.suspicions {
		r.Suspicions = append(r.Suspicions, s.Suspicion)
	}
	for _, i := range w.invariants {
		found := i.record(zero)
		found.Lines = w.linesAbout(ctx, found.Output, zero)
		r.Invariants = append(r.Invariants, found)
	}
	w.recordDamage(ctx, r, zero)
	if r.Baseline != nil {
		r.Compared = w.listener.Compared(r.Baseline.Steps)
		r.Suspicions = append(r.Suspicions, w.suspectWork(r)...)
	}
	w.trials.record(r, w.Broken())
	r.CaughtUp = w.bursts.caughtUp
	r.LockedOut = w.bursts.lockedOut
	r.SecondCopies = w.secondCopies
	r.SuspectSecondCopies()
	return r
}

func (w *Watch) recordOf(c *container, zero time.Time) application.Container {
	r := application.Container{
		Name:         c.name,
		Service:      cmp.Or(c.state.Service, c.name),
		Movable:      c.state.Movable,
		HealthCheck:  c.hasHealthCheck(),
		NeverHealthy: c.health.useless,
		Ports:        c.answers(),
		Unopened:     c.usual.Unopened,
		Restarts:     len(c.restarts),
		Life:         c.usual.Life,
		Errors:       c.log.frequent(),
		UnderLoad:    c.log.underLoad,
		UsualError:   c.log.usualError,
		NotObserved:  !w.observed(c) && !w.isOutside(c),
		Outside:      w.isOutside(c),
	}
	for _, habit := range c.usual.Habits {
		if habit.Every > 0 {
			r.Uses = append(r.Uses, habit.String())
		}
	}
	for _, ask := range c.asksForWork(w.tapped()) {
		r.Asks = append(r.Asks, ask.Message)
	}
	r.Asks = slices.Compact(r.Asks) // several shapes have one name

	c.note(sight{}, time.Now())
	for _, o := range c.outages {
		if o.to.After(zero) {
			r.Outages = append(r.Outages, application.Span{From: max(0, o.from.Sub(zero)), To: o.to.Sub(zero), Symptom: o.symptom})
		}
	}
	return r
}

// observed reports whether a container shows a sign of work. A process that only runs, listens or refuses requests shows none.
func (w *Watch) observed(c *container) bool {
	answers := slices.ContainsFunc(c.answers(), func(p application.Port) bool { return p.Answer.ShowsWork() })
	if answers || c.hasHealthCheck() || len(c.asksForWork(w.tapped())) > 0 {
		return true
	}

	for _, client := range w.running() {
		for _, l := range client.links {
			habit, _ := client.usual.Habit(l.server, l.port)
			takesPart := client == c || l.server == c.state.Service
			servesLoad := l.uses.loaded.count >= repeatsMin
			if takesPart && (habit.Every > 0 || servesLoad) {
				return true
			}
		}
	}
	return w.hostsLoad(c.state.Service) && len(c.listening) > 0
}

func (r recovery) record(zero time.Time) application.Recovery {
	found := application.Recovery{Fault: r.fault, From: r.since.Sub(zero), Took: r.took, Stranded: r.stranded}
	for _, t := range r.troubles {
		t.Since = t.since.Sub(zero)
		found.Troubles = append(found.Troubles, t.Trouble)
	}
	return found
}
