package apphunt

import (
	"cmp"
	"fmt"
	"slices"

	"raftlab/chaos/internal/application"
	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/generate/ledger"
	"raftlab/chaos/internal/hunt"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/record"
	"raftlab/chaos/internal/wire/steps"
	"raftlab/internal/sets"
)

// This file turns the record of a copy into a try for the ledger. The faults of a run have the order of the entries of its plan.

// begunEntry is an entry with the records of its faults.
type startedEntry struct {
	ledger.Entry
	faults           []fault.Record
	lastFaultOfBatch int // the number of the last fault of its round
}

func (e startedEntry) hasFault(number int) bool {
	return slices.ContainsFunc(e.faults, func(f fault.Record) bool { return f.Number == number })
}

func startedEntries(plan *ledger.Plan, faults []fault.Record) (all []startedEntry) {
	last := 0
	for _, batch := range plan.Batches {
		lastFaultOfBatch := last
		for _, entry := range batch {
			lastFaultOfBatch += len(entry.Events)
		}

		for _, entry := range batch {
			first := last + 1
			last += len(entry.Events)
			own := sets.Filter(faults, func(f fault.Record) bool { return first <= f.Number && f.Number <= last })
			if len(own) == 0 {
				return all
			}
			all = append(all, startedEntry{entry, own, lastFaultOfBatch})
		}
	}
	return all
}

func (h *appHunt) runResult(run *activeRun, fullOutcome *hunt.Outcome) *ledger.RunResult {
	runResult := &ledger.RunResult{Plan: run.plan}
	if fullOutcome.Application == nil {
		return runResult
	}
	started := startedEntries(run.plan, fullOutcome.Faults)
	runResult.Failures = h.failuresOf(run, started, fullOutcome)

	runEndingFailures := sets.Filter(runResult.Failures, func(failure ledger.Failure) bool { return !failure.InFlightOnly })
	outcome := withoutInFlightFailures(fullOutcome)
	appRecord := outcome.Application

	finishedFinalWait := appRecord.Finished() && !wasAborted(outcome)
	runResult.Complete = finishedFinalWait && len(appRecord.Troubles())+len(runEndingFailures) == 0 && len(started) == len(run.plan.Entries())
	runResult.Duration = appRecord.Ended - outcome.ScheduleFrom

	for _, entry := range started {
		suspectsEntry := func(failure ledger.Failure) bool { return slices.Contains(failure.Suspects, entry.Name()) }
		result := entryResult(entry, outcome, runResult.Complete)
		if slices.ContainsFunc(runResult.Failures, suspectsEntry) {
			result.Outcome = ledger.FailedOrUnchecked
		}
		if fullOutcome.Application.Excused() && !wasAborted(outcome) {
			result.Outcome = ledger.FailureTolerated
		}
		result.InconclusiveChecks = ignoredChecks(entry, fullOutcome.Application)

		endedRun := slices.ContainsFunc(runEndingFailures, suspectsEntry) || len(runEndingFailures) == 0 && entry.lastFaultOfBatch == started[len(started)-1].lastFaultOfBatch
		if endedRun && !wasAborted(outcome) {
			result.InconclusiveChecks = append(result.InconclusiveChecks, inconclusiveChecks(outcome)...)
		}
		runResult.EntryResults = append(runResult.EntryResults, result)
	}
	return runResult
}

// wasCutShort reports whether the hunt, the machine or a blocked connection has ended a copy.
func wasAborted(outcome *hunt.Outcome) bool {
	return outcome.Interrupted || outcome.Verdict == verdict.Environment || outcome.Obstacle == record.WrongDescription
}

// withoutDamage returns an outcome whose record has only the failures at which the copy has ended.
func withoutInFlightFailures(outcome *hunt.Outcome) *hunt.Outcome {
	rest := *outcome
	rest.Application = outcome.Application.WithoutDamage()
	return &rest
}

