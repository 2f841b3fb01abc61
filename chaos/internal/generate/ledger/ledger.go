package ledger

import (
	"slices"
	"time"

	"raftlab/internal/sets"
)

// Ledger holds the entries of a hunt and the results of its runs. Set the exported fields before the first call.
type Ledger struct {
	// KnownFailures returns the failures that known.yml accepts under an entry. It may be nil.
	KnownFailures func(entry string) []KnownFailure
	// EarlierResults has the results of earlier hunts, by entry name. They affect only the order of the queue.
	EarlierResults map[string]EarlierResult

	entries      []*entryState // in the order of the list
	byName       map[string]*entryState
	running      []*Plan          // started, and not yet recorded
	runsToTriage []*RunResult     // the runs with failures, and all reruns
	failures     []TriagedFailure // of runsToTriage; recomputed after each run
}

// KnownFailure allows one check to fail under an entry.
type KnownFailure struct {
	Check        string
	InFlightOnly bool // it accepts only failures with Failure.InFlightOnly
	// UnderAllEntries means that the check is about data and may fail under any entry, so it doesn't predict which entry ends a run.
	UnderAllEntries bool
}

// EarlierResult is what an earlier hunt recorded about an entry.
type EarlierResult struct {
	LastRun      time.Time // zero if never
	Failed       bool
	FailedChecks []string // as far as that hunt stored them
}

// entryState is an entry with everything that the ledger knows about it.
type entryState struct {
	Entry
	Tally
	position         int                 // in the list
	knownFailures    []KnownFailure      // from Ledger.KnownFailures
	everInconclusive []InconclusiveCheck // in any run of the entry
	isAdvanced       bool                // by Ledger.Advance
}

// hasRunEndingKnownFailure reports whether known.yml expects this particular entry to cause a failure that ends its run.
func (e *entryState) hasRunEndingKnownFailure() bool {
	return slices.ContainsFunc(e.knownFailures, func(known KnownFailure) bool { return !known.InFlightOnly && !known.UnderAllEntries })
}

func (e *entryState) recordInconclusiveChecks(checks []InconclusiveCheck) {
	for _, check := range checks {
		isSame := func(other InconclusiveCheck) bool { return other.Check == check.Check && other.Cause == check.Cause }
		e.everInconclusive = append(slices.DeleteFunc(e.everInconclusive, isSame), check)
	}
}

// Tally sums up the runs of one entry. Each int field counts runs.
type Tally struct {
	Recovered         int // the fault was verified, and all checks passed
	TargetIdle        int // the part of Recovered in which the target showed no activity, so that passing proves little
	Undeclared        int // the part of Recovered with an exit or reply that the project has not declared as expected
	FaultUnverified   int // there was no evidence that the fault took effect
	FailedOrUnchecked int // a check failed, or had no result
	LongestRecovery   time.Duration

	// The checks whose failures have this entry as a suspect: the confirmed, the unconfirmed, and the accepted ones.
	FailedChecks, SuspectedChecks, KnownChecks []string

	InconclusiveChecks []InconclusiveCheck
}

// EntryResult is what one run has shown about one entry.
type EntryResult struct {
	Outcome               Outcome
	RecoveryTime          time.Duration
	ObservedAfterHeal     time.Duration // from the heal of its fault to the end of the run
	HasUndeclaredBehavior bool          // the run had an undeclared exit or reply, which any of its entries may have caused
	InconclusiveChecks    []InconclusiveCheck
}

// Outcome says how an entry fared in one run.
type Outcome int

const (
	Aborted           Outcome = iota // the run ended before a late failure would have shown, so it doesn't count
	FaultUnverified                  // there is no evidence that the fault took effect
	FailedOrUnchecked                // a check has failed, or has no result
	TargetIdle                       // no check has failed, but the target shows no activity
	Recovered                        // the fault was verified, and all checks passed
	FailureTolerated                 // a check failed, but the application need not survive this fault
)

