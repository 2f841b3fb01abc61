package ledger

import (
	"slices"

	"raftlab/internal/sets"
)

// Finding is one check with its failures. The first failure is the finding's example: the most certain one, and among equals the one
// with the most ordinary fault.
type Finding struct {
	Failures   []TriagedFailure
	Earliest   TriagedFailure // it may be a Duplicate, which Failures omits
	FailedRuns int            // the number of runs in which the check failed
}

// Findings returns one finding for each check with a failure that known.yml doesn't accept, in the order of their first failures. A
// finding is confirmed if its example fails the hunt.
func (l *Ledger) Findings() (all []Finding) {
	var checks []string
	for _, triaged := range l.failures {
		checks = sets.With(checks, triaged.Check)
	}

	for _, check := range checks {
		var finding Finding
		var lastRun *RunResult
		for _, triaged := range l.failures {
			if triaged.Check != check || triaged.State == AcceptedAsKnown {
				continue
			}
			if lastRun == nil {
				finding.Earliest = triaged
			}
			if triaged.Run != lastRun {
				finding.FailedRuns++
			}
			lastRun = triaged.Run
			if triaged.State != Duplicate {
				finding.Failures = append(finding.Failures, triaged)
			}
		}

		slices.SortStableFunc(finding.Failures, func(a, b TriagedFailure) int { return slices.Compare(l.failureRank(a), l.failureRank(b)) })
		if len(finding.Failures) > 0 {
			all = append(all, finding)
		}
	}
	return all
}

// failureRank returns a sort key that is lower for a better example. It doesn't depend on the order of the runs.
func (l *Ledger) failureRank(triaged TriagedFailure) []int {
	rank := []int{zeroIf(triaged.FailsHunt()), -int(triaged.State), len(triaged.Run.EntryResults)}
	if len(triaged.Suspects) > 0 {
		suspect := l.byName[triaged.Suspects[0]]
		rank = append(rank, ExampleRank(suspect.Phase == FirstPassPhase, suspect.TargetKind, suspect.position)...)
	}
	return rank
}

// ExampleRank returns a sort key that is lower for a more ordinary entry, which makes a better example. `position` is the entry's
// index in the list.
func ExampleRank(firstPass bool, kind TargetKind, position int) []int {
	return []int{zeroIf(firstPass), int(kind), position}
}

func zeroIf(condition bool) int {
	if condition {
		return 0
	}
	return 1
}

// Entries returns the names of the entries under which the check fails, the most ordinary first. They are only suspects until the
// finding is confirmed.
func (f Finding) Entries() (names []string) {
	for _, triaged := range f.StrongestFailures() {
		names = sets.Union(names, triaged.Suspects)
	}
	return names
}

// InFlightOnlyEntries returns the entries of the finding under which only in-flight requests went wrong.
func (f Finding) InFlightOnlyEntries() []string {
	names := f.Entries()
	for _, triaged := range f.StrongestFailures() {
		if !triaged.InFlightOnly {
			names = sets.Except(names, triaged.Suspects)
		}
	}
	return names
}

// StrongestFailures returns the example, the failures in the same state, and those that were added without a rerun.
func (f Finding) StrongestFailures() []TriagedFailure {
	return sets.Filter(f.Failures, func(triaged TriagedFailure) bool {
		return triaged.State == f.Failures[0].State || triaged.State == AddedToFinding
	})
}
