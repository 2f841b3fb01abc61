package ledger

import (
	"cmp"
	"slices"
	"time"

	"raftlab/internal/sets"
)

// This file triages failures: it decides whether each one is real, and plans the reruns that narrow it down to one entry.

// TriagedFailure is a failure, the run that had it, and what the ledger has concluded about it.
type TriagedFailure struct {
	Failure
	Run              *RunResult
	State            TriageState
	ConclusiveReruns int // how many of its rerun plans have either reproduced it or shown that they don't

	nextRerun *Plan // nil unless another rerun would help
}

// TriageState is the conclusion about a failure. The states are ordered: a later one makes a better example for a finding.
type TriageState int

const (
	Duplicate        TriageState = iota // another failure shows the same bug at least as well
	AcceptedAsKnown                     // known.yml lists it
	BlamedOnOverload                    // no rerun reproduced it, and the machine was overloaded
	NotReproduced                       // no rerun reproduced it, but the machine was not overloaded; it may be a rare race
	Unconfirmed                         // no rerun has settled it yet
	AddedToFinding                      // its check already has a confirmed failure, so it needs no rerun
	Confirmed                           // it is a bug, and reruns can't narrow it down further
)

// FailsHunt reports whether this failure makes the hunt fail. A safety violation does so even before its cause is known.
func (f TriagedFailure) FailsHunt() bool {
	return f.State == Confirmed || f.State == Unconfirmed && f.SafetyViolation
}

// rerunID identifies a rerun by the failure that it examines. It is zero in a plan that is not a rerun.
type rerunID struct {
	original     *RunResult
	failureIndex int // in original.Failures
	planIndex    int // among the results of original.rerunPlans
}

// rerunAttemptsMax limits how often one rerun plan is executed while it stays inconclusive.
const rerunAttemptsMax = 3

// RunResult is what one run has shown.
type RunResult struct {
	*Plan
	// EntryResults has one element for each entry that the run started, in the order of the plan. A failure can end a run early.
	EntryResults []EntryResult
	Failures     []Failure
	Complete     bool          // the run reached the end of its final wait, and each check has a result
	Duration     time.Duration // since the start of its schedule
}

// similarFailures returns this run's failures that may be the same bug: they agree with the given one in Check and in InFlightOnly.
func (r *RunResult) similarFailures(failure Failure) []Failure {
	return sets.Filter(r.Failures, failure.isSimilar)
}

// originalFailure takes a failure of this rerun, and returns the similar failure of the original run. It prefers the failure that the
// rerun was started for.
func (r *RunResult) originalFailure(failure Failure) (_ Failure, found bool) {
	if !r.IsRerun() {
		return Failure{}, false
	}

	examined := r.rerun.original.Failures[r.rerun.failureIndex]
	if examined.isSimilar(failure) {
		return examined, true
	}
	others := r.rerun.original.similarFailures(failure)
	if len(others) == 0 {
		return Failure{}, false
	}
	return others[0], true
}

// reproduces reports whether this run is a rerun, and the original run had a similar failure.
func (r *RunResult) reproduces(failure Failure) bool {
	_, found := r.originalFailure(failure)
	return found
}

// narrowsDown reports whether this rerun has reproduced a failure with fewer entries than the original run, or with equally many
// entries and fewer suspects.
func (r *RunResult) narrowsDown(reproduced Failure) bool {
	original, _ := r.originalFailure(reproduced)
	byEntries := cmp.Compare(len(r.EntryResults), len(r.rerun.original.EntryResults))
	bySuspects := cmp.Compare(len(reproduced.Suspects), len(original.Suspects))
	isSmaller := cmp.Or(byEntries, bySuspects) < 0

	// A smaller run must not replace the evidence of wrong data with a weaker failure.
	return isSmaller && (reproduced.SafetyViolation || !original.SafetyViolation)
}

// isConfirmedInIsolation reports whether a run with at most one entry has had the failure, and it can't be an accident.
func (l *Ledger) isConfirmedInIsolation(run *RunResult, failure Failure) bool {
	if len(run.EntryResults) > 1 || failure.NeedsRerun {
		return false
	}

	corroborates := func(other *RunResult) bool {
		return other != run && slices.ContainsFunc(other.similarFailures(failure), func(theirs Failure) bool {
			isSameFault := run.rerun.original == other || len(sets.Intersect(failure.Suspects, theirs.Suspects)) > 0
			// Once another entry is known to break this check by itself, one failure under this entry is enough.
			isConfirmedItself := len(other.EntryResults) == 1 && !theirs.NeedsRerun && (theirs.SafetyViolation || other.reproduces(theirs))
			neitherHadFaults := len(failure.Suspects)+len(theirs.Suspects) == 0
			isSameBug := neitherHadFaults || len(failure.Suspects) > 0 && (isSameFault || isConfirmedItself)
			return isSameBug && !l.IsKnownFailure(theirs)
		})
	}
	// Wrong data is its own proof. A slow recovery may be an accident, so a second run must show it too.
	return failure.SafetyViolation || slices.ContainsFunc(l.runsToTriage, corroborates)
}

