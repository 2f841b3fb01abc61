package ledger

import (
	"slices"
	"time"

	"raftlab/internal/sets"
)

// Ledger has the entries of a hunt, and all tries. Set its fields before the first call.
type Ledger struct {
	// Known returns the failures that the team has accepted under an entry. It may be nil.
	KnownFailures func(entry string) []KnownFailure
	// Earlier has what the last hunt knew about each entry. It changes only the order.
	EarlierResults map[string]EarlierResult

	entries      []*entryState // in the order of the list
	byName       map[string]*entryState
	running      []*Plan
	runsToTriage []*RunResult
	failures     []TriagedFailure
}

// Acceptance lets one check fail under an entry.
type KnownFailure struct {
	Check        string
	InFlightOnly bool // see Failure.Hit
	// Common means that the check is about data, and is accepted under all entries. So it does not tell which of them will end a copy.
	UnderAllEntries bool
}

// Past is what an earlier hunt knew about an entry.
type EarlierResult struct {
	LastRun      time.Time // zero if never
	Failed       bool
	FailedChecks []string // that it has failed, as far as they are stored
}

// account is an entry with all that the ledger knows about it.
type entryState struct {
	Entry
	Tally
	position         int
	knownFailures    []KnownFailure      // see Ledger.Known
	everInconclusive []InconclusiveCheck // in any try
}

// Tally sums up the tries of an entry.
type Tally struct {
	Recovered         int           // with evidence, and all checks have passed
	TargetIdle        int           // those of them in which the target has shown no sign of work
	Undeclared        int           // those of them whose run has raised a question
	FaultUnverified   int           // without evidence
	FailedOrUnchecked int           // with a failure, or without a verdict
	LongestRecovery   time.Duration // the longest recovery that the lab has observed

	// The checks for whose failure it is blamed, by the standing of that failure.
	FailedChecks, SuspectedChecks, KnownChecks []string

	InconclusiveChecks []InconclusiveCheck
}

// Try is what one copy has shown.
type RunResult struct {
	*Plan
	// Results has one for each entry that the copy has begun, in their order.
	EntryResults []EntryResult
	Failures     []Failure
	Complete     bool          // the copy has had its last watch, and each check has a result
	Duration     time.Duration // since the beginning of its schedule
}

// Result is what one try has shown about one entry.
type EntryResult struct {
	Outcome               Outcome
	RecoveryTime          time.Duration // of the recovery
	ObservedAfterHeal     time.Duration // from its heal to the end of the copy
	HasUndeclaredBehavior bool          // its run has had an undeclared exit or reply, which any of the run's entries may have caused
	InconclusiveChecks    []InconclusiveCheck
}

// Outcome is the kind of a Result.
type Outcome int

const (
	Aborted           Outcome = iota // the copy has ended before a late failure would have shown; this try does not count
	FaultUnverified                  // the fault has no evidence
	FailedOrUnchecked                // a check has failed, or has no result
	TargetIdle                       // no check has failed, but the target shows no sign of work
	Recovered
	FailureTolerated // a check has failed, but the entry can give only a suspicion, which a further try would repeat
)

// Failure is a check that has failed in a try. Only with Hit can a try have several of one check.
type Failure struct {
	Check           string
	Suspects        []string // the entries that may have caused it, the likeliest first; none if no fault had begun
	SafetyViolation bool     // by the record of the run, as wrong data is
	NeedsRerun      bool     // the machine may be to blame, or the control has not become as old
	Overloaded      bool     // the lab has measured an overload in its run

	// Hit means that only requests which the blamed entries have hit are wrong. The copy has gone on.
	InFlightOnly bool
	// Prompt means that it has shown in the wait that followed the blamed entries, and that the machine gives it no excuse.
	Immediate bool
}

// isLike reports whether both may be the same bug. The loss of some requests is no proof of a worker that stops, nor the other way round.
func (f Failure) isSimilar(other Failure) bool {
	return f.Check == other.Check && f.InFlightOnly == other.InFlightOnly
}

// Status is what a hunt has shown about an entry. The values are those of hunt.json.
type Status string

const (
	Pending     Status = "untried"
	NoResult    Status = "no result"   // none of its tries had evidence and a verdict
	NotReached  Status = "not reached" // in place of these two, for a scenario whose situation did not arise
	NotObserved Status = "not observed"
	Undeclared  Status = "undeclared" // in place of Passed, if a try has raised a question
	Passed      Status = "passed"
	Known       Status = "known" // it has failed only checks that the team has accepted
	Suspected   Status = "suspected"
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

// An entry gets so many tries without evidence, and so many without any result.
const (
	unverifiedRunsMax   = 2
	inconclusiveRunsMax = 3
)

// Status decides what an entry has shown.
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
	case t.Recovered > t.TargetIdle:
		return Passed
	case t.Recovered > 0:
		return NotObserved
	case t.FaultUnverified >= unverifiedRunsMax || t.FaultUnverified+t.FailedOrUnchecked >= inconclusiveRunsMax:
		return NoResult
	}
	return Pending
}

// List adds the entries that the ledger lacks.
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

// Status returns that of an entry of the ledger.
func (l *Ledger) Status(entry string) Status { return l.byName[entry].Status() }

// Accepts reports whether the team has accepted a failure under each entry that it blames.
func (l *Ledger) IsKnownFailure(failure Failure) bool {
	covers := func(known KnownFailure) bool {
		return known.Check == failure.Check && (failure.InFlightOnly || !known.InFlightOnly)
	}
	isUnknownUnder := func(entry string) bool { return !slices.ContainsFunc(l.byName[entry].knownFailures, covers) }
	return len(failure.Suspects) > 0 && !slices.ContainsFunc(failure.Suspects, isUnknownUnder)
}

// HasSeen reports whether a copy has had a failure like this one, which the hunt still pursues or has confirmed.
func (l *Ledger) HasSimilarFailure(failure Failure) bool {
	return slices.ContainsFunc(l.failures, func(triaged TriagedFailure) bool { return triaged.isSimilar(failure) && triaged.State >= Unconfirmed })
}

// Add takes in a copy that has ended. Its entries without a result wait for another copy.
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
		t.FailedOrUnchecked = inconclusiveRunsMax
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

// review decides all failures again, because a new try may explain an old one.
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

// Blame replaces the failures that count against the entries, until the next Add.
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