// failuresOf returns for each check one failure for each cause of its damage, and then the one that has ended the copy.
func (h *appHunt) failuresOf(run *activeRun, started []startedEntry, outcome *hunt.Outcome) (all []ledger.Failure) {
	appRecord := outcome.Application
	for _, check := range failedChecks(outcome) {
		failure := ledger.Failure{Check: check.Name, Overloaded: outcome.Overloaded}
		failure.SafetyViolation = check.Verdict == verdict.Fail && check.Is(verdict.Safety)
		mayBeEnvironment := !failure.SafetyViolation && outcome.Excuse != ""
		failure.NeedsRerun = check.Verdict != verdict.Fail || !run.controlIsOldEnough || mayBeEnvironment
		failure.Immediate = !mayBeEnvironment

		for _, damage := range appRecord.DamageOf(check.Name) {
			failure.InFlightOnly = len(appRecord.CausesOf(damage, outcome.Faults)) > 0 // a fault whose step has not come has hit nothing
			failure.Suspects = inFlightSuspects(damage, started, outcome)
			if !slices.ContainsFunc(all, func(other ledger.Failure) bool { return failureKey(other) == failureKey(failure) }) {
				all = append(all, failure)
			}
		}

		// A known loss must not fail a hunt because its time has ended before the fresh requests. The entry stays untried.
		failure.Suspects = suspectsOf(check.Name, started, withoutInFlightFailures(outcome))
		scope := appRecord.ScopeOf(check.Name)
		mayBeKnown := scope == application.UnknownRequests && h.ledger.IsKnownFailure(ledger.Failure{Check: failure.Check, Suspects: failure.Suspects, InFlightOnly: true})
		if scope == application.HitRequests || mayBeKnown {
			continue
		}

		// Nor may a known failure decide its entry before the other checks have had their last look.
		failure.InFlightOnly = false
		if wasAborted(outcome) && h.ledger.IsKnownFailure(failure) {
			continue
		}

		failure.Immediate = failure.Immediate && failedImmediately(check.Name, failure.Suspects, started, appRecord)
		all = append(all, failure)
	}
	return all
}

// keyOf tells the failures of one try apart.
func failureKey(failure ledger.Failure) string {
	return fmt.Sprintf("%q %t %q", failure.Check, failure.InFlightOnly, failure.Suspects)
}

// isPrompt reports whether a check has failed in the wait after the last round, and only that round is to blame.
func failedImmediately(check string, suspects []string, started []startedEntry, appRecord *application.Record) bool {
	isSuspectInEarlierBatch := func(entry startedEntry) bool {
		return slices.Contains(suspects, entry.Name()) && entry.lastFaultOfBatch != started[len(started)-1].lastFaultOfBatch
	}
	if len(suspects) == 0 || slices.ContainsFunc(started, isSuspectInEarlierBatch) {
		return false
	}

	recovery, recovered := recoveryAfter(started[len(started)-1], appRecord.WithoutDamage())
	hasFailed := func(trouble application.Trouble) bool { return trouble.Check() == check }
	isViolated := func(invariant application.Invariant) bool { return invariant.Name == check }
	return slices.ContainsFunc(recovery.Troubles, hasFailed) || !recovered && slices.ContainsFunc(appRecord.Invariants, isViolated)
}

// blameDamage returns the entries that may have done a damage, the last one first.
func inFlightSuspects(damage application.Damage, started []startedEntry, outcome *hunt.Outcome) (names []string) {
	for _, entry := range entriesWithFaults(outcome.Application.CausesOf(damage, outcome.Faults), started) {
		names = sets.With(names, entry.Name())
	}
	return names
}

// entriesOf returns the entries that have some of the faults, the last one first.
func entriesWithFaults(faults []fault.Record, started []startedEntry) []startedEntry {
	entries := sets.Filter(started, func(entry startedEntry) bool {
		return slices.ContainsFunc(faults, func(f fault.Record) bool { return entry.hasFault(f.Number) })
	})
	if len(entries) == 0 && len(started) > 0 { // the probes look further back
		return started[len(started)-1:]
	}
	slices.Reverse(entries)
	return entries
}

// ignoredChecks returns those whose failure under an entry does not count.
func ignoredChecks(entry startedEntry, appRecord *application.Record) (all []ledger.InconclusiveCheck) {
	for _, invariant := range appRecord.Invariants {
		switch {
		case invariant.IgnoredFrom > 0 && invariant.IgnoredFrom <= entry.faults[0].Number:
			all = append(all, ledger.InconclusiveCheck{Check: invariant.Name, Cause: ledger.Ignored, Why: application.WhyIgnored})
		case appRecord.Excused() && !invariant.Held():
			all = append(all, ledger.InconclusiveCheck{Check: invariant.Name, Cause: ledger.Ignored, Why: "the service may be meant to run alone"})
		}
	}

	if appRecord.LockedOut && entry.faults[0].Fault.Kind == fault.Burst {
		for _, c := range appRecord.Load {
			check := application.LoadCheck(c, appRecord.Load).Check()
			all = append(all, ledger.InconclusiveCheck{Check: check, Cause: ledger.Ignored, Why: application.WhyLockedOut})
		}
	}
	return all
}

