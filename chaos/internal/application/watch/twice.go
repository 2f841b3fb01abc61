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

// This file keeps the fault `twice` from blaming an application that has never promised to know a request again. Many loads use their id
// only as a label, and two requests with one label rightly store two rows. So each request is first repeated after its end. An invariant
// that this breaks gives a suspicion. One that survives it must also survive two such requests at once.

// repetitions has the requests that were repeated after their end. Watch.mu guards it.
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

// twice is the fault in progress.
type twice struct {
	w         *Watch
	project   *tap.Project
	number    int
	processes steps.Processes
}

// try is Project.Try for this fault.
func (t twice) try(ctx context.Context, strike steps.Strike) (steps.Trial, error) {
	w := t.w
	if strike.RepeatsAfterwards() {
		return t.repeatAfterwards(ctx, strike)
	}

	w.mu.Lock()
	isTested := w.trials.repeated.has(strike.Request)
	w.mu.Unlock()
	if isTested || len(w.invariants) == 0 {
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

func (t twice) repeatAfterwards(ctx context.Context, strike steps.Strike) (steps.Trial, error) {
	w := t.w
	w.mu.Lock()
	followsOthers := len(w.trials.unjudged) > 0
	w.mu.Unlock()
	if followsOthers { // the repetition must not excuse their damage
		t.checkInvariants(ctx)
	}

	trial, err := t.project.Try(ctx, strike, t.processes)
	if err != nil || trial.Struck == 0 {
		return trial, err
	}
	trial.Number = t.number

	w.mu.Lock()
	w.trials.repeated.trials = append(w.trials.repeated.trials, trial)
	w.mu.Unlock()

	if len(w.invariants) > 0 {
		sleep.For(ctx, slowestTimer(t.project.Catalog))
	}
	asked := time.Now()
	t.checkInvariants(ctx)

	w.mu.Lock()
	defer w.mu.Unlock()
	if !slices.ContainsFunc(w.invariants, func(i *invariant) bool { return i.held.Before(asked) }) {
		w.trials.repeated.checked = len(w.trials.repeated.trials)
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

func (t twice) checkInvariants(ctx context.Context) {
	t.w.awaitEventually(ctx, false)
	t.w.checkAlways(ctx)
}

// suspectRepetition returns the suspicion about a service whose repeated request has broken an invariant.
func suspectRepetition(invariant string) string {
	return fmt.Sprintf("does not recognize a repeat of a completed request: that breaks the invariant %q, which this copy "+
		"then ignores; if your clients repeat requests, let the load send each one twice; otherwise add twice to not-promised", invariant)
}
