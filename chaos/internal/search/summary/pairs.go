package summary

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"raftlab/chaos/internal/search/swarm"
)

// Pairs counts the proven faults of each type that have struck in each state: see swarm.Reached. It has an entry for each state that the
// runs can aim at.
type Pairs map[swarm.State]map[string]int

// Add counts what a run has reached.
func (p Pairs) Add(reached []swarm.Pair) {
	for _, pair := range reached {
		if strikes, aimed := p[pair.State]; aimed {
			strikes[string(pair.Strike)]++
		}
	}
}

func (p Pairs) join(other Pairs) {
	for state, strikes := range other {
		if p[state] == nil {
			p[state] = map[string]int{}
		}
		for kind, n := range strikes {
			p[state][kind] += n
		}
	}
}

// pairsSection returns the table of the page.
func (s *Summary) pairsSection() string {
	if len(s.Pairs) == 0 {
		return ""
	}
	var rows strings.Builder
	reached := 0
	for _, state := range swarm.AllStates() {
		if strikes, aimed := s.Pairs[state]; aimed {
			reached += len(strikes)
			fmt.Fprintf(&rows, "| %s | %s |\n", state, counted(strikes))
		}
	}
	return fmt.Sprintf("\nThe records of the runs show %d of %d combinations of a state and a type of faults. "+
		"A fault can begin in several states at once.\n\n| state | proven faults in this state |\n|---|---|\n%s",
		reached, len(s.Pairs)*len(s.Faults), rows.String())
}

// unstruck returns the states in which no proven fault has struck, except those of which the rounds keep their own account.
func (s *Summary) unstruck() (states []string) {
	for _, state := range slices.Sorted(maps.Keys(s.Pairs)) {
		isLeftToRounds := state.InRounds() && s.HasRounds() && s.Backend == "virtual"
		if len(s.Pairs[state]) == 0 && !isLeftToRounds {
			states = append(states, string(state))
		}
	}
	return states
}