// triage decides the state of one failure of a run, in the light of all runs so far.
func (l *Ledger) triage(run *RunResult, failureIndex int) TriagedFailure {
	failure := run.Failures[failureIndex]
	failsWithoutFaults := func(other *RunResult) bool {
		isConfirmed := func(theirs Failure) bool {
			return theirs.Check == failure.Check && l.isConfirmedInIsolation(other, theirs)
		}
		return len(other.EntryResults) == 0 && slices.ContainsFunc(other.Failures, isConfirmed)
	}
	isolatesSuspect := func(other *RunResult) bool {
		return slices.ContainsFunc(other.similarFailures(failure), func(theirs Failure) bool {
			return len(sets.Intersect(theirs.Suspects, failure.Suspects)) > 0 && l.isConfirmedInIsolation(other, theirs)
		})
	}
	addsNothing := run.reproduces(failure) && !run.narrowsDown(failure)

	triaged := TriagedFailure{Failure: failure, Run: run}
	switch {
	case l.IsKnownFailure(failure):
		triaged.State = AcceptedAsKnown
	case !failsWithoutFaults(run) && slices.ContainsFunc(l.runsToTriage, failsWithoutFaults):
		// The check fails without any fault, so this run's faults are not the cause.
		triaged.State = Duplicate
	case l.isConfirmedInIsolation(run, failure):
		triaged.State = Confirmed
	case addsNothing || slices.ContainsFunc(l.runsToTriage, isolatesSuspect):
		// The original run, or a run with one of the suspects alone, is at least as good an example.
		triaged.State = Duplicate
	default:
		triaged.State = l.triageByReruns(&triaged, failureIndex)
	}
	return triaged
}

// triageByReruns goes through the rerun plans of a failure in order, until one narrows the failure down or has yet to run. It sets
// ConclusiveReruns and nextRerun, and returns the state.
func (l *Ledger) triageByReruns(triaged *TriagedFailure, failureIndex int) TriageState {
	plans, halves := triaged.Run.rerunPlans(triaged.Failure)
	reproduced := triaged.Run.reproduces(triaged.Failure) && !triaged.NeedsRerun
	ranOutOfAttempts := false

	for planIndex, plan := range slices.Concat(plans, halves) {
		if planIndex == len(plans) && !reproduced {
			break // bisecting is pointless if even the whole run doesn't reproduce the failure
		}
		plan.rerun = rerunID{triaged.Run, failureIndex, planIndex}
		attempts := sets.Filter(l.runsToTriage, func(run *RunResult) bool { return run.rerun == plan.rerun })

		isConclusive := false
		for _, run := range attempts {
			similar := run.similarFailures(triaged.Failure)
			if slices.ContainsFunc(similar, run.narrowsDown) {
				return Duplicate // the rerun's smaller failure takes over, and is triaged in its turn
			}
			reproducedNow := slices.ContainsFunc(similar, func(other Failure) bool { return !other.NeedsRerun })
			reproduced = reproduced || reproducedNow
			isConclusive = isConclusive || reproducedNow || len(similar) == 0 && run.couldHaveReproduced(triaged.Failure)
		}

		switch {
		case isConclusive:
			triaged.ConclusiveReruns++
		case len(attempts) < rerunAttemptsMax:
			triaged.nextRerun = plan
			return Unconfirmed
		default:
			ranOutOfAttempts = true
		}
	}

	switch {
	case reproduced || triaged.SafetyViolation:
		return Confirmed // it is real, although no smaller run shows it
	case ranOutOfAttempts:
		return Unconfirmed // inconclusive reruns don't refute it
	case triaged.Overloaded:
		return BlamedOnOverload
	}
	return NotReproduced
}

// addToConfirmedFindings cancels the reruns of unconfirmed failures whose check already has a confirmed failure.
func (l *Ledger) addToConfirmedFindings() {
	for i, triaged := range l.failures {
		isConfirmedExample := func(other TriagedFailure) bool {
			return other.State == Confirmed && other.Immediate && l.isAsGoodAnExample(other, triaged)
		}
		// If a check can fail late, the last entry need not be the cause, and only a rerun can tell. So both must be immediate.
		if triaged.State != Unconfirmed || !triaged.Immediate || !slices.ContainsFunc(l.failures, isConfirmedExample) {
			continue
		}

		// A single suspect joins the finding. Several suspects return to the queue, where each gets a batch of its own.
		l.failures[i].nextRerun = nil
		l.failures[i].State = Duplicate
		if len(triaged.Suspects) == 1 {
			l.failures[i].State = AddedToFinding
		}
	}
}

// isAsGoodAnExample reports whether a finding loses nothing by showing `example` instead of `triaged`.
func (l *Ledger) isAsGoodAnExample(example, triaged TriagedFailure) bool {
	// Only a fault at a request step gives a sequence diagram, and a title should name the most ordinary fault.
	return example.isSimilar(triaged.Failure) &&
		l.suspectsRequestStep(example) == l.suspectsRequestStep(triaged) &&
		(l.suspectsFirstPassEntry(example) || !l.suspectsFirstPassEntry(triaged))
}

