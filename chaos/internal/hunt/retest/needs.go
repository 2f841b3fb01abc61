package retest

import (
	"slices"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/fault/chain"
	"raftlab/chaos/internal/generate/swarm"
	"raftlab/chaos/internal/hunt/failure"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/story/diagnosis"
	"raftlab/chaos/schedule"
	"raftlab/internal/sets"
)

// This file decides whether a try has come as far as the failed run. It need not come further: a store with PreVote never reaches the
// goal of some plans, and can still show a bug on the way.

// Reaches reports whether a try could have shown the symptom of a failed run: its check has a result, and it meets the needs of that run.
func (t *Test) Reaches(try, failed verdict.Result) bool {
	symptoms := failure.Of(failed).Like(t.Symptom)
	hasSkippedWaits := try.Decided != nil
	if hasSkippedWaits && slices.ContainsFunc(symptoms, failure.Symptom.IsWait) {
		return false
	}

	for _, c := range try.Checks {
		if slices.Contains(symptoms.Checks(), c.Name) && c.Verdict != verdict.Pass && c.Verdict != verdict.Fail {
			return false
		}
	}
	return Meets(try, NeedsOf(failed, t.Symptom))
}

// NeedsOf returns what a run had achieved when it showed a symptom. Of many generated rounds, only the failed one counts.
func NeedsOf(failed verdict.Result, symptom string) (needs []schedule.Need) {
	at := failure.Of(failed).Like(symptom).TimeIn(failed)
	add := func(need schedule.Need) {
		if !slices.ContainsFunc(needs, func(other schedule.Need) bool { return other.String() == need.String() }) {
			needs = append(needs, need)
		}
	}

	for _, f := range diagnosis.WithoutOtherRounds(failed.Faults, at) {
		switch {
		case isAfter(f.From, at):
		case f.Chain != nil:
			for _, need := range needsOfChain(f, at) {
				add(need)
			}
		case f.Evidence.Outcome == fault.Verified:
			add(schedule.Need{Faults: []fault.Kind{f.Fault.Kind}})
		}
	}
	return needs
}

// isAfter reports whether a time is after that of a violation, which is zero if it is unknown.
func isAfter(at, violation time.Duration) bool { return violation > 0 && at > violation }

// needsOfChain has a need for each round that had begun.
func needsOfChain(f fault.Record, until time.Duration) (needs []schedule.Need) {
	lacksItems := !slices.ContainsFunc(f.Chain.Rounds, func(r chain.Round) bool { return len(r.Met) > 0 })
	if f.Fault.Plan().HasStorm() || lacksItems && f.Evidence.Outcome == fault.Verified {
		return []schedule.Need{{Chain: f.Number}}
	}

	for _, round := range f.Chain.Rounds {
		later := sets.Filter(round.Began, func(at time.Duration) bool { return isAfter(at, until) })
		met := round.Met[:max(0, len(round.Met)-len(later))]
		if len(met) > 0 || lacksItems && len(round.Reigns) > 0 {
			needs = append(needs, schedule.Need{Chain: f.Number, Met: met, Faults: provenParts(f, until)})
		}
	}
	return needs
}

// commands are the parts of a chain that a fixed store may rightly refuse.
var commands = []fault.Kind{fault.Leave, fault.Replace, fault.Transfer}

func provenParts(f fault.Record, until time.Duration) (kinds []fault.Kind) {
	for _, part := range f.Parts {
		if part.Evidence.Outcome == fault.Verified && !isAfter(part.From, until) && !slices.Contains(commands, part.Fault.Kind) {
			kinds = sets.With(kinds, part.Fault.Kind)
		}
	}
	return kinds
}

// Meets reports whether the system was judged in a try, and each need came true.
func Meets(try verdict.Result, needs []schedule.Need) bool {
	isJudged := try.Verdict == verdict.Pass || try.Verdict == verdict.Fail || swarm.Partly(try)
	return isJudged && !try.Interrupted && len(Unmet(try, needs)) == 0
}

// Unmet returns the needs that did not come true in a try.
func Unmet(try verdict.Result, needs []schedule.Need) []schedule.Need {
	return sets.Filter(needs, func(need schedule.Need) bool {
		return !slices.ContainsFunc(try.Faults, func(f fault.Record) bool { return fulfils(f, need) })
	})
}

func fulfils(f fault.Record, need schedule.Need) bool {
	isProven := f.Evidence.Outcome == fault.Verified
	switch {
	case need.Chain == 0:
		return isProven && slices.Contains(need.Faults, f.Fault.Kind)
	case f.Number != need.Chain || f.Chain == nil:
		return false
	case isProven || len(need.Met) == 0:
		return isProven
	}

	comesAsFar := func(round chain.Round) bool {
		for i, met := range need.Met {
			if i >= len(round.Met) || met && !round.Met[i] {
				return false
			}
		}
		return true
	}
	lacksFault := slices.ContainsFunc(need.Faults, func(kind fault.Kind) bool { return !slices.Contains(provenParts(f, 0), kind) })
	return !f.Chain.Broken && !lacksFault && slices.ContainsFunc(f.Chain.Rounds, comesAsFar)
}
