package ledger

import (
	"slices"

	"raftlab/internal/sets"
)

// Each check has a result for each entry that was tried. It has failed if the Tally blames the entry for it, and is not judged if the Tally
// has an OpenCheck. Only otherwise can it have held.

// OpenCheck is a check that a try of an entry has not judged.
type OpenCheck struct {
	Check string `json:"check"`
	Cause Cause  `json:"cause"`
	Why   string `json:"why"`
}

// Cause is why a check was not judged. The values are those of hunt.json.
type Cause string

const (
	NoAnswer Cause = "no answer" // its command has failed or hung, although no service has
	Shadowed Cause = "shadowed"  // by the failure of another check
	Ignored  Cause = "ignored"   // it has failed under a fault that can give only a suspicion
)

func (a *account) noteOpen(checks []OpenCheck) {
	for _, c := range checks {
		isSame := func(other OpenCheck) bool { return other.Check == c.Check && other.Cause == c.Cause }
		a.everOpen = append(slices.DeleteFunc(a.everOpen, isSame), c)
	}
}

// reviewOpen decides which checks are still open. A later try that passes clears an entry, unless then none would be left to explain why a
// check gave no answer: an assertion about a race need not fail twice.
func (l *Ledger) reviewOpen() {
	explained := map[string]bool{}
	for _, a := range l.accounts {
		for _, c := range a.everOpen {
			explained[c.Check] = explained[c.Check] || c.Cause == NoAnswer && a.Recovered == 0
		}
	}

	for _, a := range l.accounts {
		failed := slices.Concat(a.Failed, a.Suspected, a.Known)
		a.NotJudged = sets.Filter(a.everOpen, func(c OpenCheck) bool {
			switch {
			case slices.Contains(failed, c.Check):
				return false
			case c.Cause == Shadowed:
				return len(failed) > 0
			}
			return c.Cause == Ignored || a.Recovered == 0 || !explained[c.Check]
		})
	}
}
