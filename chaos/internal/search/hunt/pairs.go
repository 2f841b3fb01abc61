package hunt

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"raftlab/chaos/internal/search/swarm"
	"raftlab/harness"
)

// Pairs counts the proven faults of each type that have struck in each state: see swarm.Reached. It has an entry for each state that the
// runs can aim at.
type Pairs map[swarm.State]map[string]int

func newPairs(space *swarm.Space) Pairs {
	pairs := Pairs{}
	for _, state := range space.States() {
		pairs[state] = map[string]int{}
	}
	return pairs
}

// pairsOf returns what a run has reached. Without a verdict or without its final reads, a run has tested nothing.
func pairsOf(o *outcome) []swarm.Pair {
	if o.Dir == "" || !o.judged() || !o.recovered() {
		return nil
	}
	samples, _ := harness.ReadSamples(o.Dir) // a sample that cannot be read proves no state
	return swarm.Reached(o.run, o.Result, samples)
}

func (p Pairs) add(reached []swarm.Pair) {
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

// aimsMax is the number of runs that aim at a pair before the hunt turns to others. Some pairs leave no evidence in some systems.
const aimsMax = 2

// done implements swarm.Space.Done.
func (s *drawing) done(pair swarm.Pair) bool {
	return s.summary.Pairs[pair.State][string(pair.Strike)] > 0 || s.aimed[pair] >= aimsMax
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
	return fmt.Sprintf("\nThe records of the runs show %d of %d pairs of a state and a type of faults. "+
		"A fault can strike in several states at once.\n\n| state | proven faults in this state |\n|---|---|\n%s",
		reached, len(s.Pairs)*len(s.Faults), rows.String())
}

// unstruck returns the states in which no proven fault has struck.
func (p Pairs) unstruck() (states []string) {
	for _, state := range slices.Sorted(maps.Keys(p)) {
		if len(p[state]) == 0 {
			states = append(states, string(state))
		}
	}
	return states
}
