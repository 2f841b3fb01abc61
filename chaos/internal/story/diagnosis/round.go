package diagnosis

import (
	"slices"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/fault/chain"
)

// A run has many generated rounds, and the cluster recovers after each. This file finds the one that matters for a violation.

// IsRound reports whether a record has executed more than reigns, as a generated round does.
func IsRound(f fault.Record) bool {
	return f.Chain != nil && slices.ContainsFunc(f.Chain.Rounds, func(r chain.Round) bool { return len(r.Met) > len(r.Reigns) })
}

// FailedRound returns the chain with steps that ran at the time of a violation, or from which the cluster had not recovered by then.
// The time is zero if it is unknown.
func FailedRound(faults []fault.Record, at time.Duration) (fault.Record, bool) {
	for _, f := range faults {
		if !IsRound(f) || at > 0 && at < f.From {
			continue
		}
		if f.Chain.Broken || at > 0 && at <= max(f.To, f.HealedAt) {
			return f, true
		}
	}
	return fault.Record{}, false
}

// WithoutOtherRounds returns all faults if the violation belongs to no round.
func WithoutOtherRounds(faults []fault.Record, at time.Duration) []fault.Record {
	failed, found := FailedRound(faults, at)
	return slices.DeleteFunc(slices.Clone(faults), func(f fault.Record) bool { return found && f.Chain != nil && f.Chain != failed.Chain })
}

// beginWithRound begins the story with the round that has failed at a time, or else at a guess.
func (c *incident) beginWithRound(at, guess time.Duration) {
	round, found := c.RoundAt(at)
	if !found {
		round.From = guess
	}
	c.beginAt(round.From)
}
