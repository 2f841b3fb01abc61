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

// stepDiagram returns the sequence diagram of a fault at a request step, with the request's usual messages for comparison.
func stepDiagram(trial steps.Trial, appRecord *application.Record) *apptable.StepStory {
	diagram := &apptable.StepStory{Strike: trial.Strike, Condition: appRecord.Condition(trial), Lines: trial.Lines}
	if appRecord.Baseline != nil && !trial.Strike.InBackground() {
		request, _ := appRecord.Baseline.Steps.Request(trial.Strike.Request)
		diagram.Usual = request.Lines
	}
	return diagram
}

// failureDiagram returns the sequence diagram that explains why a check failed, or nil.
func failureDiagram(outcome *hunt.Outcome, check string) *apptable.StepStory {
	if c, failed := outcome.Application.FailedStop(check); failed {
		return &apptable.StepStory{Condition: c.Replica + " is stopped during a request", Lines: c.Stops[0].Lines}
	}

	trial, found := outcome.Application.Culprit(check, outcome.Faults)
	// A step is blamed only if it was the run's only fault, because earlier faults may have prepared the failure.
	if !found || len(outcome.Faults) != 1 {
		return nil
	}
	return stepDiagram(trial, outcome.Application)
}

// newTable returns the result table of a hunt, with what the first run has shown about the application.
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

// recordObservations adds to the table what a run has seen apart from its entries' results. It returns the new suspicions:
// observations that are worth a look, but fail no check.
func (h *appHunt) recordObservations(plan *ledger.Plan, outcome *hunt.Outcome) (added []apptable.Suspicion) {
	// Learn about the containers only from a run that no failure has ended.
	if len(sets.Except(outcome.Symptoms.Names(), outcome.Application.OnlyDamaged())) == 0 {
		h.recordContainerObservations(outcome.Application)
	}

	started := startedEntries(plan, outcome.Faults)
	isUnknown := func(check string) bool {
		return !h.table.AcceptsAnywhere(check, outcome.Application.ScopeOf(check) == application.HitRequests)
	}
	for _, seen := range outcome.Application.Suspicions {
		// This suspicion stands in for tolerated failures. It is no news if known.yml accepts them all.
		if seen.Excuses && !slices.ContainsFunc(outcome.Application.ExcusedChecks(), isUnknown) {
			continue
		}

		suspicion := apptable.Suspicion{Container: seen.Container, Text: seen.Text, Check: seen.Check, Dir: outcome.Dir}
		if i := slices.IndexFunc(started, func(entry startedEntry) bool { return entry.hasFault(seen.Fault) }); i >= 0 {
			suspicion.After = started[i].Name()
		}
		if trials := outcome.Application.StruckBy(seen.Fault); len(trials) == 1 && len(trials[0].Lines) > 0 {
			suspicion.Step = stepDiagram(trials[0], outcome.Application)
		}

		if h.table.AddSuspicion(suspicion) {
			added = append(added, suspicion)
		}
	}
	return added
}

// recordContainerObservations adds what a run has seen of the containers. Under a slow load, the first run may be too short to see a
// service work.
func (h *appHunt) recordContainerObservations(appRecord *application.Record) {
	for _, container := range appRecord.Containers {
		if container.UnderLoad != "" && !slices.Contains(h.containersWithErrors, container.Name) {
			h.containersWithErrors = append(h.containersWithErrors, container.Name)
			h.errorsUnderLoad = append(h.errorsUnderLoad, "in a run, "+container.Doubt())
		}

		i := slices.IndexFunc(h.observed.Containers, func(known application.Container) bool { return known.Name == container.Name })
		if i >= 0 && !container.NotObserved {
			h.observed.Containers[i].NotObserved = false
		}
	}
	h.observed.Blind = sets.Union(h.observed.Blind, appRecord.Blind)
	h.table.Reservations = append(h.observed.Reservations(), h.errorsUnderLoad...)
	if appRecord.Baseline != nil {
		h.table.Steps = h.table.Steps.WithoutVarying(appRecord.Baseline.Steps)
	}
}
