package watch

import (
	"context"
	"time"

	"raftlab/chaos/internal/application"
	"raftlab/internal/harness/control"
)

// This file has the phases of a run after a heal, and at its end. It adds their results to the findings, ends the batch in the trialLog, marks
// the containers that it revives, and stops the workload. endMute moves the heal in the timeline. The file leaves all other changes to the
// parts that it calls.

// Outcome is the result of the wait after a fault.
type Outcome struct {
	Recovered bool // all works, and all invariants hold but for Damage
	Observed  bool // the targets show signs of work, so that Took means something
	Took      time.Duration
	Troubles  []application.Trouble
	Damage    []application.Damage // without their times
}

// Recover waits after the heal of a fault until the baseline is back, and the invariants hold. If ctx ends or another fault begins, the
// outcome is empty.
func (w *Watch) Recover(ctx context.Context, fault int) Outcome {
	ctx, abandon := context.WithCancel(ctx)
	defer abandon()

	t := w.timeline
	w.lock()
	w.recoverer.abandon = abandon
	if t.activeFaults > 0 || w.findings.failure().failed() {
		abandon()
	} else {
		w.stepper.endSingle()
	}
	after := wait{fault: fault, since: t.healed, deadline: t.healed.Add(t.timeLimit)}
	earlier := len(w.damages.found)
	w.unlock()

	r, decided := w.recoverer.awaitRecovery(ctx, after, false)
	if decided && !r.failed() && !w.Broken() && w.listener.Mutes() {
		r, decided = w.endMute(ctx, after)
	}
	if decided {
		r, decided = w.recoverer.passDamage(ctx, r)
	}
	if !decided {
		return Outcome{}
	}

	w.lock()
	defer w.unlock()
	w.findings.conclude(r)
	w.findings.suspectIdle(*w.fleet, fault)
	if !w.Broken() {
		w.trials.suspectHung(*w.fleet, w.findings)
	}
	w.trials.endBatch(*w.fleet)
	unobserved := func(c *container) bool { return c.hit && !w.fleet.observed(c) }
	outcome := Outcome{
		Recovered: !w.Broken(),
		Observed:  !w.fleet.any(unobserved),
		Took:      r.took,
		Troubles:  r.record(after.since).Troubles,
	}
	for _, d := range w.damages.found[earlier:] {
		outcome.Damage = append(outcome.Damage, d.Damage)
	}
	return outcome
}

// endMute resets the connections that the fault `mute` has kept silent through a recovery, and waits for the recovery from that.
func (w *Watch) endMute(ctx context.Context, a wait) (recovery, bool) {
	project, release := w.stepper.newProject()
	defer release()
	if project.Unmute(ctx) != nil { // the next fault reports the breakdown of the Tap
		return recovery{}, false
	}

	w.lock()
	a.since = time.Now()
	w.timeline.healed = a.since
	a.deadline = a.since.Add(w.timeline.timeLimit)
	w.unlock()
	return w.recoverer.awaitRecovery(ctx, a, false)
}

// Starter starts a container that has exited.
type Starter func(ctx context.Context, name string) error

// Settle ends the run. It watches the project until a whole time limit has passed since the last heal, because a service may fail long after
// it seemed to work. It also runs each invariant a last time.
func (w *Watch) Settle(ctx context.Context, stopLoad func(), start Starter) {
	t := w.timeline
	w.lock()
	w.learner.freezeBaseline()
	w.stepper.endSingle()
	if ctx.Err() == nil {
		w.recoverer.closeDamage()
	}
	last := wait{since: later(t.healed, t.ready), deadline: time.Now().Add(t.timeLimit)}
	if t.hadFault() && !w.Broken() {
		last.until = t.healed.Add(t.timeLimit)
	}
	hasFailed := w.findings.failure().failed()
	w.unlock()

	if !hasFailed {
		r, decided := w.recoverer.awaitRecovery(ctx, last, true)
		if decided {
			w.lock()
			w.findings.conclude(r)
			w.unlock()
			hasFailed = r.failed()
			w.waiter.suspectUnsent(ctx)
		}
	}

	w.recoverer.watchOvertime(ctx)
	w.workload.pause(ctx)
	w.KillLoad(stopLoad)

	switch {
	case !hasFailed:
		w.invariants.finishAlways(ctx)
	case len(w.invariants.all) == 0:
	case w.revive(ctx, start):
		w.invariants.awaitEventually(ctx, true)
		w.invariants.finishAlways(ctx)
	default:
		w.invariants.finishDespiteTrouble(ctx)
	}
}

// revive starts the containers that have exited, as an operator would, and reports whether all works then.
func (w *Watch) revive(ctx context.Context, start Starter) (works bool) {
	var ended []string
	w.lock()
	for _, c := range w.fleet.running() {
		if c.isDown() {
			c.revived = true
			ended = append(ended, c.name)
		}
	}
	w.unlock()
	if len(ended) == 0 || control.Parallel(ended, func(name string) error { return start(ctx, name) }) != nil {
		return false
	}

	started := time.Now()
	w.until(ctx, func() bool {
		works = !w.fleet.any(func(c *container) bool {
			return c.symptom != "" || c.polled.Sub(later(c.since, started)) < steady
		})
		return works || time.Since(started) > w.timeline.timeLimit
	})
	return works
}

// KillLoad calls `stop`, which ends the clients, and kills the commands that run.
func (w *Watch) KillLoad(stop func()) {
	stopping, stopped := context.WithCancel(context.Background())
	go func() {
		defer stopped()
		stop()
	}()

	w.until(stopping, func() bool {
		w.workload.paused = true
		for _, l := range w.workload.loads {
			for _, e := range l.running {
				e.kill(errAbandoned)
			}
		}
		return false
	})
}
