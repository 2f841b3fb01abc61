package fault

import (
	"cmp"
	"slices"
	"time"

	"raftlab/chaos/internal/fault/chain"
)

// Injections returns the faults that a run has injected, in the order of their starts. A chain is replaced by its parts, and a
// fault that was skipped is left out.
func Injections(records ...Record) (all []Record) {
	for _, r := range records {
		switch {
		case r.Fault.Kind != Chain:
			all = append(all, r)
		case r.Parts == nil:
			all = append(all, r.partsFromEvents()...)
		default:
			all = append(all, r.Parts...)
		}
	}

	all = slices.DeleteFunc(all, func(r Record) bool { return r.Evidence.Outcome == Skipped })
	slices.SortStableFunc(all, func(a, b Record) int { return cmp.Compare(a.From, b.From) })
	return all
}

// IsPart reports whether a chain has injected the fault.
func (r Record) IsPart() bool { return r.Place.Round > 0 }

// RemovesNodes reports whether the targets were to leave the cluster. In a chain, the commands that add them have the same type.
func (r Record) RemovesNodes() bool {
	if isCommand(r.Place.Word) {
		return chain.Removals.Has(r.Place.Word)
	}
	return r.Fault.Kind == Leave || r.Fault.Kind.Type().Impact.Members == Leaves
}

// endOfRound returns when the heal of a round of a chain was over. The rounds count from 1.
func (r Record) endOfRound(round int) time.Duration {
	if round < len(r.Chain.Rounds) {
		return r.Chain.Rounds[round].From
	}
	return max(r.To, r.HealedAt)
}
