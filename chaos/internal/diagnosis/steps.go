package diagnosis

import (
	"slices"

	"raftlab/chaos/fault"
	"raftlab/chaos/internal/chain"
	"raftlab/harness"
)

// stepClues adds to chainClues the events that only the steps of a plan have.
var stepClues = map[chain.Word]clue{
	chain.Cut:  cutOff,
	chain.Deaf: cutOff,
	chain.Mute: cutOff,
	chain.Fail: diskFailed | syncFailed | restarted,

	chain.Add:     changedMembers,
	chain.Learner: changedMembers,
	chain.Expel:   changedMembers,
	chain.Replace: changedMembers,
}

// lastUntilHeal are the faults of steps that have a duration.
var lastUntilHeal = chain.Item{chain.Cut, chain.Deaf, chain.Mute, chain.Pause, chain.Fast, chain.Hang}

// eventsOfSteps returns what a chain has done outside of its reigns.
func eventsOfSteps(f fault.Record) (all []event) {
	for _, round := range f.Chain.Rounds {
		for i, seen := range round.Steps {
			if seen.What == chain.Spared {
				continue
			}

			e := event{Interval: harness.Interval{From: seen.At, To: seen.At}, nodes: []string{seen.Node}, text: seen.String()}
			e.clues = chainClues[seen.What] | stepClues[seen.What]
			e.step = true
			heals := func(later chain.Event) bool { return later.What == chain.Heal && later.Node == seen.Node }
			if heal := slices.IndexFunc(round.Steps[i:], heals); heal > 0 && lastUntilHeal.Has(seen.What) {
				e.To = round.Steps[i+heal].At + sampleLag
			}
			all = append(all, e)
		}
	}
	return all
}