// couldHaveReproduced reports whether this rerun was a fair test of a failure, so that the failure's absence means something.
func (r *RunResult) couldHaveReproduced(failure Failure) bool {
	entries := r.Entries()
	for i, result := range r.EntryResults {
		if result.Outcome == FaultUnverified && len(failure.Suspects) > 0 && entries[i].Name() == failure.Suspects[0] {
			return false // the likeliest cause never took effect
		}
	}

	// A run that another failure has ended still counts if it had started all its entries.
	endedInFailure := slices.ContainsFunc(r.Failures, func(other Failure) bool { return !other.InFlightOnly })
	return r.Complete || endedInFailure && len(r.EntryResults) == len(entries)
}

// earlierBatchesMax is how many batches before the last one are rerun by themselves, because their effect may have shown late.
const earlierBatchesMax = 2

// rerunPlans returns the plans that may reproduce a failure of this run, the cheapest first. The halves bisect the run; they are worth
// their time only after one of the plans has reproduced the failure.
func (r *RunResult) rerunPlans(failure Failure) (plans, halves []*Plan) {
	if len(r.EntryResults) == 0 {
		// The run failed without faults, so there is nothing to remove: run twice more for as long.
		return []*Plan{{Load: r.Load, FinalWait: r.Duration}, {Load: r.Load, FinalWait: r.Duration}}, nil
	}

	entries := r.Entries()
	// First, only the suspects, each in a batch of its own.
	oneByOne := &Plan{Load: r.Load, FinalWait: r.FinalWait}
	for _, name := range failure.Suspects {
		oneByOne.Batches = append(oneByOne.Batches, FaultBatch{entries[slices.Index(Names(entries), name)]})
	}
	plans = append(plans, oneByOne)
	if failure.InFlightOnly && failure.SafetyViolation { // the ids of the wrong requests name the cause; the rerun only shortens the example
		return plans, nil
	}

	// Then the batches before the last one, each by itself and the latest first. Finally, the whole run.
	entryCount := len(r.EntryResults)
	whole := r.subPlan(0, entryCount)
	end := entryCount - len(whole.Batches[len(whole.Batches)-1])
	for i := len(whole.Batches) - 2; i >= 0 && len(plans) <= earlierBatchesMax; i-- {
		plans = append(plans, r.subPlan(end-len(whole.Batches[i]), end))
		end -= len(whole.Batches[i])
	}

	if entryCount > 1 {
		halves = []*Plan{r.subPlan(entryCount/2, entryCount), r.subPlan(0, entryCount/2)}
	}
	return append(plans, whole), halves
}

// subPlan returns a plan with the entries from index `from` up to but excluding `to`, grouped in their original batches.
func (r *RunResult) subPlan(from, to int) *Plan {
	plan := &Plan{Load: r.Load, FinalWait: r.FinalWait}
	if to < len(r.EntryResults) {
		// The later entries gave a late failure time to show, so wait as long without them.
		plan.FinalWait = r.EntryResults[to-1].ObservedAfterHeal.Truncate(time.Second)
	}

	for _, batch := range r.Batches {
		if from < len(batch) && to > 0 {
			plan.Batches = append(plan.Batches, batch[max(from, 0):min(to, len(batch))])
		}
		from -= len(batch)
		to -= len(batch)
	}
	return plan
}

// StartRerun returns the plan of the next rerun and marks it as running, or returns nil. The failures of one run get only one rerun at
// a time. Unless includeNonUrgent is set, it returns only a rerun that the verdict or a finding's title waits for.
func (l *Ledger) StartRerun(includeNonUrgent bool) *Plan {
	for _, triaged := range l.failures {
		isRunning := func(plan *Plan) bool { return plan.rerun.original == triaged.Run }
		if triaged.nextRerun != nil && !slices.ContainsFunc(l.running, isRunning) && (includeNonUrgent || l.isRerunUrgent(triaged)) {
			l.running = append(l.running, triaged.nextRerun)
			return triaged.nextRerun
		}
	}
	return nil
}

// isRerunUrgent is false if an equally good example of the failure is already confirmed, or is being rerun.
func (l *Ledger) isRerunUrgent(triaged TriagedFailure) bool {
	covers := func(other TriagedFailure) bool {
		isBeingRerun := slices.ContainsFunc(l.running, func(plan *Plan) bool { return plan.rerun.original == other.Run })
		bothImmediate := triaged.Immediate && other.Immediate
		// The first pass needs a result for each entry, and only an immediate failure can get one without its own rerun.
		canWait := bothImmediate || !l.suspectsFirstPassEntry(triaged)
		return l.isAsGoodAnExample(other, triaged) && (other.State == Confirmed || isBeingRerun) && canWait
	}
	return !slices.ContainsFunc(l.failures, covers)
}

func (l *Ledger) suspectsFirstPassEntry(triaged TriagedFailure) bool {
	return slices.ContainsFunc(triaged.Suspects, func(name string) bool { return l.byName[name].Phase == FirstPassPhase })
}

func (l *Ledger) suspectsRequestStep(triaged TriagedFailure) bool {
	return len(triaged.Suspects) > 0 && l.byName[triaged.Suspects[0]].TargetKind == RequestStepTarget
}
