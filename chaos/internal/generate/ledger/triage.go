package ledger

import (
	"cmp"
	"slices"
	"time"

	"raftlab/internal/sets"
)

// This file decides what a failure means, and which copy would tell more about it. Such a copy is a probe.

// Case is a failure with its standing.
type TriagedFailure struct {
	Failure
	Run              *RunResult
	State            TriageState
	ConclusiveReruns int // that had a result

	nextRerun *Plan // nil unless a further probe would help
}

// Standing says what became of a failure.
type TriageState int

const (
	Duplicate        TriageState = iota // another case stands for it
	AcceptedAsKnown                     // by a known finding
	BlamedOnOverload                    // a slow recovery on an overloaded machine that has not come again
	NotReproduced                       // a failure without that excuse that has not come again; it may be a rare race
	Unconfirmed
	AddedToFinding // to the finding of its check, without a probe
	Confirmed
)

// Counts reports whether the hunt fails because of the case. Wrong data counts even before its entry is known.
func (f TriagedFailure) FailsHunt() bool {
	return f.State == Confirmed || f.State == Unconfirmed && f.SafetyViolation
}

// probe says what a plan examines.
type rerunID struct {
	original     *RunResult
	failureIndex int // its index in that try
	planIndex    int // among the probes of this failure
}

// attemptsMax limits the copies for one probe that has no result.
const rerunAttemptsMax = 3

// like returns the failures of the try that may be the same bug.
func (r *RunResult) similarFailures(failure Failure) []Failure {
	return sets.Filter(r.Failures, failure.isSimilar)
}

// original returns the failure that a probe has shown again with this one.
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

// repeats reports whether the try is a probe of one that has had such a failure.
func (r *RunResult) reproduces(failure Failure) bool {
	_, found := r.originalFailure(failure)
	return found
}

// narrows reports whether a probe has shown the failure that it examines with fewer entries, or with fewer to blame.
func (r *RunResult) narrowsDown(reproduced Failure) bool {
	original, _ := r.originalFailure(reproduced)
	isSmaller := cmp.Or(cmp.Compare(len(r.EntryResults), len(r.rerun.original.EntryResults)), cmp.Compare(len(reproduced.Suspects), len(original.Suspects))) < 0
	return isSmaller && (reproduced.SafetyViolation || !original.SafetyViolation)
}

// failsAlone reports whether a failure is that of a fresh copy with at most one entry, and no accident.
func (l *Ledger) isConfirmedInIsolation(run *RunResult, failure Failure) bool {
	corroborates := func(other *RunResult) bool {
		return other != run && slices.ContainsFunc(other.similarFailures(failure), func(theirs Failure) bool {
			isSameFault := run.rerun.original == other || len(sets.Intersect(failure.Suspects, theirs.Suspects)) > 0
			isConfirmedItself := len(other.EntryResults) == 1 && !theirs.NeedsRerun && (theirs.SafetyViolation || other.reproduces(theirs))
			isSameBug := len(failure.Suspects)+len(theirs.Suspects) == 0 || len(failure.Suspects) > 0 && (isSameFault || isConfirmedItself)
			return isSameBug && !l.IsKnownFailure(theirs)
		})
	}
	return len(run.EntryResults) <= 1 && !failure.NeedsRerun && (failure.SafetyViolation || slices.ContainsFunc(l.runsToTriage, corroborates))
}

// examine decides one failure of a try.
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
		triaged.State = Duplicate
	case l.isConfirmedInIsolation(run, failure):
		triaged.State = Confirmed
	case addsNothing || slices.ContainsFunc(l.runsToTriage, isolatesSuspect):
		triaged.State = Duplicate
	default:
		triaged.State = l.triageByReruns(&triaged, failureIndex)
	}
	return triaged
}

