package verdict

import (
	"fmt"
	"slices"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/record"
	"raftlab/chaos/internal/record/flat"
)

// missedOverlaps returns a sentence about the overlaps that the run has missed, or none. A missed overlap changes no verdict, because each
// fault has happened. But the run has not tested what its schedule says.
func (s Result) missedOverlaps() []string {
	missed := slices.DeleteFunc(slices.Clone(s.Overlaps), func(o record.Overlap) bool { return o.MissedBy == 0 })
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

func (s Result) faultName(number int) string {
	i := slices.IndexFunc(s.Faults, func(f fault.Record) bool { return f.Number == number })
	if i < 0 {
		return fmt.Sprintf("#%d", number)
	}
	return fmt.Sprintf("#%d (%s)", number, flat.Name(s.Faults[i]))
}
