package verdict

import (
	"cmp"
	"strings"

	"raftlab/chaos/internal/judge/checklist"
)

// Class says what a check asks.
type Class string

const (
	// Safety asks whether answers, states and processes were right. The record of one run proves a failure.
	Safety Class = checklist.Safety
	// Waiting asks whether clients were served in time during the faults.
	Waiting Class = checklist.Waiting
	// Recovery asks whether the healed nodes agreed and answered the final reads in time. Without these reads, a lost write can stay unseen.
	Recovery Class = checklist.Recovery
	// Testing asks whether the faults have tested anything, and not whether the system is correct.
	Testing Class = checklist.Testing
)

// ClassOf returns the class that the checklist gives a check.
func ClassOf(check string) Class { return Class(checklist.Named(check).Class) }

// Is reports whether the check has one of the classes.
func (c Check) Is(wanted ...Class) bool {
	for _, class := range wanted {
		if class == cmp.Or(c.Class, ClassOf(c.Name)) {
			return true
		}
	}
	return false
}

// WhyUnchecked returns why a check with the verdict Nothing does not apply.
func (c Check) WhyUnchecked() string {
	return strings.TrimPrefix(cmp.Or(c.Reason, c.Looked), NotChecked)
}
