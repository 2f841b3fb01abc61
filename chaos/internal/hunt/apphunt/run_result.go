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

// This file converts the record of a finished run into a ledger.RunResult. A run numbers its faults from 1, in the order of the plan's
// entries and their events. In the record, a "trouble" is a service or load that did not recover in time, and "damage" is wrong data
// that affects only in-flight requests.

// startedEntry is an entry that a run has started, with the records of its faults.
type startedEntry struct {
	ledger.Entry
	faults           []fault.Record
	lastFaultOfBatch int // the number of the last fault in the entry's batch; it also identifies the batch
}

func (e startedEntry) hasFault(number int) bool {
	return slices.ContainsFunc(e.faults, func(f fault.Record) bool { return f.Number == number })
}

// startedEntries matches the recorded faults to the entries of a plan. It stops at the first entry without a recorded fault, because
// the run ended there.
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

// runResult converts the outcome of a run.
func (h *appHunt) runResult(run *activeRun, fullOutcome *hunt.Outcome) *ledger.RunResult {
	runResult := &ledger.RunResult{Plan: run.plan}
	if fullOutcome.Application == nil { // the run left no record
		return runResult
	}
	started := startedEntries(run.plan, fullOutcome.Faults)
	runResult.Failures = h.failuresOf(run, started, fullOutcome)

	// A failure of in-flight requests counts only against its suspects. The other entries are assessed as if it had not happened.
	runEndingFailures := sets.Filter(runResult.Failures, func(failure ledger.Failure) bool { return !failure.InFlightOnly })
	outcome := withoutInFlightFailures(fullOutcome)
	appRecord := outcome.Application

	finishedFinalWait := appRecord.Finished() && !wasAborted(outcome)
	runResult.Complete = finishedFinalWait && len(appRecord.Troubles())+len(runEndingFailures) == 0 &&
		len(started) == len(run.plan.Entries())
	runResult.Duration = appRecord.Ended - outcome.ScheduleFrom

	for _, entry := range started {
		suspectsEntry := func(failure ledger.Failure) bool { return slices.Contains(failure.Suspects, entry.Name()) }
		result := entryResult(entry, outcome, runResult.Complete)
		if slices.ContainsFunc(runResult.Failures, suspectsEntry) {
			result.Outcome = ledger.FailedOrUnchecked
		}
		// Checks failed after a second replica was started of a service that may be meant to run alone.
		if fullOutcome.Application.Excused() && !wasAborted(outcome) {
			result.Outcome = ledger.FailureTolerated
		}
		result.InconclusiveChecks = ignoredChecks(entry, fullOutcome.Application)

		// Checks without a result at the end belong to the entries that ended the run: the suspects, or else the last batch.
		isInLastBatch := entry.lastFaultOfBatch == started[len(started)-1].lastFaultOfBatch
		endedRun := slices.ContainsFunc(runEndingFailures, suspectsEntry) || len(runEndingFailures) == 0 && isInLastBatch
		if endedRun && !wasAborted(outcome) {
			result.InconclusiveChecks = append(result.InconclusiveChecks, inconclusiveChecks(outcome)...)
		}
		runResult.EntryResults = append(runResult.EntryResults, result)
	}
	return runResult
}

// wasAborted reports whether something other than the application ended a run: the hunt, the machine, or a blocked connection.
func wasAborted(outcome *hunt.Outcome) bool {
	return outcome.Interrupted || outcome.Verdict == verdict.Environment || outcome.Obstacle == record.WrongDescription
}

// withoutInFlightFailures returns an outcome whose record has only the failures that ended the run.
func withoutInFlightFailures(outcome *hunt.Outcome) *hunt.Outcome {
	rest := *outcome
	rest.Application = outcome.Application.WithoutDamage()
	return &rest
}

