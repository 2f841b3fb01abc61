package ledger

import (
	"slices"

	"raftlab/internal/sets"
)

// For an entry that has run, each check has failed, is inconclusive, or has passed. The entry's Tally lists the first two kinds.

// InconclusiveCheck is a check that had no result in a run of an entry.
type InconclusiveCheck struct {
	Check string            `json:"check"`
	Cause InconclusiveCause `json:"cause"`
	Why   string            `json:"why"`
}

// InconclusiveCause says why a check had no result. The values are stored in hunt.json.
type InconclusiveCause string

const (
	NoAnswer InconclusiveCause = "no answer" // the check's command failed or hung, although the services worked
	Shadowed InconclusiveCause = "shadowed"  // by the failure of another check
	Ignored  InconclusiveCause = "ignored"   // it failed under a fault that the application need not survive
)

// updateInconclusiveChecks decides which checks are still inconclusive for each entry.
func (l *Ledger) updateInconclusiveChecks() {
	// A check's missing answer is explained if it occurred under an entry that has never recovered.
	explained := map[string]bool{}
	for _, entry := range l.entries {
		for _, check := range entry.everInconclusive {
			explained[check.Check] = explained[check.Check] || check.Cause == NoAnswer && entry.Recovered == 0
		}
	}

	for _, entry := range l.entries {
		failed := slices.Concat(entry.FailedChecks, entry.SuspectedChecks, entry.KnownChecks)
		entry.InconclusiveChecks = sets.Filter(entry.everInconclusive, func(check InconclusiveCheck) bool {
			switch {
			case slices.Contains(failed, check.Check):
				return false
			case check.Cause == Shadowed:
				return len(failed) > 0
			}
			// A later pass clears the entry only if another entry explains the missing answer: an assertion about a race need not fail
			// twice.
			return check.Cause == Ignored || entry.Recovered == 0 || !explained[check.Check]
		})
	}
}
