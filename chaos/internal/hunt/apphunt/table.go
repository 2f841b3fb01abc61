package apphunt

import (
	"slices"

	"raftlab/chaos/internal/application"
	"raftlab/chaos/internal/generate/applist"
	"raftlab/chaos/internal/generate/ledger"
	"raftlab/chaos/internal/hunt"
	"raftlab/chaos/internal/hunt/apptable"
	"raftlab/chaos/internal/hunt/huntlist"
	"raftlab/chaos/internal/wire/steps"
	"raftlab/internal/sets"
)

func storyOf(trial steps.Trial, r *application.Record) *apptable.StepStory {
	story := &apptable.StepStory{Strike: trial.Strike, Condition: r.Condition(trial), Lines: trial.Lines}
	if r.Baseline != nil && !trial.Strike.InBackground() {
		request, _ := r.Baseline.Steps.Request(trial.Strike.Request)
		story.Usual = request.Lines
	}
	return story
}

// stepStory returns the story of a run that has had only one fault, if this is at a step and has made the check fail. A hunt blames no
// step before such a run, because earlier trials may have prepared the failure.
func stepStory(o *hunt.Outcome, check string) *apptable.StepStory {
	if c, failed := o.Application.FailedStop(check); failed {
		return &apptable.StepStory{Condition: c.Replica + " is stopped during a request", Lines: c.Stops[0].Lines}
	}

	trial, found := o.Application.Culprit(check, o.Faults)
	if !found || len(o.Faults) != 1 {
		return nil
	}
	return storyOf(trial, o.Application)
}

func newTable(list *applist.List, stored huntlist.List) *apptable.Table {
	known := &list.Known
	t := &apptable.Table{Services: known.Services(), Links: known.Links, Steps: list.Steps(), List: stored}
	t.Reservations = known.Reservations()
	t.Load = known.Load
	t.NoInvariant = len(known.Invariants) == 0
	for _, invariant := range known.Invariants {
		t.Invariants = append(t.Invariants, invariant.Name)
	}
	return t
}

// observe takes in what a run has seen beside its entries, and returns the suspicions that are new.
func (l *listing) observe(plan *ledger.Plan, o *hunt.Outcome) (added []apptable.Suspicion) {
	if len(sets.Except(o.Symptoms.Names(), o.Application.OnlyDamaged())) == 0 {
		l.updateData(o.Application)
	}

	begun := begunEntries(plan, o.Faults)
	isNew := func(check string) bool {
		return !l.table.AcceptsAnywhere(check, o.Application.ScopeOf(check) == application.HitRequests)
	}
	for _, seen := range o.Application.Suspicions {
		if seen.Excuses && !slices.ContainsFunc(o.Application.ExcusedChecks(), isNew) {
			continue
		}

		suspicion := apptable.Suspicion{Container: seen.Container, Text: seen.Text, Check: seen.Check, Dir: o.Dir}
		if i := slices.IndexFunc(begun, func(e begunEntry) bool { return e.has(seen.Fault) }); i >= 0 {
			suspicion.After = begun[i].Name()
		}
		if trials := o.Application.StruckBy(seen.Fault); len(trials) == 1 && len(trials[0].Lines) > 0 {
			suspicion.Step = storyOf(trials[0], o.Application)
		}

		if l.table.AddSuspicion(suspicion) {
			added = append(added, suspicion)
		}
	}
	return added
}

// updateData adds what a run has seen of the containers. The first run may be too short to see a service work for a slow load.
func (l *listing) updateData(seen *application.Record) {
	for _, c := range seen.Containers {
		if c.UnderLoad != "" && !slices.Contains(l.doubted, c.Name) {
			l.doubted = append(l.doubted, c.Name)
			l.doubts = append(l.doubts, "in a run, "+c.Doubt())
		}

		i := slices.IndexFunc(l.record.Containers, func(known application.Container) bool { return known.Name == c.Name })
		if i >= 0 && !c.NotObserved {
			l.record.Containers[i].NotObserved = false
		}
	}
	l.record.Blind = sets.Union(l.record.Blind, seen.Blind)
	l.table.Reservations = append(l.record.Reservations(), l.doubts...)
	if seen.Baseline != nil {
		l.table.Steps = l.table.Steps.WithoutVarying(seen.Baseline.Steps)
	}
}
