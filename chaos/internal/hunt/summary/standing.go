package summary

import (
	"fmt"
	"slices"

	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/hunt/findings"
	"raftlab/chaos/internal/judge/verdict"
)

// RepetitionsMax limits the runs that repeat the first run of a variant unchanged.
const RepetitionsMax = 3

// Confirmed reports whether the hunt fails because of the finding.
func (f *Finding) Confirmed() bool {
	return f.Status() >= findings.Repeated && !f.ofVirtualTime() && !f.AwaitsContainers()
}

// Status says how sure it is that the system is to blame.
func (f *Finding) Status() findings.Status {
	switch {
	case f.Safety:
		return findings.Proven
	case f.Repeated > 0 || f.Livelock || f.VirtualWait:
		return findings.Repeated
	case f.Standing == Unconfirmed || f.Standing == Unrepeated:
		return findings.Open
	case f.Standing == Dismissed:
		return findings.Dismissed
	case f.Persists > 0:
		return findings.Persistent
	case f.Tries >= f.TriesMax() && f.Excuse == Overloaded && !f.ofCopies():
		return findings.Dismissed
	}
	return findings.Open
}

func (f *Finding) isPersistent() bool { return f.Status() == findings.Persistent }

// IsDismissed reports whether it was a long wait on an overloaded machine, and has not come again.
func (f *Finding) IsDismissed() bool { return f.Status() == findings.Dismissed }

// isUnexplained reports whether repetitions have not confirmed a failure, and the machine gives it no excuse. It may be a rare race.
func (f *Finding) isUnexplained() bool {
	if f.ofLedger() {
		return f.Standing == Unrepeated
	}
	isUnconfirmed := f.Status() == findings.Open || f.isPersistent()
	return isUnconfirmed && f.Tries >= f.TriesMax() && f.Excuse != Overloaded
}

// ofVirtualTime reports whether an application has failed without any fault, but not in containers.
func (f *Finding) ofVirtualTime() bool {
	return f.Faultless && f.Ordinary != nil && f.Ordinary.Passed()
}

// AwaitsContainers reports whether an application has failed in virtual time without any fault, and no try in containers has had a verdict.
func (f *Finding) AwaitsContainers() bool {
	untried := f.Ordinary != nil && f.Ordinary.Tries == 0
	return f.Faultless && untried && f.Status() >= findings.Repeated
}

// ofCopies reports whether replicas have differed. One may have been behind, or wrong after a rare race, which no repetition rules out.
func (f *Finding) ofCopies() bool { return slices.Contains(f.Checks, verdict.CopiesCheck) }

// TriesMax is smaller for an excused run, because a busy machine has many of them, and each try stops all other runs.
func (f *Finding) TriesMax() int {
	if f.Excuse != "" {
		return 1
	}
	return RepetitionsMax
}

// Repetitions returns the rest of a sentence whose subject is the finding.
func (f *Finding) Repetitions() string {
	switch {
	case f.Tries == 0:
		return "was not reproduced, because time ran out or no rerun had a verdict"
	case f.Exact:
		return "reproduces exactly: a second run failed at the same moment in the same way"
	case f.isPersistent():
		return "reproduced in isolation"
	case f.Repeated == 0:
		return "did not reproduce in " + humanize.Count(f.Tries, "rerun")
	}
	return fmt.Sprintf("reproduced in %d of %s", f.Repeated, humanize.Count(f.Tries, "rerun"))
}

// Standing is the value of Finding.Standing.
type Standing string

const (
	Confirmed   Standing = "confirmed"
	Unconfirmed Standing = "unconfirmed"
	Unrepeated  Standing = "unrepeated"
	Dismissed   Standing = "dismissed"
)

// Excuse is why a long wait does not count against the system.
type Excuse string

const (
	Overloaded Excuse = "overloaded"
	Unpromised Excuse = "not-promised"
	LabsDoubt  Excuse = "lab" // see verdict.Check.Excused
)
