package watch

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"raftlab/chaos/internal/application"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/wire/steps"
	"raftlab/chaos/internal/wire/tap"
	"raftlab/internal/sets"
	"raftlab/internal/sleep"
	"raftlab/internal/text/suggest"
)

// This file injects faults at steps. Package tap does that with single requests, for which the steady load and the invariants pause. Trials
// that follow each other at once form a batch, and share one recovery, because that costs more than a trial.
//
// The file changes the stepper and the trialLog, the timeline's fields for single requests, and the workload's pause. listSteps adds the
// steps to the baseline.

// stepper runs the trials of faults at steps.
type stepper struct {
	*environment
	timeline   *timeline
	fleet      *fleet
	trials     *trialLog
	workload   *workload
	invariants *invariantChecker

	listed   bool // this run has listed the steps
	hopeless bool // the requests of a trial have failed for long, so that further ones wait for a recovery
}

// TryStep runs a strike, or the same fault at all steps of its request. `remark` says why it does the latter.
func (w *Watch) TryStep(ctx context.Context, number int, strike steps.Strike, p steps.Processes) (trials []steps.Trial, remark string, _ error) {
	if err := w.listener.Err(); err != nil {
		return nil, "", fmt.Errorf("the lab cannot see the messages between services: %w", err)
	}
	project, release := w.stepper.newProject()
	defer release()

	strikes, remark := w.stepper.strikesFor(strike, project.Catalog)
	for i, strike := range strikes {
		if i > 0 && !w.recoverWithinSweep(ctx, number, strikes[i-1], strike) {
			break
		}

		w.stepper.beginSingle(ctx)
		trial, err := w.stepper.tryNumbered(ctx, project, number, strike, p)
		trials = append(trials, trial)
		if err != nil {
			return trials, remark, err
		}
	}
	return trials, remark, nil
}

// recoverWithinSweep waits for a recovery between two trials of one fault, where a hunt would do so too. It reports whether the sweep goes on.
func (w *Watch) recoverWithinSweep(ctx context.Context, number int, before, next steps.Strike) bool {
	w.lock()
	isDue := w.stepper.hopeless || w.listener.Mutes() || len(w.trials.unchecked) >= steps.BatchMax || before.Batch() != next.Batch()
	w.unlock()

	if isDue {
		w.Healed()
		w.Recover(ctx, number)
		w.StrikeAtStep()
	}
	return ctx.Err() == nil && !w.Broken()
}

// newProject returns the application as package tap needs it. It acquires the lock.
func (st *stepper) newProject() (_ *tap.Project, release func()) {
	s := singleRequests{st.environment, st.timeline, st.fleet, st.workload, make(chan *client, 2)} // a trial has up to two requests at a time

	st.lock()
	defer st.unlock()
	return &tap.Project{
		Listener: st.listener, Application: s, Catalog: st.fleet.baseline.Steps,
		Patience: st.timeline.timeLimit / 2, OneAtATime: st.workload.clients == 1,
	}, s.close
}

// listSteps adds the steps of the load to the baseline, if the run needs them. Call it before the steady load begins.
func (st *stepper) listSteps(ctx context.Context, patience time.Duration) {
	project, release := st.newProject()
	defer release()
	if !st.system.ListsSteps || len(project.Catalog.Requests) > 0 || st.listener.Err() != nil {
		return
	}

	var names []string
	for _, command := range st.system.Load {
		names = append(names, command.Request)
	}
	if len(names) > 0 {
		project.List(ctx, names, patience)
	}

	st.lock()
	defer st.unlock()
	withSteps := *st.fleet.baseline
	withSteps.Steps = project.Catalog
	st.fleet.baseline = &withSteps
	st.listed = st.system.Baseline == nil || len(names) > 0
}

