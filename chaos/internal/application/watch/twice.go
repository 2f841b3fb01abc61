package watch

import (
	"context"
	"fmt"
	"slices"
	"time"

	"raftlab/chaos/internal/application"
	"raftlab/chaos/internal/steps"
	"raftlab/chaos/internal/steps/tap"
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

// tryTwice is Project.Try for the fault `twice`.
func (w *Watch) tryTwice(ctx context.Context, project *tap.Project, number int, strike steps.Strike, p steps.Processes) (steps.Trial, error) {
	if strike.RepeatsAfterwards() {
		return w.repeatAfterwards(ctx, project, number, strike, p)
	}

	w.mu.Lock()
	isTested := slices.ContainsFunc(w.repeated.trials, func(t steps.Trial) bool { return t.Strike.Request == strike.Request })
	w.mu.Unlock()
	if isTested || len(w.invariants) == 0 {
		return project.Try(ctx, strike, p)
	}

	all := project.Catalog.Beside(strike.Step)
	first := slices.IndexFunc(all, func(s steps.Listed) bool { return s.Sender == steps.Load })
	if first < 0 {
		return steps.Trial{Strike: strike, Evidence: "the load itself has no step, so the lab cannot first repeat the request after its end"}, nil
	}

	trial, err := w.repeatAfterwards(ctx, project, number, steps.NewStrike(all[first].Step, steps.Twice), p)
	if err != nil || trial.Struck == 0 {
		return trial, err
	}
	return project.Try(ctx, strike, p)
}

func (w *Watch) repeatAfterwards(ctx context.Context, project *tap.Project, number int, strike steps.Strike, p steps.Processes) (steps.Trial, error) {
	w.mu.Lock()
	followsOthers := len(w.unjudged) > 0
	w.mu.Unlock()
	if followsOthers { // the repetition must not excuse their damage
		w.checkInvariants(ctx)
	}

	trial, err := project.Try(ctx, strike, p)
	if err != nil || trial.Struck == 0 {
		return trial, err
	}
	trial.Number = number

	w.mu.Lock()
	w.repeated.trials = append(w.repeated.trials, trial)
	w.mu.Unlock()

	if len(w.invariants) > 0 {
		sleep.For(ctx, slowestTimer(project.Catalog))
	}
	asked := time.Now()
	w.checkInvariants(ctx)

	w.mu.Lock()
	defer w.mu.Unlock()
	if !slices.ContainsFunc(w.invariants, func(i *invariant) bool { return i.held.Before(asked) }) {
		w.repeated.checked = len(w.repeated.trials)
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

func (w *Watch) checkInvariants(ctx context.Context) {
	w.awaitEventually(ctx, false)
	w.checkAlways(ctx)
}

// excusesRepetition reports a suspicion if a repetition explains the output of an invariant. It needs w.mu.
func (w *Watch) excusesRepetition(i *invariant, output string) bool {
	for n, trial := range w.repeated.trials {
		if n < w.repeated.checked && !trial.NamedIn(output) { // a slow job shows only later
			continue
		}

		text := fmt.Sprintf("does not know a request that comes again after its end: that breaks the invariant %q, which this copy "+
			"then ignores; if your clients repeat requests, let the load send each one twice; otherwise add twice to not-promised", i.Name)
		s := application.Suspicion{Fault: trial.Number, Container: trial.Strike.Receiver, Text: text}
		w.suspicions = append(w.suspicions, suspicion{Suspicion: s})
		i.IgnoredFrom = trial.Number
		return true
	}
	return false
}