// Failure is a check that failed in a run. A run has several failures of one check only if the additional ones are InFlightOnly.
type Failure struct {
	Check           string
	Suspects        []string // the names of the entries that may have caused it, the likeliest first; empty if no fault had started
	SafetyViolation bool     // the run recorded wrong data, which is proof by itself
	// NeedsRerun means that this run can't confirm the failure: the check was inconclusive, the machine may be to blame, or the
	// fault-free control run is still too short for a comparison.
	NeedsRerun bool
	Overloaded bool // the machine was overloaded during the run

	// InFlightOnly means that only requests in flight during the suspects' faults went wrong. Later ones worked, so the run went on.
	InFlightOnly bool
	// Immediate means that the check failed in the recovery wait right after the suspects, and that the machine is not to blame.
	Immediate bool
}

// isSimilar reports whether two failures may be the same bug. Losing in-flight requests is a different bug from a worker that stays
// down, even if both fail the same check.
func (f Failure) isSimilar(other Failure) bool {
	return f.Check == other.Check && f.InFlightOnly == other.InFlightOnly
}

// Status is what a hunt has shown about an entry. The values are stored in hunt.json.
type Status string

const (
	Pending     Status = "untried"      // it still needs a run
	NoResult    Status = "no result"    // given up: no run had both a verified fault and a verdict
	NotReached  Status = "not reached"  // replaces Pending and NoResult for a scenario whose situation did not arise
	NotObserved Status = "not observed" // it passed only while its target was idle
	Undeclared  Status = "undeclared"   // it passed, but a run had an undeclared exit or reply
	Passed      Status = "passed"
	Known       Status = "known"     // it has failed only checks that the team has accepted
	Suspected   Status = "suspected" // it is a suspect of an unconfirmed failure
	Failed      Status = "failed"
)

// Word returns the status as the console and the pages show it.
func (s Status) Word() string {
	switch s {
	case Pending, NotObserved:
		return "not covered"
	case NoResult, NotReached, Undeclared, Suspected:
		return "inconclusive"
	}
	return string(s)
}

// The hunt gives up on an entry after this many runs with an unverified fault, or this many inconclusive runs of any kind.
const (
	unverifiedRunsMax   = 2
	inconclusiveRunsMax = 3
)

// Status derives an entry's status from its tally. A failure outweighs any number of passes.
func (t Tally) Status() Status {
	switch {
	case len(t.FailedChecks) > 0:
		return Failed
	case len(t.SuspectedChecks) > 0:
		return Suspected
	case len(t.KnownChecks) > 0:
		return Known
	case t.Undeclared > 0:
		return Undeclared
	case t.Recovered > t.TargetIdle: // at least one pass had an active target
		return Passed
	case t.Recovered > 0:
		return NotObserved
	case t.FaultUnverified >= unverifiedRunsMax || t.FaultUnverified+t.FailedOrUnchecked >= inconclusiveRunsMax:
		return NoResult
	}
	return Pending
}

// AddEntries appends entries to the list. It skips those whose name is already there.
func (l *Ledger) AddEntries(entries ...Entry) {
	if l.byName == nil {
		l.byName = map[string]*entryState{}
	}

	for _, entry := range entries {
		if l.byName[entry.Name()] != nil {
			continue
		}
		state := &entryState{Entry: entry, position: len(l.entries)}
		if l.KnownFailures != nil {
			state.knownFailures = l.KnownFailures(entry.Name())
		}
		l.entries = append(l.entries, state)
		l.byName[entry.Name()] = state
	}
}

// All yields the entries in the order of the list.
func (l *Ledger) All(yield func(Entry, Tally) bool) {
	for _, entry := range l.entries {
		if !yield(entry.Entry, entry.Tally) {
			return
		}
	}
}

// Status returns the status of an entry, which must be in the ledger.
func (l *Ledger) Status(entry string) Status { return l.byName[entry].Status() }