// beginSingle pauses the steady load and the invariants, and gives the project a moment for the work that is left.
func (st *stepper) beginSingle(ctx context.Context) {
	st.lock()
	hadBegun := st.timeline.single
	st.timeline.single = true
	st.unlock()
	if hadBegun {
		return
	}

	st.workload.pause(ctx)
	st.until(ctx, func() bool { return st.invariants.running == 0 })
	if len(st.workload.loads) > 0 {
		sleep.For(ctx, time.Second)
	}
}

// endSingle lets the steady load and the invariants run again.
func (st *stepper) endSingle() {
	if st.timeline.single {
		st.timeline.single = false
		st.workload.paused = false
		st.timeline.atRequest = false
		st.hopeless = false
	}
}

// tryNumbered runs a strike, and records it as a trial of the fault with this number.
func (st *stepper) tryNumbered(ctx context.Context, project *tap.Project, number int, strike steps.Strike,
	p steps.Processes) (steps.Trial, error) {
	began := time.Now()
	trial, err := st.tryOne(ctx, project, number, strike, p)
	trial.Number = number

	st.lock()
	defer st.unlock()
	if trial.Hung != "" && st.listener.Mutes() {
		st.timeline.backoffBegan = st.timeline.backoffBegan.Add(time.Since(began))
	}
	st.trials.add(trial, time.Now())
	return trial, err
}

// tryOne runs a strike, unless the application is still broken by an earlier one.
func (st *stepper) tryOne(ctx context.Context, project *tap.Project, number int, strike steps.Strike,
	p steps.Processes) (trial steps.Trial, err error) {
	st.lock()
	st.timeline.atRequest = !strike.InBackground()
	hopeless := st.hopeless || st.fleet.any((*container).hasExitedByItself)
	st.unlock()
	if hopeless || st.listener.Mutes() {
		return steps.Trial{Strike: strike, Cut: true, Evidence: "the application had not recovered from an earlier fault"}, nil
	}

	if strike.Fault == steps.Twice {
		trial, err = twice{st.environment, st.invariants, st.trials, project, number, p}.try(ctx, strike)
	} else {
		trial, err = project.Try(ctx, strike, p)
	}
	if !errors.Is(err, tap.ErrBroken) {
		return trial, err
	}

	st.lock()
	defer st.unlock()
	st.hopeless = true
	return trial, nil
}

// strikesFor returns the strike itself, or one for each step of its request if it names no step, or a new version of the application has
// other steps. It acquires the lock.
func (st *stepper) strikesFor(strike steps.Strike, catalog steps.Catalog) (strikes []steps.Strike, remark string) {
	st.lock()
	defer st.unlock()

	strike.Step = catalog.Locate(strike.Step)
	all := catalog.Beside(strike.Step)
	former := st.system.FormerSteps
	_, isKnown := catalog.Find(strike.Step)
	hasChanged := st.listed && former != nil && !(isKnown && steps.Same(former.Beside(strike.Step), all))
	isGone := !isKnown && st.system.Regression.Check != "" // a hunt has written the name, so it is no typing error

	switch {
	case strike.Sweeps():
	case hasChanged || isGone:
		remark = "the steps have changed, so the fault goes to all " + humanize.Count(len(all), "step") + " of this version"
		st.trials.stepsChanged = true
	case isKnown:
		return []steps.Strike{strike}, ""
	default:
		names := sets.Map(slices.Concat(catalog.All(), catalog.Starts), steps.Listed.Words)
		return []steps.Strike{strike}, "the lab has not listed this step; " + suggest.Hint(strike.Words(), names, "see baseline in record.json")
	}

	links := st.fleet.links()
	isOutside := func(service string) bool { return slices.Contains(st.system.Outside, service) }

	for _, listed := range all {
		strike.Step = listed.Step
		isFair := strike.Fault.IsFairAt(application.SiteOf(listed, catalog, links, isOutside, st.workload.clients))
		if isFair && !isOutside(strike.Victim()) && strike.IsPossibleWith(listed.Errors) {
			strikes = append(strikes, strike)
		}
	}
	slices.SortStableFunc(strikes, func(a, b steps.Strike) int { return cmp.Compare(a.Victim(), b.Victim()) })
	return strikes, remark
}
