package watch

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"raftlab/chaos/internal/application"
	"raftlab/chaos/internal/humanize"
	"raftlab/harness"
	"raftlab/internal/harness/control"
	"raftlab/internal/harness/loadgen"
	"raftlab/internal/sets"
	"raftlab/internal/sleep"
)

// This file has the phases of a run before its first fault, in their order. It sets the timeline's `ready`, `loadBegan` and `warm`, and
// leaves all other changes to the parts that it calls.

// StartWithin is the default time in which the services must work after their start.
const StartWithin = 2 * time.Minute

// AwaitStart waits until all services work. If an earlier run has given the baseline, this must be back.
func (w *Watch) AwaitStart(ctx context.Context) error {
	patience := w.timeline.startLimit + answerTimeout + 2*steady // a poll that begins at the end of the time limit must still count
	if err := w.awaitWorking(ctx, patience); err != nil {
		return err
	}

	w.lock()
	defer w.unlock()
	if len(w.fleet.running()) == 0 {
		return errAllEnded
	}
	w.timeline.ready = time.Now()
	return w.checkProbes()
}

// checkProbes refuses a probe that no port would get.
func (w *Watch) checkProbes() error {
	for _, probe := range w.system.Probes {
		publishes := func(c *container) bool {
			hasPort := slices.Contains(c.state.Ports, probe.Port) || (probe.Port == 0 && len(c.state.Ports) > 0)
			return c.service == probe.Service && hasPort
		}
		if !slices.ContainsFunc(w.fleet.containers, publishes) {
			return fmt.Errorf("%w: the probe %s matches no published port of %s; use the container's port number",
				control.ErrOption, probe.Path, probe.Service)
		}
	}
	return nil
}

var errAllEnded = fmt.Errorf("%w: all of the project's containers have exited, so there is nothing to test", control.ErrOption)

// baselineLimits is the number of time limits after which Learn ends, even if the project always shows something new, such as random words
// in its log.
const baselineLimits = 4

// Learn watches the project without faults and without a load, until it has shown nothing new for as long as a recovery may take. Call
// it only if the system has no baseline.
func (w *Watch) Learn(ctx context.Context) error {
	w.until(ctx, func() bool {
		if w.fleet.any((*container).isDown) {
			return true
		}
		recoveryLimit := w.learner.currentTimeLimit()
		watched := time.Since(w.timeline.ready)
		isDue := time.Now().After(w.learner.baselineEnd()) || watched > max(baselineLimits*recoveryLimit, w.system.IdleMin)
		return isDue && (!w.learner.hasOpenQuestion() || watched > baselineLimits*max(recoveryLimit, w.system.IdleMin))
	})
	if err := w.awaitWorking(ctx, StartWithin); err != nil {
		return err
	}

	w.lock()
	defer w.unlock()
	if len(w.fleet.running()) == 0 {
		return errAllEnded
	}
	w.learner.adopt(w.learner.learnt(time.Now()))
	return nil
}

// StartLoad runs the setup commands, starts the invariants, and prepares the load, which begins in WarmUp. The caller sets the rate, the seed
// and the recorder.
func (w *Watch) StartLoad(ctx context.Context, c harness.Cluster, config loadgen.LoadConfig) (*loadgen.Load, error) {
	w.lock()
	w.timeline.single = true
	w.workload.configure(config)
	w.unlock()

	if err := w.invariants.setUp(ctx); err != nil {
		return nil, err
	}
	if err := w.invariants.start(ctx); err != nil {
		return nil, err
	}
	return w.workload.start(ctx, c, config)
}

// warmUpMin is the time in which the lab learns what the services do under the load.
const warmUpMin = 5 * time.Second

// WarmUp waits until each load has succeeded. It fails if a load has not succeeded within `patience`.
func (w *Watch) WarmUp(ctx context.Context, patience time.Duration) error {
	w.stepper.listSteps(ctx, patience)

	if len(w.system.Load) > 0 {
		began := time.Now()
		w.lock()
		w.timeline.loadBegan = began
		w.stepper.endSingle()
		w.unlock()

		if err := w.workload.awaitFirstSuccess(ctx, patience); err != nil {
			return err
		}
		sleep.For(ctx, warmUpMin-time.Since(began))
		w.workload.awaitSecondFailure(ctx)
		if err := w.awaitWorking(ctx, patience); err != nil {
			return err
		}
	}

	w.lock()
	defer w.unlock()
	w.stepper.endSingle()
	w.timeline.warm = true
	return nil
}

// awaitWorking waits until all containers have worked for a while.
func (w *Watch) awaitWorking(ctx context.Context, patience time.Duration) error {
	began := time.Now()
	var works bool
	w.until(ctx, func() bool {
		works = len(sets.Filter(w.fleet.running(), w.isNotReady)) == 0
		return works || time.Since(began) > patience || w.fleet.any((*container).isDown)
	})
	if works || ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return w.brokenAtStart(time.Since(began) > patience)
}

// isNotReady reports whether no fault may hit a container yet.
func (w *Watch) isNotReady(c *container) bool {
	hasWorked := c.symptom == "" && c.polled.Sub(c.since) >= steady
	return !hasWorked || w.timeline.ready.IsZero() && w.awaitedAtStart(c) != ""
}

// awaitedAtStart names a habit or an ask of the baseline that a container hasn't shown yet. In a new copy, another replica may hold a lock
// or be the leader, so this wait is limited, and freezeBaseline then tolerates what is missing.
func (w *Watch) awaitedAtStart(c *container) string {
	age := time.Since(w.timeline.began)
	for _, habit := range c.usual.Habits {
		byItself := habit.Every > 0 && !habit.Loaded
		used := c.linkOf(habit).usage(habit).count > 0
		if byItself && !used && age < w.timeline.timeLimit+silenceMax(habit.Every) {
			return "has not used " + habit.String() + " yet"
		}
	}

	for _, ask := range w.fleet.asksForWork(c) {
		if c.request(ask).asked.count == 0 && age < w.timeline.timeLimit+silenceMax(ask.Every) {
			return "has not sent " + ask.Message + " yet"
		}
	}
	return ""
}

// brokenAtStart returns the error for an application that doesn't work without faults. It acquires the lock.
func (w *Watch) brokenAtStart(timedOut bool) error {
	w.lock()
	defer w.unlock()

	var symptoms []string
	for _, c := range w.fleet.running() {
		if c.symptom != "" {
			symptoms = append(symptoms, c.name+" "+c.detail)
		}
		hasEnded := c.symptom == application.Down || c.symptom == application.Restarts
		if hasEnded && c.log.latest != "" {
			symptoms = append(symptoms, "its last log line: "+humanize.Printable(application.Shorten(c.log.latest)))
		}
	}
	advice := "see nodes/*/log in the run directory"
	if timedOut {
		advice += "; if it is only slow, raise --start-within"
	}
	return fmt.Errorf("the application does not work without faults: %s; %s",
		cmp.Or(strings.Join(symptoms, "; "), "its services fail intermittently"), advice)
}
