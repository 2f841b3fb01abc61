package main

import (
	"slices"
	"strings"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/generate/scenarios"
	"raftlab/chaos/schedule"
	"raftlab/internal/sets"
)

const subjectColumn = "SUBJECT"

func huntedScenarios() [][]string {
	rows := [][]string{{"SCENARIO", subjectColumn, "WHAT IT DOES", "SOURCE"}}
	for _, s := range scenarios.All() {
		rows = append(rows, []string{s.Name, s.Subject, s.Does, s.Source})
	}
	return sortedBySubject(rows)
}

func timedScenarios() [][]string {
	rows := [][]string{{"SCENARIO", subjectColumn, "WHAT IT DOES"}}
	for _, s := range schedule.Scenarios {
		rows = append(rows, []string{s.Name, subjectOfTimed(s), s.Shows})
	}
	return sortedBySubject(rows)
}

func sortedBySubject(rows [][]string) [][]string {
	slices.SortStableFunc(rows[1:], func(a, b []string) int { return strings.Compare(a[1], b[1]) })
	return rows
}

// subjectOfTimed returns the subject that all faults of the scenario share.
func subjectOfTimed(s schedule.Scenario) string {
	var drawn schedule.Schedule
	if len(s.Steps) > 0 { // only random faults depend on a cluster
		drawn, _ = s.Schedule(1, nil, nil)
	}

	var subjects []string
	for _, event := range drawn.Events {
		subjects = sets.Union(subjects, []string{subjectOfFault(event.Fault.Kind)})
	}
	if len(subjects) != 1 {
		return "general"
	}
	return subjects[0]
}

func subjectOfFault(kind fault.Kind) string {
	switch kind {
	case fault.ClockJump, fault.ClockRate, fault.ClockSkew:
		return "clocks"
	case fault.Add, fault.Remove, fault.Replace, fault.Wipe:
		return "membership"
	}

	impact := kind.Type().Impact
	if impact.Disk != fault.IntactDisk {
		return "storage"
	}
	if impact.Cut != nil || impact.BadLinks || kind == fault.ClientCut {
		return "network"
	}
	return "nodes"
}
