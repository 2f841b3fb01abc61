package pending

import (
	"cmp"
	"maps"
	"slices"

	"raftlab/harness"
)

// IsBehind reports whether a node has not caught up with the status of another.
func IsBehind(s, goal harness.Status) bool { return Index(s, goal) < Index(goal, goal) }

// Index returns the applied index of a status, or its commit index if the goal shows that the store reports no applied one.
func Index(s, goal harness.Status) uint64 {
	if goal.Applied == 0 {
		return s.Commit
	}
	return s.Applied
}

// Furthest returns a status that is behind no other.
func Furthest(statuses map[string]harness.Status) (goal harness.Status) {
	for i, node := range slices.Sorted(maps.Keys(statuses)) {
		s := statuses[node]
		isAhead := cmp.Or(cmp.Compare(s.Applied, goal.Applied), cmp.Compare(s.Commit, goal.Commit)) > 0
		if i == 0 || isAhead {
			goal = s
		}
	}
	return goal
}