// openChecks returns those that had no result when a copy ended.
func inconclusiveChecks(outcome *hunt.Outcome) (all []ledger.InconclusiveCheck) {
	appRecord := outcome.Application
	if appRecord.Excused() {
		return nil
	}

	for _, invariant := range appRecord.Invariants {
		switch {
		case invariant.Final || invariant.Output != "" || invariant.Problem == "":
		case len(appRecord.Troubles()) > 0:
			all = append(all, ledger.InconclusiveCheck{Check: invariant.Name, Cause: ledger.Shadowed, Why: "another check had failed, and then: " + invariant.Problem})
		case invariant.IgnoredFrom == 0:
			all = append(all, ledger.InconclusiveCheck{Check: invariant.Name, Cause: ledger.NoAnswer, Why: invariant.Problem})
		}
	}

	for _, c := range outcome.Checks {
		if application.IsWorkCheck(c.Name) && c.Verdict == verdict.Nothing || appRecord.IsShadowed(c.Name) {
			all = append(all, ledger.InconclusiveCheck{Check: c.Name, Cause: ledger.Shadowed, Why: "another check had failed"})
		}
	}
	return all
}

// failedChecks also has those that the verdict of the run has left open, for lack of a control or with an excuse.
func failedChecks(outcome *hunt.Outcome) []verdict.Check {
	names := outcome.Application.FailedChecks()
	return sets.Filter(outcome.Checks, func(c verdict.Check) bool {
		isOtherFailure := c.Verdict == verdict.Fail && outcome.Application.Title(c.Name) == "" // such as an assertion in a service
		return slices.Contains(names, c.Name) || isOtherFailure
	})
}

// blame returns the entries that may have caused a failure, the likeliest first. A service that breaks sends no more steps, so that is the
// last one that has reached it.
func suspectsOf(check string, started []startedEntry, outcome *hunt.Outcome) (names []string) {
	suspects := entriesWithFaults(outcome.Application.Blamed(outcome.Faults)[check], started)
	atFailedService := sets.Filter(suspects, func(entry startedEntry) bool {
		isAtTarget := func(trouble application.Trouble) bool {
			return trouble.Check() == check && slices.Contains(entry.faults[0].Nodes, trouble.Container)
		}
		return slices.ContainsFunc(outcome.Application.Troubles(), isAtTarget)
	})
	for _, entry := range slices.Concat(atFailedService, suspects) {
		names = sets.With(names, entry.Name())
	}
	return names
}

func entryResult(entry startedEntry, outcome *hunt.Outcome, complete bool) ledger.EntryResult {
	appRecord := outcome.Application
	healed := slices.MaxFunc(entry.faults, func(a, b fault.Record) int { return cmp.Compare(a.HealedAt, b.HealedAt) }).HealedAt
	recovery, recovered := recoveryAfter(entry, appRecord)
	result := ledger.EntryResult{RecoveryTime: recovery.Took, ObservedAfterHeal: appRecord.Ended - healed, HasUndeclaredBehavior: outcome.Asks}

	lacksEvidence := func(f fault.Record) bool { return f.Evidence.Outcome != fault.Verified }
	isDisturbed := func(trial steps.Trial) bool { return entry.hasFault(trial.Number) && (trial.Overtaken || trial.Cut) }
	// A service may fail long after it seemed to work, and only a wait for a recovery would notice.
	worksLater := func(recovery application.Recovery) bool {
		return len(recovery.Troubles) == 0 && recovery.From+recovery.Took >= healed+appRecord.Bound
	}
	observedLongEnough := complete || slices.ContainsFunc(appRecord.Recoveries, worksLater)

	switch {
	case outcome.Verdict == verdict.Environment || outcome.Interrupted && !recovered:
		result.Outcome = ledger.Aborted
	case !recovered && entry.faults[0].Done() || len(entry.faults) < len(entry.Events) || slices.ContainsFunc(appRecord.Trials, isDisturbed):
		result.Outcome = ledger.FailedOrUnchecked
	case slices.ContainsFunc(entry.faults, lacksEvidence):
		result.Outcome = ledger.FaultUnverified
	case !observedLongEnough:
		result.Outcome = ledger.Aborted
	case !appRecord.Observed(entry.faults[0].Nodes) && entry.Target != steps.Load: // the load shows its own recovery
		result.Outcome = ledger.TargetIdle
	default:
		result.Outcome = ledger.Recovered
	}
	return result
}

// recoveryAfter returns the wait after the round of an entry, and reports whether the services and the invariants were in order then.
func recoveryAfter(entry startedEntry, appRecord *application.Record) (application.Recovery, bool) {
	waits := sets.Filter(appRecord.Recoveries, func(recovery application.Recovery) bool {
		return entry.faults[0].Number <= recovery.Fault && recovery.Fault <= entry.lastFaultOfBatch
	})
	if len(waits) == 0 {
		return application.Recovery{}, false
	}

	recovery := waits[len(waits)-1]
	unchecked := func(invariant application.Invariant) bool {
		heldInTheEnd := invariant.Final && invariant.Output == ""
		return !heldInTheEnd && (invariant.HeldAt == 0 || invariant.HeldAt < recovery.From)
	}
	return recovery, len(recovery.Troubles) == 0 && !slices.ContainsFunc(appRecord.Invariants, unchecked)
}
