package watch

import (
	"context"
	"slices"
	"time"

	"raftlab/chaos/internal/application"
	"raftlab/internal/sets"
	"raftlab/internal/sleep"
)

// This file lets a run go on after a fault has damaged some requests, if fresh ones are right; damage.go has the rules. It moves such
// failures from the invariants and the recovery into the damages, or else ends the run in the findings.

// passDamage is the last step of a recovery, and decides whether the run can continue despite wrong data. If only requests that the faults
// have hit are wrong, it sends fresh ones. If those are right, it records the failures as damage, and clears them from the invariants and
// from the returned recovery.
func (rc *recoverer) passDamage(ctx context.Context, r recovery) (_ recovery, decided bool) {
	rc.lock()
	isMore := func(t trouble) bool { return t.Scope != application.HitRequests }
	isDamaged := r.failed() || slices.ContainsFunc(rc.invariants.all, (*invariant).isDamaged)
	if isDamaged && rc.bursts.lockedOut { // it gets no fresh request through
		rc.findings.breakOff()
	}
	hasEnded := rc.findings.isBroken() || slices.ContainsFunc(r.troubles, isMore)
	from := rc.damages.checkedAt
	rc.damages.setCheckpoint()
	rc.unlock()

	if hasEnded || !isDamaged {
		return r.beyondDamage(), true
	}

	fresh, decided := rc.tryFreshRequests(ctx, r)

	rc.lock()
	defer rc.unlock()
	if !decided || fresh.failed() || rc.findings.isBroken() {
		for _, t := range fresh.troubles { // it says that later requests are wrong too
			r.troubles = slices.DeleteFunc(r.troubles, func(other trouble) bool { return other.Check() == t.Check() })
		}
		r.troubles = append(r.troubles, fresh.troubles...)
		return r.beyondDamage(), decided
	}

	rc.keepDamage(r, from)
	rc.damages.setCheckpoint()
	r.troubles = nil
	return r, true
}

// beyondDamage clears the scope HitRequests from the recovery's troubles, in place, so that they end the run instead of counting as damage.
func (r recovery) beyondDamage() recovery {
	for n, t := range r.troubles {
		if t.Scope == application.HitRequests {
			r.troubles[n].Scope = ""
		}
	}
	return r
}

// tryFreshRequests runs the load until it has had a row of successes, and checks the data again. The result has only the new troubles.
func (rc *recoverer) tryFreshRequests(ctx context.Context, r recovery) (fresh recovery, decided bool) {
	fresh.wait = r.wait
	began := time.Now()

	rc.lock()
	requests := streak*len(rc.workload.loads) + len(rc.system.Load)
	pauses := time.Duration(requests) * rc.workload.calmPause() // the lab's own pauses are no delay of the application
	deadline := began.Add(rc.timeline.timeLimit + pauses)
	rc.unlock()

	rc.workload.resume()
	rc.until(ctx, func() (works bool) {
		works, fresh.troubles = rc.workload.checkAll(wait{since: began, deadline: deadline})
		return works || fresh.failed()
	})
	if fresh.failed() {
		return fresh, true
	}

	rc.pauseForCheck(ctx)
	defer rc.workload.resume()
	sleep.For(ctx, workTime(rc.fleet.baseline.Steps))

	hasResults := rc.invariants.awaitEventually(ctx, false) && rc.invariants.awaitAlways(ctx)
	switch {
	case ctx.Err() != nil:
		return fresh, false
	case !hasResults:
		rc.findings.breakOff()
		return fresh, false
	case rc.findings.isBroken():
		return fresh, true
	}
	return rc.work.awaitWork(ctx, fresh, r.work)
}

// keepDamage moves what the checks have found since a time into the list of damage.
func (rc *recoverer) keepDamage(r recovery, from time.Time) {
	for _, i := range sets.Filter(rc.invariants.all, (*invariant).isDamaged) {
		rc.damages.keep(damage{Check: i.Name, Output: i.Output, from: from, at: i.at}, rc.trials.all)
		i.Output = ""
		i.Scope = ""
	}

	for _, t := range r.troubles {
		details := describeAll(r.work, t)
		rc.damages.remember(t.Check(), rc.damages.ids.in(details))
		d := damage{Check: t.Check(), Output: details, from: from, at: time.Now(), trouble: t, recovery: len(rc.findings.recoveries)}
		rc.damages.keep(d, rc.trials.all)
	}
}

// closeDamage turns each invariant that still waits for fresh requests into a violation. Settle calls it, because no fresh request can
// follow at the end of a run.
func (rc *recoverer) closeDamage() {
	rc.damages.closed = true
	for _, i := range sets.Filter(rc.invariants.all, (*invariant).isDamaged) {
		i.Scope = ""
		i.Final = true
		rc.findings.breakOff()
	}
}
