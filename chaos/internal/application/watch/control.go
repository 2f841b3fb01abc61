package watch

import (
	"context"
	"slices"
	"time"

	"raftlab/chaos/internal/application"
	"raftlab/internal/sleep"
)

// This file runs the control of a hunt: a copy that gets no faults, and shows what the project does by its age alone. It sets the workload's
// pace and the timeline's `resting`, and restarts the measurement of the links under the load.

// Age returns how long the copy has run, how long it has had a load, and how many requests it has received.
func (w *Watch) Age() application.Age {
	w.lock()
	defer w.unlock()
	return w.workload.age()
}

// Reach lets the control run until it has the given age, and then runs the load and the invariants, as a recovery does. It returns a
// baseline with all that the control has shown, and its age at that moment. The baseline is nil if something doesn't work; Settle then says
// what.
func (w *Watch) Reach(ctx context.Context, age application.Age) (*application.Baseline, application.Age) {
	hasFailed := func(c *container) bool {
		isOverdue := c.symptom != "" && time.Since(c.troubleSince) > w.timeline.timeLimit && !w.fleet.isOutside(c)
		return c.isDown() || c.hasCrashed() || isOverdue
	}
	progress := w.Age()
	w.until(ctx, func() bool {
		w.timeline.resting = true
		w.workload.restsUntil = age
		current := w.workload.age()
		if current.Requests > progress.Requests {
			progress = current
		}
		loadHangs := w.workload.inFlight > 0 && current.Lived-progress.Lived > w.timeline.timeLimit
		return current.Covers(age) || loadHangs || w.fleet.any(hasFailed)
	})
	if len(w.work.sureDifferences(nil, nil)) > 0 { // only time tells a missing write from one that is on its way
		sleep.For(ctx, workTime(w.fleet.baseline.Steps))
	}
	works := w.workload.exercise(ctx)

	// A symptom may be a single slow answer, or the beginning of a failure.
	w.until(ctx, func() bool {
		hasSymptom := func(c *container) bool { return c.symptom != "" && !w.fleet.isOutside(c) }
		works = works && !w.fleet.any(hasFailed)
		return !works || !w.fleet.any(hasSymptom)
	})

	w.lock()
	reached := w.workload.age()
	baseline := w.learner.extended(w.fleet.baseline, time.Now())
	w.unlock()
	if !works {
		return nil, reached
	}

	w.workload.pause(ctx)
	defer w.workload.resume()
	w.invariants.checkAll(ctx)
	if ctx.Err() != nil || w.Broken() {
		return nil, reached
	}
	return baseline, reached
}

// exercise runs the load until it has used each connection that it should keep busy, or until that is overdue. It reports whether the
// load works.
func (wl *workload) exercise(ctx context.Context) (works bool) {
	began := time.Now()
	a := wait{since: began}

	wl.lock()
	wl.timeline.resting = false
	a.deadline = began.Add(wl.timeline.timeLimit)
	for _, c := range wl.fleet.running() {
		for _, l := range c.links {
			l.standing.loaded = rhythm{first: began, last: began, count: min(l.standing.loaded.count, 1)} // the rest was no gap
		}
	}
	wl.unlock()

	awaitsUse := func(c *container) bool {
		return slices.ContainsFunc(c.usual.Habits, func(h application.Habit) bool {
			isUsed := c.linkOf(h).standing.loaded.last.After(began)
			return h.Loaded && !isUsed && time.Since(began) <= silenceMax(h.Every)
		})
	}
	wl.until(ctx, func() bool {
		var troubles []trouble
		works, troubles = wl.checkAll(a)
		return len(troubles) > 0 || works && !wl.fleet.any(awaitsUse)
	})
	return works
}
