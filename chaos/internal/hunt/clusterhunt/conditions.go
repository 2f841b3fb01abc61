package clusterhunt

import (
	"slices"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/schedule"
	"raftlab/internal/sets"
)

// This file reads from a schedule under which conditions its run has failed.

// commandsOf returns the commands that a schedule names, in the words of a title.
func commandsOf(run schedule.Schedule) (words []string) {
	for _, e := range run.Events {
		name := e.Fault.Params["name"]
		if e.Fault.Kind == fault.Command && name != "" && name != "all" {
			words = sets.Union(words, []string{"the command " + name})
		}
	}
	return words
}

// unusual returns the workload of a run, unless it is the usual one.
func unusual(run schedule.Schedule, workloads []string) string {
	if slices.Index(workloads, run.Workload) <= 0 {
		return ""
	}
	return run.Workload
}
