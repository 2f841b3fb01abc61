package watch

import (
	"context"
	"fmt"
	"slices"
	"time"

	"raftlab/chaos/internal/wire/steps"
	"raftlab/chaos/internal/wire/tap"
	"raftlab/internal/sleep"
)

// This file runs the fault `twice` without blaming an application that has never claimed to recognize a repeated request. Many loads use
// their id only as a label, and two requests with one label rightly store two rows. So each request is first repeated after its end. An
// invariant that this breaks gives a suspicion. One that survives it must also survive two such requests at once.
//
// The file changes the repetitions in the trialLog, and runs the invariants.

// repetitions has the requests that were repeated after their end.
type repetitions struct {
	trials  []steps.Trial
	checked int // how many of them the invariants have seen
}

// has reports whether a request was repeated after its end.
func (r *repetitions) has(request string) bool {
	return slices.ContainsFunc(r.trials, func(t steps.Trial) bool { return t.Strike.Request == request })
}

// explain returns the repetition that may have caused the output of an invariant.
func (r *repetitions) explain(output string) (steps.Trial, bool) {
	for n, trial := range r.trials {
		if n >= r.checked || trial.NamedIn(output) { // a slow job shows only later
			return trial, true
		}
	}
	return steps.Trial{}, false
}

// twice is the state of one fault `twice`, which sends a request a second time.
type twice struct {
	*environment
	invariants *invariantChecker
	trials     *trialLog

	project   *tap.Project
	number    int
	processes steps.Processes
}

// try runs a strike, after a repetition of its request if there has been none yet.
func (t twice) try(ctx context.Context, strike steps.Strike) (steps.Trial, error) {
	if strike.RepeatsAfterwards() {
		return t.repeatAfterwards(ctx, strike)
	}

	t.lock()
	isTested := t.trials.repeated.has(strike.Request)
	t.unlock()
	if isTested || len(t.invariants.all) == 0 {
		return t.project.Try(ctx, strike, t.processes)
	}

	all := t.project.Catalog.Beside(strike.Step)
	first := slices.IndexFunc(all, func(s steps.Listed) bool { return s.Sender == steps.Load })
	if first < 0 {
		return steps.Trial{Strike: strike, Evidence: "the load itself has no step, so the lab cannot first repeat the request after its end"}, nil
	}

	trial, err := t.repeatAfterwards(ctx, steps.NewStrike(all[first].Step, steps.Twice))
	if err != nil || trial.Struck == 0 {
		return trial, err
	}
	return t.project.Try(ctx, strike, t.processes)
}

// repeatAfterwards repeats a request after its end, and runs the invariants to see whether that has broken one.
func (t twice) repeatAfterwards(ctx context.Context, strike steps.Strike) (steps.Trial, error) {
	repeated := &t.trials.repeated
	t.lock()
	followsOthers := len(t.trials.unchecked) > 0
	t.unlock()
	if followsOthers { // the repetition must not be taken for the cause of their damage
		t.invariants.checkAll(ctx)
	}

	trial, err := t.project.Try(ctx, strike, t.processes)
	if err != nil || trial.Struck == 0 {
		return trial, err
	}
	trial.Number = t.number

	t.lock()
	repeated.trials = append(repeated.trials, trial)
	t.unlock()

	if len(t.invariants.all) > 0 {
		sleep.For(ctx, slowestTimer(t.project.Catalog))
	}
	asked := time.Now()
	t.invariants.checkAll(ctx)

	t.lock()
	defer t.unlock()
	if !slices.ContainsFunc(t.invariants.all, func(i *invariant) bool { return i.held.Before(asked) }) {
		repeated.checked = len(repeated.trials)
	}
	return trial, nil
}

// slowestTimer returns the time after which each worker has looked for its jobs.
func slowestTimer(catalog steps.Catalog) (longest time.Duration) {
	for _, step := range catalog.Background {
		longest = max(longest, step.Every)
	}
	return longest
}

// suspectRepetition returns the suspicion about a service whose repeated request has broken an invariant.
func suspectRepetition(invariant string) string {
	return fmt.Sprintf("does not recognize a repeat of a completed request: that breaks the invariant %q, which this copy "+
		"then ignores; if your clients repeat requests, let the load send each one twice; otherwise add twice to not-promised", invariant)
}
