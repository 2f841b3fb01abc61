package summary

import (
	"slices"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/generate/swarm"
)

// States divides the proven faults of each type into those that began under another fault, and the plain ones. It is only for the
// readers of hunt.json. The hunts up to b8737008 have ten further states.
type States map[swarm.State]map[string]int

// Add counts the proven faults of a run, which are in the order of their starts.
func (s States) Add(proven []fault.Record) {
	for i, f := range proven {
		state := swarm.Plain
		if slices.ContainsFunc(proven[:i], func(earlier fault.Record) bool { return earlier.HealedAt > f.InForce }) {
			state = swarm.UnderFault
		}
		s.join(States{state: {string(f.Fault.Kind): 1}})
	}
}

func (s States) join(other States) {
	for state, counts := range other {
		if s[state] == nil {
			s[state] = map[string]int{}
		}
		for kind, n := range counts {
			s[state][kind] += n
		}
	}
}
