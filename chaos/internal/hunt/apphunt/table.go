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

func stepDiagram(trial steps.Trial, appRecord *application.Record) *apptable.StepStory {
	diagram := &apptable.StepStory{Strike: trial.Strike, Condition: appRecord.Condition(trial), Lines: trial.Lines}
	if appRecord.Baseline != nil && !trial.Strike.InBackground() {
		request, _ := appRecord.Baseline.Steps.Request(trial.Strike.Request)
		diagram.Usual = request.Lines
	}
	return diagram
}

// stepStory returns the story of a run that has had only one fault, if this is at a step and has made the check fail. A hunt blames no
// step before such a run, because earlier trials may have prepared the failure.
func failureDiagram(outcome *hunt.Outcome, check string) *apptable.StepStory {
	if c, failed := outcome.Application.FailedStop(check); failed {
		return &apptable.StepStory{Condition: c.Replica + " is stopped during a request", Lines: c.Stops[0].Lines}
	}

	trial, found := outcome.Application.Culprit(check, outcome.Faults)
	if !found || len(outcome.Faults) != 1 {
		return nil
	}
	return stepDiagram(trial, outcome.Application)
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
func (h *appHunt) recordObservations(plan *ledger.Plan, outcome *hunt.Outcome) (added []apptable.Suspicion) {
	if len(sets.Except(outcome.Symptoms.Names(), outcome.Application.OnlyDamaged())) == 0 {
		h.recordContainerObservations(outcome.Application)
	}

	started := startedEntries(plan, outcome.Faults)
	isUnknown := func(check string) bool {
		return !h.table.AcceptsAnywhere(check, outcome.Application.ScopeOf(check) == application.HitRequests)
	}
	for _, seen := range outcome.Application.Suspicions {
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

// updateData adds what a run has seen of the containers. The first run may be too short to see a service work for a slow load.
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
