package shrinking

import (
	"maps"
	"slices"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/fault/chain"
	"raftlab/chaos/internal/generate/swarm"
	"raftlab/chaos/internal/hunt"
	"raftlab/chaos/internal/hunt/known"
	"raftlab/chaos/schedule"
)

// This file takes faults out of a schedule.

// withoutLastRestart returns the schedule without the restart of all nodes that follows its other faults, if it has one.
func withoutLastRestart(run schedule.Schedule) schedule.Schedule {
	if len(run.Events) == 0 {
		return run
	}

	last := run.Events[len(run.Events)-1].Fault
	shorter := run
	shorter.Events = run.Events[:len(run.Events)-1]

	restartsAll := (last.Kind == fault.Crash || last.Kind == fault.Rolling) && last.Target == fault.All
	if !restartsAll && !swarm.IsClosingRestart(last) || len(hunt.KindsOf(shorter)) == 0 {
		return run
	}
	return shorter
}

// WithCrashes returns the schedule with a crash in place of each power cut.
func WithCrashes(run schedule.Schedule) schedule.Schedule {
	run.Events = slices.Clone(run.Events)
	for i, e := range run.Events {
		if e.Fault.Kind == fault.PowerCut {
			run.Events[i].Fault = fault.Fault{Kind: fault.Crash, Target: e.Fault.Target}
			if condition := e.Fault.Params["if"]; condition != "" { // a closing restart must still repair nothing
				run.Events[i].Fault.Params = map[string]string{"if": condition}
			}
		}

		plan := e.Fault.Plan()
		if len(plan) > 0 {
			run.Events[i].Fault = withPlan(e.Fault, plan.WithKills())
		}
	}
	return run
}

// WithoutActionsOf returns the schedule without the actions that have the effect of one of these types.
func WithoutActionsOf(run schedule.Schedule, kinds known.Faults) schedule.Schedule {
	isNamed := func(part fault.Fault) bool {
		return slices.ContainsFunc(kinds, func(kind fault.Kind) bool { return known.Faults{kind}.Within(known.Faults{part.Kind}) })
	}

	run.Events = slices.Clone(run.Events)
	for i, e := range run.Events {
		plan := e.Fault.Plan()
		if !plan.HasSteps() {
			continue
		}

		rest := plan.Without(func(n int, step chain.Step) bool {
			return step.Does != "" && slices.ContainsFunc(withPlan(e.Fault, plan[n:n+1]).Planned(), isNamed)
		})
		run.Events[i].Fault = withPlan(e.Fault, rest)
	}
	return run
}

// WithoutKinds returns the schedule without these types of faults, as far as its plans allow. A kill takes the place of a power cut.
func WithoutKinds(run schedule.Schedule, kinds known.Faults) schedule.Schedule {
	if slices.Contains(kinds, fault.PowerCut) {
		run = WithCrashes(run)
	}

	run = WithoutActionsOf(run, kinds)
	run.Events = slices.DeleteFunc(run.Events, func(e schedule.Event) bool {
		isEmptyChain := e.Fault.Kind == fault.Chain && len(e.Fault.Plan()) == 0
		return slices.Contains(kinds, e.Fault.Kind) || isEmptyChain
	})
	return run
}

// withHitNodes returns the schedule of a run with these faults, in which storms have nodes in place of roles.
func withHitNodes(run schedule.Schedule, faults []fault.Record) schedule.Schedule {
	run.Events = slices.Clone(run.Events)
	for _, f := range faults {
		if f.Chain != nil && len(f.Chain.Rounds) == 1 && 0 < f.Number && f.Number <= len(run.Events) {
			e := &run.Events[f.Number-1]
			e.Fault = withPlan(e.Fault, e.Fault.Plan().Pinned(f.Chain.Rounds[0]))
		}
	}
	return run
}

func withPlan(f fault.Fault, plan chain.Plan) fault.Fault {
	f.Params = maps.Collect(maps.All(f.Params))
	f.Params["plan"] = plan.String()
	return f
}
