package watch

import (
	"cmp"
	"context"
	"time"

	"raftlab/chaos/internal/application"
	"raftlab/chaos/internal/wire/tap"
	"raftlab/internal/backend/containers"
	"raftlab/internal/sets"
)

// This file builds the parts of a Watch, and tells them when a fault begins and ends. It changes the timeline, marks the containers that
// a fault hits, and resets what the workload and the bursts count per fault. The other phases are in start.go, recover.go and record.go.

// steady is the shortest time for which something must work before it counts as working.
const steady = application.Steady

// Watch follows the containers of an application through a run. It has no state beside its parts.
type Watch struct {
	*environment

	timeline *timeline
	fleet    *fleet
	findings *findings
	damages  *damages
	bursts   *bursts
	trials   *trialLog

	observer   *observer
	workload   *workload
	invariants *invariantChecker
	work       *workChecker
	learner    *learner
	stepper    *stepper
	waiter     *waiter
	recoverer  *recoverer
}

// New begins to watch the containers of an application. If the time limit for a recovery is zero, it depends on how long the start takes.
func New(inside containers.Containers, listener *tap.Listener, system *application.System, timeLimit time.Duration) *Watch {
	return newWatch(inside, listener, system, inside.Names(), timeLimit, dialerOf(inside).askPort)
}

// newWatch gives each part what it uses, and starts the polls.
func newWatch(inside containers.Containers, listener *tap.Listener, system *application.System, names []string, timeLimit time.Duration,
	ask asker) *Watch {
	e := &environment{inside: inside, listener: listener, system: system}
	e.ctx, e.stop = context.WithCancel(context.Background())

	now := time.Now()
	t := &timeline{hasUserLimit: timeLimit > 0, timeLimit: timeLimit, began: now, lastNews: now}
	f := &fleet{listener: listener, containers: sets.Map(names, newContainer)}

	found := &findings{}
	found.broken, found.breakOff = context.WithCancel(context.Background())
	damaged := &damages{timeline: t, fleet: f, ids: &requestIDs{}}
	bursts := &bursts{}
	trials := &trialLog{}

	observer := &observer{e, t, f, found, ask}
	load := &workload{environment: e, timeline: t, fleet: f, findings: found, damages: damaged, bursts: bursts, ids: damaged.ids}
	invariants := &invariantChecker{environment: e, timeline: t, fleet: f, findings: found, damages: damaged, bursts: bursts, trials: trials}
	work := &workChecker{environment: e, timeline: t, fleet: f, findings: found, damages: damaged, trials: trials, invariants: invariants}
	learner := &learner{e, t, f, found, work}
	stepper := &stepper{environment: e, timeline: t, fleet: f, trials: trials, workload: load, invariants: invariants}
	waiter := &waiter{e, t, f, found, trials, load}
	recoverer := &recoverer{e, t, f, found, damaged, bursts, trials, load, invariants, work, waiter, func() {}, overtime{}}

	if system == nil {
		learner.adopt(&application.Baseline{})
		t.frozen = now
	} else {
		t.startLimit = cmp.Or(system.StartWithin, StartWithin)
		f.outside = system.Outside
		f.loadServices = application.LoadServices(system.Load)
		if system.Baseline != nil {
			learner.adopt(system.Baseline)
		}
	}

	for _, c := range f.containers {
		e.goroutines.Go(func() { observer.follow(e.ctx, c) })
	}
	return &Watch{e, t, f, found, damaged, bursts, trials, observer, load, invariants, work, learner, stepper, waiter, recoverer}
}

// Outside returns the containers of the outside services.
func (w *Watch) Outside() []string {
	w.lock()
	defer w.unlock()
	return w.fleet.names(w.fleet.isOutside)
}

// Jobs returns the containers that have exited with success before the first fault.
func (w *Watch) Jobs() []string {
	w.lock()
	defer w.unlock()
	return w.fleet.names(func(c *container) bool { return c.job })
}

// Strike says that a fault begins at these containers, and whether it stops their processes.
func (w *Watch) Strike(targets []string, stops bool) {
	w.lock()
	defer w.unlock()

	w.stepper.endSingle()
	w.beginFault()
	w.fleet.hit(targets, stops)
}

// StrikeAtStep is Strike for a fault at a step, whose targets aren't known yet. TryStep follows.
func (w *Watch) StrikeAtStep() {
	w.lock()
	defer w.unlock()
	w.beginFault()
}

// beginFault freezes the baseline, and ends a wait for a recovery that is still in progress.
func (w *Watch) beginFault() {
	w.learner.freezeBaseline()
	w.recoverer.abandon()
	if w.timeline.beginFault(time.Now()) {
		w.workload.idAtFault = w.workload.ids.last
		w.fleet.beginGroup()
	}
	w.bursts.lockedOut = false
}

// Healed says that a fault has ended.
func (w *Watch) Healed() { w.HealedCut(0) }

// HealedCut records that a partition has been healed. `lasted` is its duration, from which the Watch derives how long TCP may wait before
// it retransmits.
func (w *Watch) HealedCut(lasted time.Duration) {
	w.lock()
	defer w.unlock()
	w.timeline.endFault(lasted)
}

// Broken reports whether a service has not recovered or an invariant is violated.
func (w *Watch) Broken() bool { return w.findings.isBroken() }

// UntilBroken returns a context that ends when a service has not recovered or an invariant is violated. Further faults would only blur the
// cause.
func (w *Watch) UntilBroken(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	context.AfterFunc(w.findings.broken, cancel)
	return ctx, cancel
}