// followProbes goes through the probes of a case, until one explains it or has yet to run.
func (l *Ledger) triageByReruns(triaged *TriagedFailure, failureIndex int) TriageState {
	plans, halves := triaged.Run.rerunPlans(triaged.Failure)
	reproduced := triaged.Run.reproduces(triaged.Failure) && !triaged.NeedsRerun
	ranOutOfAttempts := false

	for planIndex, plan := range slices.Concat(plans, halves) {
		if planIndex == len(plans) && !reproduced {
			break
		}
		plan.rerun = rerunID{triaged.Run, failureIndex, planIndex}
		attempts := sets.Filter(l.runsToTriage, func(run *RunResult) bool { return run.rerun == plan.rerun })

		isConclusive := false
		for _, run := range attempts {
			similar := run.similarFailures(triaged.Failure)
			if slices.ContainsFunc(similar, run.narrowsDown) {
				return Duplicate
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
		return Confirmed
	case ranOutOfAttempts:
		return Unconfirmed
	case triaged.Overloaded:
		return BlamedOnOverload
	}
	return NotReproduced
}

// joinFindings spares the probes of the failures whose check has its finding. The entries of a batch get a round each instead. If a check
// can fail late, the last entry need not be the cause, so only a probe can tell.
func (l *Ledger) addToConfirmedFindings() {
	for i, triaged := range l.failures {
		isConfirmedExample := func(other TriagedFailure) bool {
			return other.State == Confirmed && other.Immediate && l.isAsGoodAnExample(other, triaged)
		}
		if triaged.State != Unconfirmed || !triaged.Immediate || !slices.ContainsFunc(l.failures, isConfirmedExample) {
			continue
		}

		l.failures[i].nextRerun = nil
		l.failures[i].State = Duplicate
		if len(triaged.Suspects) == 1 {
			l.failures[i].State = AddedToFinding
		}
	}
}

// standsFor reports whether a case is as good an example as another one. A title should name the most ordinary fault, and only a step
// gives a diagram.
func (l *Ledger) isAsGoodAnExample(example, triaged TriagedFailure) bool {
	return example.isSimilar(triaged.Failure) && l.suspectsRequestStep(example) == l.suspectsRequestStep(triaged) && (l.suspectsFirstPassEntry(example) || !l.suspectsFirstPassEntry(triaged))
}

// couldShow reports whether a probe has run to its end, and has struck with the likeliest cause of a failure, if it has that entry.
func (r *RunResult) couldHaveReproduced(failure Failure) bool {
	entries := r.Entries()
	for i, result := range r.EntryResults {
		if result.Outcome == FaultUnverified && len(failure.Suspects) > 0 && entries[i].Name() == failure.Suspects[0] {
			return false
		}
	}
	endedInFailure := slices.ContainsFunc(r.Failures, func(other Failure) bool { return !other.InFlightOnly })
	return r.Complete || endedInFailure && len(r.EntryResults) == len(entries)
}

// lateRounds is the number of rounds before a failure that are tried by themselves, because their effect may have shown late.
const earlierBatchesMax = 2

// probes returns the plans that may show a failure again, the cheapest first. The halves are worth their time only if it has come again.
func (r *RunResult) rerunPlans(failure Failure) (plans, halves []*Plan) {
	if len(r.EntryResults) == 0 {
		return []*Plan{{Load: r.Load, FinalWait: r.Duration}, {Load: r.Load, FinalWait: r.Duration}}, nil
	}

	entries := r.Entries()
	oneByOne := &Plan{Load: r.Load, FinalWait: r.FinalWait}
	for _, name := range failure.Suspects {
		oneByOne.Batches = append(oneByOne.Batches, FaultBatch{entries[slices.Index(Names(entries), name)]})
	}
	plans = append(plans, oneByOne)
	if failure.InFlightOnly && failure.SafetyViolation { // the ids have told the cause, so the probe only makes the example short
		return plans, nil
	}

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

// part returns a plan with some of the entries in their rounds. It watches the last one for as long as the try has.
func (r *RunResult) subPlan(from, to int) *Plan {
	plan := &Plan{Load: r.Load, FinalWait: r.FinalWait}
	if to < len(r.EntryResults) {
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

// Probe returns the plan of a fresh copy that examines a failure, or nil. Unless `all` is true, it returns only one that the verdict or the
// title of a finding waits for.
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

// decides is false if the check has a finding with such an entry already, or may get it from a probe that runs.
func (l *Ledger) isRerunUrgent(triaged TriagedFailure) bool {
	covers := func(other TriagedFailure) bool {
		isBeingRerun := slices.ContainsFunc(l.running, func(plan *Plan) bool { return plan.rerun.original == other.Run })
		bothImmediate := triaged.Immediate && other.Immediate
		return l.isAsGoodAnExample(other, triaged) && (other.State == Confirmed || isBeingRerun) && (bothImmediate || !l.suspectsFirstPassEntry(triaged))
	}
	return !slices.ContainsFunc(l.failures, covers)
}

func (l *Ledger) suspectsFirstPassEntry(triaged TriagedFailure) bool {
	return slices.ContainsFunc(triaged.Suspects, func(name string) bool { return l.byName[name].Phase == FirstPassPhase })
}

func (l *Ledger) suspectsRequestStep(triaged TriagedFailure) bool {
	return len(triaged.Suspects) > 0 && l.byName[triaged.Suspects[0]].TargetKind == RequestStepTarget
}