// failuresOf returns the failures of a run. For each failed check, these are one failure for each set of suspects that damaged
// in-flight requests, and then the failure that ended the run, if any.
func (h *appHunt) failuresOf(run *activeRun, started []startedEntry, outcome *hunt.Outcome) (all []ledger.Failure) {
	appRecord := outcome.Application
	for _, check := range failedChecks(outcome) {
		failure := ledger.Failure{Check: check.Name, Overloaded: outcome.Overloaded}
		failure.SafetyViolation = check.Verdict == verdict.Fail && check.Is(verdict.Safety)
		// An excuse, such as an overloaded machine, can explain a slow recovery, but never wrong data.
		mayBeEnvironment := !failure.SafetyViolation && outcome.Excuse != ""
		failure.NeedsRerun = check.Verdict != verdict.Fail || !run.controlIsOldEnough || mayBeEnvironment
		failure.Immediate = !mayBeEnvironment

		for _, damage := range appRecord.DamageOf(check.Name) {
			// Damage has no cause if the fault's request step never occurred. No request was in flight then.
			failure.InFlightOnly = len(appRecord.CausesOf(damage, outcome.Faults)) > 0
			failure.Suspects = inFlightSuspects(damage, started, outcome)
			if !slices.ContainsFunc(all, func(other ledger.Failure) bool { return failureKey(other) == failureKey(failure) }) {
				all = append(all, failure)
			}
		}

		// The scope says which requests were wrong: HitRequests means only the in-flight ones, which the loop above has covered.
		// UnknownRequests means that the run was interrupted before later requests could tell. A known in-flight failure must not fail
		// the hunt for that reason, so it is dropped, and its entry stays pending.
		failure.Suspects = suspectsOf(check.Name, started, withoutInFlightFailures(outcome))
		scope := appRecord.ScopeOf(check.Name)
		ifInFlightOnly := ledger.Failure{Check: failure.Check, Suspects: failure.Suspects, InFlightOnly: true}
		mayBeKnown := scope == application.UnknownRequests && h.ledger.IsKnownFailure(ifInFlightOnly)
		if scope == application.HitRequests || mayBeKnown {
			continue
		}

		// A known failure must not settle its entry if the run was aborted before the other checks had finished.
		failure.InFlightOnly = false
		if wasAborted(outcome) && h.ledger.IsKnownFailure(failure) {
			continue
		}

		failure.Immediate = failure.Immediate && failedImmediately(check.Name, failure.Suspects, started, appRecord)
		all = append(all, failure)
	}
	return all
}

// failureKey distinguishes the failures of one run.
func failureKey(failure ledger.Failure) string {
	return fmt.Sprintf("%q %t %q", failure.Check, failure.InFlightOnly, failure.Suspects)
}

// failedImmediately reports whether a check failed in the recovery wait after the last batch, and all suspects are in that batch.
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
	// A wait lists only the troubles of services. A violated invariant shows as a wait that ended without recovery.
	return slices.ContainsFunc(recovery.Troubles, hasFailed) || !recovered && slices.ContainsFunc(appRecord.Invariants, isViolated)
}

// inFlightSuspects returns the names of the entries that may have damaged some in-flight requests, the latest first.
func inFlightSuspects(damage application.Damage, started []startedEntry, outcome *hunt.Outcome) (names []string) {
	for _, entry := range entriesWithFaults(outcome.Application.CausesOf(damage, outcome.Faults), started) {
		names = sets.With(names, entry.Name())
	}
	return names
}

// entriesWithFaults returns the entries that own any of the faults, the latest first.
func entriesWithFaults(faults []fault.Record, started []startedEntry) []startedEntry {
	entries := sets.Filter(started, func(entry startedEntry) bool {
		return slices.ContainsFunc(faults, func(f fault.Record) bool { return entry.hasFault(f.Number) })
	})
	if len(entries) == 0 && len(started) > 0 { // suspect the last entry; the reruns look further back
		return started[len(started)-1:]
	}
	slices.Reverse(entries)
	return entries
}

// ignoredChecks returns the checks whose failure doesn't count under an entry, because the application need not survive its fault.
func ignoredChecks(entry startedEntry, appRecord *application.Record) (all []ledger.InconclusiveCheck) {
	for _, invariant := range appRecord.Invariants {
		switch {
		case invariant.IgnoredFrom > 0 && invariant.IgnoredFrom <= entry.faults[0].Number:
			// The lab itself has sent a request twice, in this entry or before, which may rightly break the invariant.
			all = append(all, ledger.InconclusiveCheck{Check: invariant.Name, Cause: ledger.Ignored, Why: application.WhyIgnored})
		case appRecord.Excused() && !invariant.Held():
			all = append(all, ledger.InconclusiveCheck{Check: invariant.Name, Cause: ledger.Ignored, Why: "the service may be meant to run alone"})
		}
	}

	// An application may defend itself against a burst by locking the clients out.
	if appRecord.LockedOut && entry.faults[0].Fault.Kind == fault.Burst {
		for _, c := range appRecord.Load {
			check := application.LoadCheck(c, appRecord.Load).Check()
			all = append(all, ledger.InconclusiveCheck{Check: check, Cause: ledger.Ignored, Why: application.WhyLockedOut})
		}
	}
	return all
}

