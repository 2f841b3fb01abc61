package clusterhunt

import (
	"maps"
	"slices"

	"raftlab/chaos/fault"
	"raftlab/chaos/internal/chain"
	"raftlab/chaos/internal/search/hunt"
	"raftlab/chaos/internal/search/known"
	"raftlab/chaos/internal/search/swarm"
	"raftlab/chaos/schedule"
)

// This file reads from a schedule under which conditions its run has failed.

// countOf returns the number of faults of one type.
func countOf(run schedule.Schedule, kind string) (count int) {
	for _, e := range run.Events {
		if string(e.Fault.Kind) == kind && !swarm.Background(e) {
			count++
		}
	}
	return count
}

// commandsOf returns the commands that a schedule names, in the words of a title.
func commandsOf(run schedule.Schedule) (words []string) {
	for _, e := range run.Events {
		name := e.Fault.Params["name"]
		if e.Fault.Kind == fault.Command && name != "" && name != "all" {
			words = fault.Union(words, []string{"the command " + name})
		}
	}
	return words
}

// settingsOf returns the settings of a schedule, in the words of a title.
func settingsOf(run schedule.Schedule) (words []string) {
	for _, setting := range run.Settings {
		words = append(words, "the setting "+setting)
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

// withoutLastRestart returns the schedule without the restart of all nodes that follows its other faults, if it has one.
func withoutLastRestart(run schedule.Schedule) schedule.Schedule {
	if len(run.Events) == 0 {
		return run
	}

	last := run.Events[len(run.Events)-1].Fault
	shorter := run
	shorter.Events = run.Events[:len(run.Events)-1]

	restartsAll := (last.Kind == fault.Crash || last.Kind == fault.Rolling) && last.Target == fault.All
	if !restartsAll || len(hunt.KindsOf(shorter)) == 0 {
		return run
	}
	return shorter
}

// withCrashes returns the schedule with a crash in place of each power cut.
func withCrashes(run schedule.Schedule) schedule.Schedule {
	run.Events = slices.Clone(run.Events)
	for i, e := range run.Events {
		if e.Fault.Kind == fault.PowerCut {
			run.Events[i].Fault = fault.Fault{Kind: fault.Crash, Target: e.Fault.Target}
		}

		plan := e.Fault.Plan()
		if len(plan) > 0 {
			run.Events[i].Fault = withPlan(e.Fault, plan.WithKills())
		}
	}
	return run
}

// withoutActionsOf returns the schedule without the actions that have the effect of one of these types.
func withoutActionsOf(run schedule.Schedule, kinds known.Faults) schedule.Schedule {
	isNamed := func(part fault.Fault) bool {
		return slices.ContainsFunc(kinds, func(kind fault.Kind) bool { return known.Faults{kind}.Within(known.Faults{part.Kind}) })
	}

	run.Events = slices.Clone(run.Events)
	for i, e := range run.Events {
		plan := e.Fault.Plan()
		if !plan.HasStorm() {
			continue
		}

		rest := plan.Without(func(n int, _ chain.Step) bool {
			return slices.ContainsFunc(withPlan(e.Fault, plan[n:n+1]).Planned(), isNamed)
		})
		run.Events[i].Fault = withPlan(e.Fault, rest)
	}
	return run
}

func withPlan(f fault.Fault, plan chain.Plan) fault.Fault {
	f.Params = maps.Collect(maps.All(f.Params))
	f.Params["plan"] = plan.String()
	return f
}
