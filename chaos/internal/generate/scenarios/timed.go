package scenarios

import (
	"raftlab/chaos/internal/fault"
	"raftlab/chaos/schedule"
	"raftlab/internal/sets"
)

// timed returns the scenarios that package schedule offers to Go programs. They are too long for a hunt, whose random runs have their faults.
func timed() (all []Scenario) {
	for _, s := range schedule.Scenarios {
		all = append(all, Scenario{Name: s.Name, Subject: subjectOfTimed(s), Does: s.Shows, load: s.Load, template: &s})
	}
	return all
}

// subjectOfTimed returns the subject that all faults of the scenario share.
func subjectOfTimed(s schedule.Scenario) string {
	var drawn schedule.Schedule
	if len(s.Steps) > 0 { // only random faults depend on a cluster
		drawn, _ = s.Schedule(1, nil, nil)
	}

	var subjects []string
	for _, event := range drawn.Events {
		subjects = sets.With(subjects, subjectOfFault(event.Fault.Kind))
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
