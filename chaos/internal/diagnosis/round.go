package diagnosis

import (
	"slices"
	"time"

	"raftlab/chaos/fault"
	"raftlab/chaos/internal/chain"
	"raftlab/internal/sets"
)

// A run has many generated rounds, and the cluster recovers after each. This file finds the one that matters for a violation.

// ExecutedSteps returns the plan of a chain with steps, as far as the chain came until a time; zero means the whole run.
// For any other fault, it returns nil.
func ExecutedSteps(f fault.Record, until time.Duration) chain.Plan {
	if !HasSteps(f) {
		return nil
	}

	executed := 0
	for _, round := range f.Chain.Rounds {
		later := sets.Filter(round.Began, func(at time.Duration) bool { return until > 0 && at > until })
		executed = max(executed, len(round.Met)-len(later))
	}
	plan := planOf(f)
	return plan[:min(executed, len(plan))]
}

// HasSteps reports whether a fault is a chain with steps, such as a generated round.
func HasSteps(f fault.Record) bool {
	return f.Chain != nil && slices.ContainsFunc(planOf(f), isStep)
}

func planOf(f fault.Record) chain.Plan {
	plan, _ := chain.Parse(f.Fault.Params["plan"]) // ParseFault has checked it
	return plan
}

func isStep(item chain.Item) bool {
	_, is := item.Step()
	return is
}

// FailedRound returns the chain with steps that ran at the time of a violation, or from which the cluster had not recovered by then.
// The time is zero if it is unknown.
func FailedRound(faults []fault.Record, at time.Duration) (fault.Record, bool) {
	for _, f := range faults {
		if len(ExecutedSteps(f, at)) == 0 || at > 0 && at < f.From {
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

// stepNames has the steps that disturb a cluster. The others direct clients, heal, or state a condition.
var stepNames = map[chain.Word]string{
	chain.Cut:     "partition",
	chain.Depend:  "partition",
	chain.Lead:    "partition",
	chain.Deaf:    "one-way",
	chain.Mute:    "one-way",
	chain.Kill:    "crash",
	chain.Restart: "crash",
	chain.Power:   "power-cut",
	chain.Pause:   "pause",
	chain.Fast:    "clock-rate",
	chain.Fail:    "disk-error",
	chain.Hang:    "disk-hang",

	chain.Add:      "add",
	chain.Learner:  "learner",
	chain.Remove:   "remove",
	chain.Transfer: "transfer",
}

// FaultsOfSteps names the faults and commands of a plan in order. It returns nil for a plan with a chain of leaders.
func FaultsOfSteps(plan chain.Plan) (names []string) {
	for _, item := range plan {
		step, is := item.Step()
		if !is {
			return nil
		}
		name, disturbs := stepNames[step.Does]
		if disturbs {
			names = fault.Union(names, []string{name})
		}
	}
	return names
}

// roundStart returns when the round began that has failed at a time.
func (t *timeline) roundStart(at time.Duration) (from time.Duration, found bool) {
	f, found := FailedRound(t.Faults, at)
	if !found {
		return 0, false
	}

	from = f.From
	for _, round := range f.Chain.Rounds {
		if round.From <= at && len(round.Met) > 0 {
			from = round.From
		}
	}
	return from, true
}

// beginWithRound begins the story with the round that has failed at a time, or else at a guess.
func (c *incident) beginWithRound(at, guess time.Duration) {
	from, found := c.roundStart(at)
	if !found {
		from = guess
	}
	c.beginAt(from)
}
