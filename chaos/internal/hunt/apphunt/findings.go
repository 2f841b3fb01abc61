package apphunt

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"raftlab/chaos/internal/application"
	"raftlab/chaos/internal/generate/ledger"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/hunt"
	"raftlab/chaos/internal/hunt/apptable"
	"raftlab/chaos/internal/hunt/failure"
	"raftlab/chaos/internal/hunt/summary"
	"raftlab/internal/sets"
)

// This file converts the ledger's findings into the summary's findings, and keeps the run directories that they refer to.

var summaryStates = map[ledger.TriageState]summary.Standing{
	ledger.Confirmed:        summary.Confirmed,
	ledger.Unconfirmed:      summary.Unconfirmed,
	ledger.NotReproduced:    summary.Unrepeated,
	ledger.BlamedOnOverload: summary.Dismissed,
}

// failedRun is a run with a failure that no known finding accepts.
type failedRun struct {
	*hunt.Outcome
	descriptions map[string]summary.Finding // of each failure, by failureKey
}

// recordFailures keeps a run if it has a failure that is not known, and prints the first failures of each check.
func (h *appHunt) recordFailures(result *ledger.RunResult, outcome *hunt.Outcome) {
	if len(result.Failures) == 0 {
		return
	}

	outcome.Symptoms = nil
	for _, check := range failedChecks(outcome) {
		outcome.Symptoms = append(outcome.Symptoms, failure.Symptom{Check: check, Title: outcome.Application.Title(check.Name), Reason: check.Reason})
	}

	// Save the schedule as it was executed: it has grown since the run started, and the run may not have reached its end.
	outcome.Run = application.Begun(result.Schedule(h.Seed), outcome.Faults)
	if len(result.EntryResults) == 0 {
		outcome.Run = (&ledger.Plan{Load: result.Load, FinalWait: result.Duration}).Schedule(h.Seed)
	}
	if err := os.WriteFile(outcome.ScheduleFile(), []byte(outcome.Run.String()), 0o644); err != nil {
		h.Event("could not save a failed run's schedule: " + humanize.OneLine(err))
	}

	run := &failedRun{Outcome: outcome, descriptions: map[string]summary.Finding{}}
	logged := map[string]bool{}
	for _, failed := range result.Failures {
		if h.ledger.IsKnownFailure(failed) {
			continue
		}
		run.descriptions[failureKey(failed)] = h.describeFailure(failed, result, outcome)

		isConfirmed := func(other *summary.Finding) bool {
			return other.Symptom == failed.Check && other.Standing == summary.Confirmed
		}
		if !result.IsRerun() && !slices.ContainsFunc(h.Summary.Findings, isConfirmed) && !logged[failed.Check] {
			logged[failed.Check] = true
			h.Event(humanize.Shorten(fmt.Sprintf("check %q failed %s", failed.Check, summary.AfterEntries(failed.Suspects)), summary.LineMax))
		}
	}

	if len(run.descriptions) > 0 {
		outcome.Kept = true
		h.failedRuns[result] = run
	}
}

// describeFailure describes a failure from the evidence of one run.
func (h *appHunt) describeFailure(failed ledger.Failure, result *ledger.RunResult, outcome *hunt.Outcome) summary.Finding {
	checks := []string{failed.Check}
	finding := summary.Finding{
		Symptom: failed.Check, Checks: checks, Symptoms: checks, Also: outcome.Symptoms.Without(checks).Names(), Safety: failed.SafetyViolation,
		After: time.Since(h.Began), CPU: h.Summary.CPU.Spent(), Excuse: outcome.Excuse,
		Faults: hunt.FaultsOf(outcome.Run), Promise: hunt.PromiseOf(outcome.Run, len(outcome.Nodes)),
		Schedule: outcome.Run.String(), Dir: outcome.Dir, Folder: h.Folder, ReplayFlags: h.ReplayFlags, Repeat: h.Command(outcome.ScheduleFile()),
		Consequences: outcome.Application.Consequences(failed.Check),
	}
	finding.OfApplication = summary.OfApplication{
		Struck: outcome.Application.Struck(checks, outcome.Faults), Faultless: len(failed.Suspects) == 0, Step: failureDiagram(outcome, failed.Check),
		Follows: outcome.Application.Follows(failed.Check),
		Fix:     outcome.Application.FixFor(failed.Check, outcome.Application.Blamed(outcome.Faults)[failed.Check]),
	}
	if application.IsWorkCheck(failed.Check) && finding.Step == nil && !h.Space.Virtual { // a replay can't learn the usual writes by itself
		finding.Repeat += " --baseline " + humanize.Quoted(filepath.Join(h.Dir, application.BaselineFile))
	}

	symptoms := outcome.Symptoms.Only(checks)
	finding.Reason = symptoms[0].Reason
	if finding.Step != nil { // the title already states the condition
		finding.Reason = strings.TrimPrefix(finding.Reason, humanize.Printable("if "+finding.Step.Condition+": "))
	}

	for _, trouble := range outcome.Application.Troubles() {
		if trouble.Check() == failed.Check {
			finding.Troubles = sets.With(finding.Troubles, string(trouble.Symptom))
		}
	}
	hunt.Narrate(&finding, symptoms)

	// The run's own reason and diagram cover only one failure per check. Any other in-flight failure needs its own.
	started := startedEntries(result.Plan, outcome.Faults)
	for n, damage := range outcome.Application.DamageOf(failed.Check) {
		isDescribedAlready := n == 0 && outcome.Application.ScopeOf(failed.Check) == application.HitRequests
		if failed.InFlightOnly && !isDescribedAlready && slices.Equal(inFlightSuspects(damage, started, outcome), failed.Suspects) {
			finding.Reason = humanize.Printable(damage.Brief())
			finding.Step = nil
			finding.Fix = outcome.Application.FixFor(failed.Check, outcome.Application.CausesOf(damage, outcome.Faults))
		}
	}
	return finding
}

