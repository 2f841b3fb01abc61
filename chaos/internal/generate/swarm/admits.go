package swarm

import (
	"slices"

	"raftlab/chaos/schedule"
	"raftlab/internal/sets"
)

// Admits reports whether a run of an earlier hunt fits this one, whose flags and settings may differ.
func (s *Space) Admits(run schedule.Schedule) bool {
	size := slices.IndexFunc(s.Clusters, func(nodes []string) bool { return run.Nodes == 0 || run.Nodes == len(nodes) })
	hasWorkload := run.Workload == "" || slices.Contains(s.Workloads, run.Workload)
	hasSettings := len(sets.Except(run.Settings, slices.Concat(s.Alternatives...))) == 0
	if size < 0 || !hasWorkload || !hasSettings {
		return false
	}

	for _, e := range run.Events {
		if !s.selects(e.Fault) || s.refuses(e.Fault, s.Clusters[size]) != "" {
			return false
		}
	}
	return true
}
