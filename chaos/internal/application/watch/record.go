package watch

import (
	"cmp"
	"context"
	"slices"
	"time"

	"raftlab/chaos/internal/application"
	"raftlab/chaos/internal/humanize"
)

// This file ends the watch, and writes the state of all parts into a record. By then no other goroutine is left, so it needs no lock. It
// reads the rest of each log, closes each container's last outage, and adds all crashes and quoted lines to the recoveries.

// Stop ends all polls, and returns what the Watch has seen. The clock of the run began at `zero`.
func (w *Watch) Stop(ctx context.Context, zero time.Time) *application.Record {
	w.stop()
	w.goroutines.Wait()
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), daemonTimeout)
	defer cancel()

	r := &application.Record{Jobs: w.Jobs(), Links: w.fleet.links(), Bound: w.learner.currentTimeLimit(), Age: w.Age(), Ended: time.Since(zero)}
	if o := w.recoverer.overtime; o.length > 0 {
		r.Overtime = o.length
		r.Age = o.age
	}
	if w.system != nil {
		r.Load = w.system.Load
		r.Regression = w.system.Regression
		r.Baseline = w.fleet.baseline
		r.Untapped = humanize.Error(w.listener.Err())
		r.Blind = w.listener.Blind()
	}

	var crashes []trouble
	for _, c := range w.fleet.checked() {
		if w.system != nil {
			_ = w.observer.readLog(ctx, c) // the run reports a log that cannot be read
		}
		crashes = append(crashes, c.crashTroubles()...)
		r.Containers = append(r.Containers, w.fleet.recordOf(c, zero))
		if c.socketsRead.IsZero() {
			r.Unlinked = cmp.Or(r.Unlinked, humanize.Error(c.socketsErr))
		}
	}

	if w.timeline.warm { // a run that ends before its warm-up is over has no recovery to fail
		w.findings.setCrashes(crashes, w.timeline.healed)
	}

	for _, done := range w.findings.recoveries {
		for i, t := range done.troubles {
			done.troubles[i].Logged = w.fleet.errorBehind(t, done, zero)
		}
		r.Recoveries = append(r.Recoveries, done.record(zero))
	}
	for _, s := range w.findings.suspicions {
		r.Suspicions = append(r.Suspicions, s.Suspicion)
	}
	for _, i := range w.invariants.all {
		found := i.record(zero)
		found.Lines = w.observer.linesAbout(ctx, found.Output, zero)
		r.Invariants = append(r.Invariants, found)
	}
	w.recordDamage(ctx, r, zero)
	if r.Baseline != nil {
		r.Compared = w.listener.Compared(r.Baseline.Steps)
		r.Suspicions = append(r.Suspicions, w.work.suspectWork(r)...)
	}
	w.trials.record(r, w.Broken())
	r.CaughtUp = w.bursts.caughtUp
	r.LockedOut = w.bursts.lockedOut
	r.SecondCopies = w.trials.secondCopies
	r.SuspectSecondCopies()
	return r
}

// recordOf returns what the record says about a container.
func (f fleet) recordOf(c *container, zero time.Time) application.Container {
	r := application.Container{
		Name:         c.name,
		Service:      cmp.Or(c.service, c.name),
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
		NotObserved:  !f.observed(c) && !f.isOutside(c),
		Outside:      f.isOutside(c),
	}
	for _, habit := range c.usual.Habits {
		if habit.Every > 0 {
			r.Uses = append(r.Uses, habit.String())
		}
	}
	for _, ask := range f.asksForWork(c) {
		r.Asks = append(r.Asks, ask.Message)
	}
	r.Asks = slices.Compact(r.Asks) // several shapes have one name

	c.note(observation{}, time.Now())
	for _, o := range c.outages {
		if o.to.After(zero) {
			r.Outages = append(r.Outages, application.Span{From: max(0, o.from.Sub(zero)), To: o.to.Sub(zero), Symptom: o.symptom})
		}
	}
	return r
}

func (r recovery) record(zero time.Time) application.Recovery {
	found := application.Recovery{Fault: r.fault, From: r.since.Sub(zero), Took: r.took, Stranded: r.stranded}
	for _, t := range r.troubles {
		t.Since = t.since.Sub(zero)
		found.Troubles = append(found.Troubles, t.Trouble)
	}
	return found
}

// recordDamage adds the damage to a record that has its recoveries and invariants. The first damage of a check becomes its failure, unless
// it has another one.
func (w *Watch) recordDamage(ctx context.Context, r *application.Record, zero time.Time) {
	for _, d := range w.damages.found {
		kept := d.Damage
		kept.At = d.at.Sub(zero)
		kept.From = later(d.from, w.timeline.firstFault.Add(-steady)).Sub(zero)
		r.Damage = append(r.Damage, kept)

		for n := range r.Invariants {
			i := &r.Invariants[n]
			if i.Name == d.Check && i.Output == "" {
				i.Output = d.Output
				i.Scope = application.HitRequests
				i.At = kept.At
				i.Lines = w.observer.linesAbout(ctx, d.Output, zero)
			}
		}

		isShown := slices.ContainsFunc(r.Troubles(), func(t application.Trouble) bool { return t.Check() == d.Check })
		if d.trouble.OfWork() && !isShown {
			t := d.trouble.Trouble
			t.Detail = d.Output
			t.Since = d.trouble.since.Sub(zero)
			r.Recoveries[d.recovery].Troubles = append(r.Recoveries[d.recovery].Troubles, t)
		}
	}
}