// IsKnownFailure reports whether known.yml accepts a failure under every one of its suspects.
func (l *Ledger) IsKnownFailure(failure Failure) bool {
	// A known failure that is limited to in-flight requests doesn't cover a lasting failure of the same check.
	covers := func(known KnownFailure) bool {
		return known.Check == failure.Check && (failure.InFlightOnly || !known.InFlightOnly)
	}
	isUnknownUnder := func(entry string) bool { return !slices.ContainsFunc(l.byName[entry].knownFailures, covers) }
	// A failure without faults is never accepted.
	return len(failure.Suspects) > 0 && !slices.ContainsFunc(failure.Suspects, isUnknownUnder)
}

// HasSimilarFailure reports whether a run has had a similar failure that is confirmed or still under examination.
func (l *Ledger) HasSimilarFailure(failure Failure) bool {
	return slices.ContainsFunc(l.failures, func(triaged TriagedFailure) bool { return triaged.isSimilar(failure) && triaged.State >= Unconfirmed })
}

// RecordRun adds the result of a finished run, and triages all failures again. Entries that are still Pending return to the queue.
func (l *Ledger) RecordRun(run *RunResult) {
	l.running = sets.Without(l.running, run.Plan)
	if len(run.Failures) > 0 || run.IsRerun() {
		l.runsToTriage = append(l.runsToTriage, run)
	}

	entries := run.Entries()
	l.AddEntries(entries...)
	for i, result := range run.EntryResults {
		l.byName[entries[i].Name()].addResult(result)
		l.byName[entries[i].Name()].recordInconclusiveChecks(result.InconclusiveChecks)
	}
	l.triageAll()
}

func (t *Tally) addResult(result EntryResult) {
	switch result.Outcome {
	case FaultUnverified:
		t.FaultUnverified++
	case FailedOrUnchecked:
		t.FailedOrUnchecked++
	case FailureTolerated:
		t.FailedOrUnchecked = inconclusiveRunsMax // give up at once, because another run would show the same
	case TargetIdle:
		t.Recovered++
		t.TargetIdle++
	case Recovered:
		t.Recovered++
		t.LongestRecovery = max(t.LongestRecovery, result.RecoveryTime)
		if result.HasUndeclaredBehavior {
			t.Undeclared++
		}
	}
}

// triageAll triages every failure from scratch, because a new run may explain an old failure.
func (l *Ledger) triageAll() {
	l.failures = nil
	for _, run := range l.runsToTriage {
		for failureIndex := range run.Failures {
			l.failures = append(l.failures, l.triage(run, failureIndex))
		}
	}
	l.addToConfirmedFindings()
	l.AttributeFailures(l.failures)
	l.updateInconclusiveChecks()
}

// AttributeFailures recomputes the failed, suspected and known checks of each entry from these failures. The next RecordRun overwrites
// the result.
func (l *Ledger) AttributeFailures(failures []TriagedFailure) {
	for _, entry := range l.entries {
		entry.FailedChecks = nil
		entry.SuspectedChecks = nil
		entry.KnownChecks = nil
	}
	for _, triaged := range failures {
		for _, name := range triaged.Suspects {
			l.byName[name].addFailure(triaged)
		}
	}
}

// addFailure counts a failure against one of its suspects. A Duplicate or a failure that is BlamedOnOverload counts against no entry.
func (t *Tally) addFailure(triaged TriagedFailure) {
	check := []string{triaged.Check}
	switch triaged.State {
	case Confirmed, AddedToFinding:
		t.FailedChecks = sets.Union(t.FailedChecks, check)
	case Unconfirmed, NotReproduced:
		t.SuspectedChecks = sets.Union(t.SuspectedChecks, check)
	case AcceptedAsKnown:
		t.KnownChecks = sets.Union(t.KnownChecks, check)
	}
}
