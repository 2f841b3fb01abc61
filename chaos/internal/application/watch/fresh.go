package watch

import (
	"context"
	"slices"
	"strings"
	"time"

	"raftlab/chaos/internal/application"
	"raftlab/internal/sets"
	"raftlab/internal/sleep"
)

// This file lets a run go on after a fault has damaged some requests, if fresh ones are right. damage.go has the rules.

// passDamage ends a recovery. If nothing is wrong but requests that the faults have hit, it tries fresh ones. If these are right, it clears
// the checks, so that the run goes on.
func (w *Watch) passDamage(ctx context.Context, r recovery) (_ recovery, decided bool) {
	w.mu.Lock()
	isMore := func(t trouble) bool { return t.Scope != application.HitRequests }
	isDamaged := r.failed() || slices.ContainsFunc(w.invariants, (*invariant).isDamaged)
	if isDamaged && w.bursts.lockedOut { // it gets no fresh request through
		w.breakOff()
	}
	hasEnded := w.Broken() || slices.ContainsFunc(r.troubles, isMore)
	from := w.damages.checked.at
	w.damages.setCheckpoint(w.timeline, time.Now())
	w.mu.Unlock()

	if hasEnded || !isDamaged {
		return r.beyondDamage(), true
	}

	fresh, decided := w.tryFreshRequests(ctx, r)

	w.mu.Lock()
	defer w.mu.Unlock()
	if !decided || fresh.failed() || w.Broken() {
		for _, t := range fresh.troubles { // it says that later requests are wrong too
			r.troubles = slices.DeleteFunc(r.troubles, func(other trouble) bool { return other.Check() == t.Check() })
		}
		r.troubles = append(r.troubles, fresh.troubles...)
		return r.beyondDamage(), decided
	}

	w.keepDamage(r, from)
	w.damages.setCheckpoint(w.timeline, time.Now())
	r.troubles = nil
	return r, true
}

// beyondDamage returns a recovery whose troubles end the run.
func (r recovery) beyondDamage() recovery {
	for n, t := range r.troubles {
		if t.Scope == application.HitRequests {
			r.troubles[n].Scope = ""
		}
	}
	return r
}

// pauseForCheck pauses the load before a check of the data.
func (w *Watch) pauseForCheck(ctx context.Context) {
	w.pauseLoad(ctx)

	w.mu.Lock()
	defer w.mu.Unlock()
	w.damages.pausedID = w.ids.last
}

// tryFreshRequests runs the load until it has had a row of successes, and checks the data again. The result has only the new troubles.
func (w *Watch) tryFreshRequests(ctx context.Context, r recovery) (fresh recovery, decided bool) {
	fresh.wait = r.wait
	began := time.Now()

	w.mu.Lock()
	requests := streak*len(w.loads) + len(w.system.Load)
	limit := began.Add(w.bound + time.Duration(requests)*w.calmPause()) // the lab's own pauses are no delay of the application
	w.mu.Unlock()

	w.resumeLoad()
	w.until(ctx, func() bool {
		works := true
		for _, l := range w.loads {
			found, troubles := w.judgeLoad(l, wait{since: began, limit: limit})
			works = works && found.missing == ""
			fresh.troubles = append(fresh.troubles, troubles...)
		}
		return works || fresh.failed()
	})
	if fresh.failed() {
		return fresh, true
	}

	w.pauseForCheck(ctx)
	defer w.resumeLoad()
	sleep.For(ctx, workTime(w.baseline.Steps))

	hasResults := w.awaitEventually(ctx, false) && w.awaitAlways(ctx)
	switch {
	case ctx.Err() != nil:
		return fresh, false
	case !hasResults:
		w.breakOff()
		return fresh, false
	case w.Broken():
		return fresh, true
	}
	return w.awaitWork(ctx, fresh, r.work)
}

// keepDamage moves what the checks have found since a time into the list of damage. It needs w.mu.
func (w *Watch) keepDamage(r recovery, from time.Time) {
	for _, i := range sets.Filter(w.invariants, (*invariant).isDamaged) {
		for _, d := range byTrial(i.Output, w.trials.all, w.ids) {
			d.check = i.Name
			d.from = from
			d.at = i.at
			w.damages.found = append(w.damages.found, d)
		}
		i.Output = ""
		i.Scope = ""
	}

	for _, t := range r.troubles {
		details := describeAll(r.work, t)
		w.damages.remember(t.Check(), w.ids.in(details))
		for _, d := range byTrial(details, w.trials.all, w.ids) {
			d.check = t.Check()
			d.output, _, _ = strings.Cut(d.output, "\n")
			d.from = from
			d.at = time.Now()
			d.trouble = t
			d.recovery = len(w.recoveries)
			w.damages.found = append(w.damages.found, d)
		}
	}
}

// closeDamage begins the end of a run. What fresh requests have not shown to be only damage is a violation. It needs w.mu.
func (w *Watch) closeDamage() {
	w.damages.closed = true
	for _, i := range sets.Filter(w.invariants, (*invariant).isDamaged) {
		i.Scope = ""
		i.Final = true
		w.breakOff()
	}
}

// NewlyDamaged returns the checks that have found damage since the last call.
func (w *Watch) NewlyDamaged() (checks []string) {
	w.mu.Lock()
	defer w.mu.Unlock()

	for _, d := range w.damages.found[w.damages.reported:] {
		checks = append(checks, d.check)
	}
	w.damages.reported = len(w.damages.found)
	return checks
}

// recordDamage adds the damage to a record that has its recoveries and invariants. The first damage of a check becomes its failure, unless
// it has another one.
func (w *Watch) recordDamage(ctx context.Context, r *application.Record, zero time.Time) {
	for _, d := range w.damages.found {
		kept := application.Damage{Check: d.check, Output: d.output, Trial: d.trial, At: d.at.Sub(zero)}
		kept.From = later(d.from, w.firstFault.Add(-steady)).Sub(zero)
		r.Damage = append(r.Damage, kept)

		for n := range r.Invariants {
			i := &r.Invariants[n]
			if i.Name == d.check && i.Output == "" {
				i.Output = d.output
				i.Scope = application.HitRequests
				i.At = kept.At
				i.Lines = w.linesAbout(ctx, d.output, zero)
			}
		}

		isShown := slices.ContainsFunc(r.Troubles(), func(t application.Trouble) bool { return t.Check() == d.check })
		if d.trouble.OfWork() && !isShown {
			t := d.trouble.Trouble
			t.Detail = d.output
			t.Since = d.trouble.since.Sub(zero)
			r.Recoveries[d.recovery].Troubles = append(r.Recoveries[d.recovery].Troubles, t)
		}
	}
}