// inconclusiveChecks returns the checks that had no result when a run ended.
func inconclusiveChecks(outcome *hunt.Outcome) (all []ledger.InconclusiveCheck) {
	appRecord := outcome.Application
	if appRecord.Excused() { // ignoredChecks covers this run
		return nil
	}

	for _, invariant := range appRecord.Invariants {
		switch {
		case invariant.Final || invariant.Output != "" || invariant.Problem == "":
			// It had a result at the end, was violated, or its command never failed.
		case len(appRecord.Troubles()) > 0:
			why := "another check had failed, and then: " + invariant.Problem
			all = append(all, ledger.InconclusiveCheck{Check: invariant.Name, Cause: ledger.Shadowed, Why: why})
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

// failedChecks returns the checks that failed in a run. It includes those that the run's own verdict left inconclusive, because the
// control run was too short or the machine may be to blame.
func failedChecks(outcome *hunt.Outcome) []verdict.Check {
	names := outcome.Application.FailedChecks()
	return sets.Filter(outcome.Checks, func(c verdict.Check) bool {
		isOtherFailure := c.Verdict == verdict.Fail && outcome.Application.Title(c.Name) == "" // such as an assertion in a service
		return slices.Contains(names, c.Name) || isOtherFailure
	})
}

// suspectsOf returns the names of the entries that may have caused a check to fail, the likeliest first.
func suspectsOf(check string, started []startedEntry, outcome *hunt.Outcome) (names []string) {
	suspects := entriesWithFaults(outcome.Application.Blamed(outcome.Faults)[check], started)
	// A broken service sends no more messages, so the likeliest cause is the last fault that reached that service.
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

// entryResult returns what a run has shown about one entry. `complete` says that the run reached the end of its final wait without a
// failure that ends it.
func entryResult(entry startedEntry, outcome *hunt.Outcome, complete bool) ledger.EntryResult {
	appRecord := outcome.Application
	healed := slices.MaxFunc(entry.faults, func(a, b fault.Record) int { return cmp.Compare(a.HealedAt, b.HealedAt) }).HealedAt
	recovery, recovered := recoveryAfter(entry, appRecord)
	result := ledger.EntryResult{RecoveryTime: recovery.Took, ObservedAfterHeal: appRecord.Ended - healed, HasUndeclaredBehavior: outcome.Asks}

	lacksEvidence := func(f fault.Record) bool { return f.Evidence.Outcome != fault.Verified }
	// A trial is a fault at a request step. It proves nothing if a container restarted by itself before the check (Overtaken), or if
	// the lab gave up on it because the application did not work (Cut).
	isDisturbed := func(trial steps.Trial) bool { return entry.hasFault(trial.Number) && (trial.Overtaken || trial.Cut) }
	// A service may fail long after it seemed to work. So a successful recovery wait must end at least Bound, the time limit for a
	// recovery, after the heal.
	worksLater := func(recovery application.Recovery) bool {
		return len(recovery.Troubles) == 0 && recovery.From+recovery.Took >= healed+appRecord.Bound
	}
	observedLongEnough := complete || slices.ContainsFunc(appRecord.Recoveries, worksLater)

	switch {
	case outcome.Verdict == verdict.Environment || outcome.Interrupted && !recovered:
		// The lab ended the run, so this says nothing about the application.
		result.Outcome = ledger.Aborted
	case !recovered && entry.faults[0].Done() || len(entry.faults) < len(entry.Events) || slices.ContainsFunc(appRecord.Trials, isDisturbed):
		// The application did not recover after the fault was over, or the entry did not run as planned.
		result.Outcome = ledger.FailedOrUnchecked
	case slices.ContainsFunc(entry.faults, lacksEvidence):
		result.Outcome = ledger.FaultUnverified
	case !observedLongEnough:
		result.Outcome = ledger.Aborted
	case !appRecord.Observed(entry.faults[0].Nodes) && entry.Target != steps.Load:
		// The lab can't see the target work, so it can't tell that it has recovered. The load generator always shows its own recovery.
		result.Outcome = ledger.TargetIdle
	default:
		result.Outcome = ledger.Recovered
	}
	return result
}

// recoveryAfter returns the last recovery wait of an entry's batch, and reports whether all services worked and all invariants held
// after it.
func recoveryAfter(entry startedEntry, appRecord *application.Record) (application.Recovery, bool) {
	waits := sets.Filter(appRecord.Recoveries, func(recovery application.Recovery) bool {
		return entry.faults[0].Number <= recovery.Fault && recovery.Fault <= entry.lastFaultOfBatch
	})
	if len(waits) == 0 {
		return application.Recovery{}, false
	}

	recovery := waits[len(waits)-1]
	// An invariant counts only if it held after the wait began, or at the end of the run.
	unchecked := func(invariant application.Invariant) bool {
		heldInTheEnd := invariant.Final && invariant.Output == ""
		return !heldInTheEnd && (invariant.HeldAt == 0 || invariant.HeldAt < recovery.From)
	}
	return recovery, len(recovery.Troubles) == 0 && !slices.ContainsFunc(appRecord.Invariants, unchecked)
}
