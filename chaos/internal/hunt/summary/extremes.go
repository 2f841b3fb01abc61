package summary

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"raftlab/chaos/internal/generate/swarm"
	"raftlab/internal/sets"
)

// Extremes counts, by name, the complete rounds of judged runs for each extreme that fits the system: see swarm.Space.Extremes.
type Extremes map[string]int

func (e Extremes) plus(other Extremes) Extremes {
	sum := maps.Collect(maps.All(e))
	for name, rounds := range other {
		sum[name] += rounds
	}
	return sum
}

func (e Extremes) names(tried bool) []string {
	return sets.Filter(slices.Sorted(maps.Keys(e)), func(name string) bool { return e[name] > 0 == tried })
}

// String counts those that were tried.
func (e Extremes) String() string {
	var counts []string
	for _, name := range e.names(true) {
		counts = append(counts, fmt.Sprintf("%s (%d)", name, e[name]))
	}
	return strings.Join(counts, "; ")
}

// notTried is for the hunt of a cluster.
func (e Extremes) notTried() (lines []string) {
	if names := e.names(false); len(names) > 0 {
		lines = append(lines, "Not part of any run with a verdict: "+strings.Join(names, "; "))
	}
	return append(lines, "Never generated: "+swarm.NeverDrawn)
}
