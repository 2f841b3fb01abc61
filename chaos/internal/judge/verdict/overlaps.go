package verdict

import (
	"fmt"
	"slices"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/record/flat"
)

// Overlap says that the fault with the number Inner was planned to begin while the fault Outer was in force.
type Overlap struct {
	Outer int `json:"outer"`
	Inner int `json:"inner"`
	// MissedBy is the time from the heal of one fault until the other took effect. It is zero if both were in force together.
	MissedBy time.Duration `json:"missed_by_ns,omitempty"`
}

// missedOverlaps returns a sentence about the overlaps that the run has missed, or none. A missed overlap changes no verdict, because each
// fault has happened. But the run has not tested what its schedule says.
func (s Summary) missedOverlaps() []string {
	missed := slices.DeleteFunc(slices.Clone(s.Overlaps), func(o Overlap) bool { return o.MissedBy == 0 })
	if len(missed) == 0 {
		return nil
	}

	first := missed[0]
	sentence := fmt.Sprintf("fault %s missed its planned overlap with %s by %v",
		s.faultName(first.Inner), s.faultName(first.Outer), humanize.Duration(first.MissedBy))
	if len(missed) > 1 {
		sentence += fmt.Sprintf(" (missed overlaps: %d of %d)", len(missed), len(s.Overlaps))
	}
	return []string{sentence}
}

func (s Summary) faultName(number int) string {
	i := slices.IndexFunc(s.Faults, func(f fault.Record) bool { return f.Number == number })
	if i < 0 {
		return fmt.Sprintf("#%d", number)
	}
	return fmt.Sprintf("#%d (%s)", number, flat.Name(s.Faults[i]))
}
