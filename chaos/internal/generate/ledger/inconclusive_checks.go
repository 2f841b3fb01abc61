package ledger

import (
	"slices"

	"raftlab/internal/sets"
)

// Each check has a result for each entry that was tried. It has failed if the Tally blames the entry for it, and is not judged if the Tally
// has an OpenCheck. Only otherwise can it have held.

// OpenCheck is a check that a try of an entry has not judged.
type InconclusiveCheck struct {
	Check string            `json:"check"`
	Cause InconclusiveCause `json:"cause"`
	Why   string            `json:"why"`
}

// Cause is why a check was not judged. The values are those of hunt.json.
type InconclusiveCause string

const (
	NoAnswer InconclusiveCause = "no answer" // its command has failed or hung, although no service has
	Shadowed InconclusiveCause = "shadowed"  // by the failure of another check
	Ignored  InconclusiveCause = "ignored"   // it has failed under a fault that can give only a suspicion
)

func (e *entryState) recordInconclusiveChecks(checks []InconclusiveCheck) {
	for _, check := range checks {
		isSame := func(other InconclusiveCheck) bool { return other.Check == check.Check && other.Cause == check.Cause }
		e.everInconclusive = append(slices.DeleteFunc(e.everInconclusive, isSame), check)
	}
}

// reviewOpen decides which checks are still open. A later try that passes clears an entry, unless then none would be left to explain why a
// check gave no answer: an assertion about a race need not fail twice.
func (l *Ledger) updateInconclusiveChecks() {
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
			return check.Cause == Ignored || entry.Recovered == 0 || !explained[check.Check]
		})
	}
}
