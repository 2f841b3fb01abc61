package ledger

import (
	"slices"

	"raftlab/internal/sets"
)

// Finding is one check with the cases in which it has failed. The first case is its example: the surest one, and of those the one with the
// most ordinary fault.
type Finding struct {
	Failures   []TriagedFailure
	Earliest   TriagedFailure // the earliest one, which may be explained by another
	FailedRuns int            // in which it has failed
}

// Findings returns one for each check with a failure that the team has not accepted, in the order of their first failures. A finding is
// confirmed if its example counts.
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

// rank is lower for a better example. It does not depend on the order of the tries.
func (l *Ledger) failureRank(triaged TriagedFailure) []int {
	rank := []int{zeroIf(triaged.FailsHunt()), -int(triaged.State), len(triaged.Run.EntryResults)}
	if len(triaged.Suspects) > 0 {
		suspect := l.byName[triaged.Suspects[0]]
		rank = append(rank, ExampleRank(suspect.Phase == FirstPassPhase, suspect.TargetKind, suspect.position)...)
	}
	return rank
}

// Rarity is lower for a more ordinary entry. `position` is its place in the list.
func ExampleRank(firstPass bool, kind TargetKind, position int) []int {
	return []int{zeroIf(firstPass), int(kind), position}
}

func zeroIf(condition bool) int {
	if condition {
		return 0
	}
	return 1
}

// Entries returns those under which the check fails, the most ordinary one first. Before a case is confirmed, they are the suspects.
func (f Finding) Entries() (names []string) {
	for _, triaged := range f.StrongestFailures() {
		names = sets.Union(names, triaged.Suspects)
	}
	return names
}

// HitEntries returns those of the entries under which only the requests that they have hit are wrong.
func (f Finding) InFlightOnlyEntries() []string {
	names := f.Entries()
	for _, triaged := range f.StrongestFailures() {
		if !triaged.InFlightOnly {
			names = sets.Except(names, triaged.Suspects)
		}
	}
	return names
}

// Peers returns the example, and the cases that count as much.
func (f Finding) StrongestFailures() []TriagedFailure {
	return sets.Filter(f.Failures, func(triaged TriagedFailure) bool {
		return triaged.State == f.Failures[0].State || triaged.State == AddedToFinding
	})
}