// updateFindings rebuilds the summary's findings, and the list of symptoms that still await a comparison with the control run.
func (h *appHunt) updateFindings() {
	h.Summary.Findings = nil
	h.table.OpenSigns = nil

	for i, found := range h.ledger.Findings() {
		finding := h.summaryFinding(found)
		finding.Number = i + 1
		h.Summary.Findings = append(h.Summary.Findings, finding)

		appRecord := h.exampleRun(found).Application
		for _, trouble := range appRecord.Troubles() {
			if finding.Standing == summary.Unconfirmed && trouble.Check() == finding.Symptom && appRecord.Uncontrolled(trouble) {
				h.table.OpenSigns = append(h.table.OpenSigns, apptable.OpenSign{Trouble: trouble, After: humanize.List(finding.Entries), Dir: finding.Dir})
			}
		}
	}
	h.Summary.Findings = summary.OneForEachBug(h.Summary.Findings)
}

func (h *appHunt) exampleRun(found ledger.Finding) *failedRun {
	return h.failedRuns[found.Failures[0].Run]
}

// summaryFinding describes a finding by its example, and adds what its other failures show.
func (h *appHunt) summaryFinding(found ledger.Finding) *summary.Finding {
	example := found.Failures[0]
	descriptionOf := func(triaged ledger.TriagedFailure) summary.Finding {
		return h.failedRuns[triaged.Run].descriptions[failureKey(triaged.Failure)]
	}

	finding := descriptionOf(example)
	finding.Standing = summaryStates[example.State]
	finding.Alone = example.State == ledger.Confirmed && len(example.Run.EntryResults) == 1
	finding.Entries = found.Entries()
	if h.observed.FindsLosses(example.Check) {
		finding.Losing = found.InFlightOnlyEntries()
	}
	finding.Runs = found.FailedRuns
	finding.Tries = max(example.ConclusiveReruns, found.FailedRuns-1)
	if example.State == ledger.Confirmed {
		finding.Repeated = found.FailedRuns - 1
	}
	if finding.Faultless {
		finding.Ordinary = h.containerReplay
	}

	first := descriptionOf(found.Earliest)
	finding.ExampleCPU = finding.CPU
	finding.After = first.After
	finding.CPU = first.CPU
	finding.FirstDir = first.Dir

	// Mention another run only if it adds a symptom, or the first diagram.
	for _, triaged := range found.StrongestFailures()[1:] {
		other := descriptionOf(triaged)
		hasNewSymptom := len(sets.Except(other.Troubles, finding.Troubles)) > 0
		if hasNewSymptom || finding.Step == nil && other.Step != nil {
			finding.Step = cmp.Or(finding.Step, other.Step)
			finding.Troubles = sets.Union(finding.Troubles, other.Troubles)
			finding.Below = append(finding.Below, summary.OtherRun{Reason: summary.AfterEntries(triaged.Suspects) + ": " + other.Reason, Dir: other.Dir})
		}
	}
	return &finding
}

// replayInContainers replays a fault-free failure from virtual time in containers, because the simulation may be its cause. No run is
// active now.
func (h *appHunt) replayInContainers(ctx context.Context) {
	i := slices.IndexFunc(h.Summary.Findings, (*summary.Finding).AwaitsContainers)
	if i < 0 {
		return
	}

	finding := h.Summary.Findings[i]
	found := h.ledger.Findings()
	example := h.exampleRun(found[slices.IndexFunc(found, func(other ledger.Finding) bool { return other.Failures[0].Check == finding.Symptom })])
	h.Event("virtual time may be the cause, so the run is repeated in containers; Docker builds or pulls the images first")
	for h.containerReplay.WantsTry() && ctx.Err() == nil {
		outcome := h.Run(ctx, hunt.Outcome{Run: example.Run, Replayed: finding.Dir})
		outcome.CountAsOrdinary(finding, example.Symptoms.Only(finding.Checks))
		h.Summary.Examining++
		h.Release(outcome)
	}
}

// removeUnreferencedRuns removes the failed runs that the summary doesn't refer to. One plain bug can fail dozens of entries.
func (h *appHunt) removeUnreferencedRuns() {
	named := map[string]bool{}
	for _, dir := range h.Summary.RunDirs() {
		named[*dir] = true
	}
	for _, run := range h.failedRuns {
		run.Kept = named[run.Dir]
		h.Release(run.Outcome)
	}
}
