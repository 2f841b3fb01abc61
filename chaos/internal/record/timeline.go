package record

import (
	"cmp"
	"slices"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/fault/chain"
	"raftlab/internal/harness/control"
	"raftlab/internal/harness/monitoring"
	"raftlab/internal/sets"
)

// Timeline is what the lab has done to a cluster, in flat lists. A line of a schedule and an action of a plan fill the same lists, so a reader
// need not know that a plan is recorded as one fault with rounds, reigns and parts inside. All times are on the clock of the history.
// Readers share the lists, so none may change them.
type Timeline struct {
	// Scheduled has a record for each line of the schedule that has begun or was skipped. A plan is one of them.
	Scheduled []fault.Record
	// Listed has the faults that a user counts and sees, in the same order. A plan that has begun is replaced by its injections.
	Listed []fault.Record
	// Injections has the faults that were not skipped, in the order of their starts. It has no plan.
	Injections []fault.Record
	// Executions has those of the fault `command`, in the order of their starts.
	Executions []fault.Execution
	// Effects says which nodes and links may not have worked, and when. States combines them.
	Effects []Effect

	// Only plans fill the other lists, each in the order of its times.
	Rounds    []Round
	Reigns    []chain.Reign
	Notes     []Note
	Storms    []control.Interval
	Deadlocks []chain.Deadlock
}

// Round is one execution of a plan.
type Round struct {
	chain.Round
	Plan  *fault.Record
	Until time.Duration // the next round has begun, or the plan was healed
}

// Note is something that a plan has done or seen.
type Note struct {
	chain.Event
	IsInjected bool // the plan has an injection with this word
}

// TimelineOf returns the timeline of a run with these faults. It is the only function that takes a plan apart.
func TimelineOf(faults ...fault.Record) Timeline {
	t := Timeline{Scheduled: faults}
	for i, f := range faults {
		if f.Fault.Directs() {
			t.addPlan(&faults[i])
		} else {
			t.Listed = append(t.Listed, f)
		}
	}

	for _, f := range t.Listed {
		t.Effects = append(t.Effects, effectsOf(f)...)
	}

	t.Injections = injected(t.Listed)
	for _, f := range t.Injections {
		t.Executions = append(t.Executions, f.Executions...)
	}
	slices.SortStableFunc(t.Executions, func(a, b fault.Execution) int { return cmp.Compare(a.From, b.From) })
	return t
}

func (t *Timeline) addPlan(plan *fault.Record) {
	t.Effects = append(t.Effects, effectsOfPlan(*plan)...)

	parts := injected(plan.Parts)
	t.Listed = append(t.Listed, parts...)
	if plan.Chain == nil {
		if len(plan.Parts) == 0 {
			t.Listed = append(t.Listed, *plan)
		}
		return
	}

	for n, round := range plan.Chain.Rounds {
		t.Rounds = append(t.Rounds, Round{Round: round, Plan: plan, Until: plan.EndOfRound(n + 1)})
		t.Reigns = append(t.Reigns, round.Reigns...)
		t.Storms = append(t.Storms, round.Storms...)
	}
	for _, e := range plan.Chain.Events() {
		isInjected := slices.ContainsFunc(parts, func(part fault.Record) bool { return part.Place.Word == e.What })
		t.Notes = append(t.Notes, Note{Event: e, IsInjected: isInjected})
	}
	t.Deadlocks = append(t.Deadlocks, plan.Chain.Deadlocks...)
}

// injected returns the single faults that were not skipped, in the order of their starts.
func injected(faults []fault.Record) []fault.Record {
	faults = sets.Filter(faults, func(f fault.Record) bool { return f.Evidence.Outcome != fault.Skipped && !f.Fault.Directs() })
	slices.SortStableFunc(faults, func(a, b fault.Record) int { return cmp.Compare(a.From, b.From) })
	return faults
}

// Verified counts the faults of Listed that have evidence.
func (t Timeline) Verified() int {
	return len(sets.Filter(t.Listed, func(f fault.Record) bool { return f.Evidence.Outcome == fault.Verified }))
}

// RoundAt returns the time of the round that ran at a time, or from which the cluster had not recovered by then.
func (t Timeline) RoundAt(at time.Duration) (during control.Interval, found bool) {
	var plan *fault.Record
	for _, round := range t.Rounds {
		hasBegun := round.From <= at && (len(round.Met) > 0 || len(round.Reigns) > 0)
		isOver := !round.Plan.Chain.Broken && at > max(round.Plan.To, round.Plan.HealedAt)
		if hasBegun && !isOver && (plan == nil || plan == round.Plan) {
			plan = round.Plan
			during = control.Interval{From: round.From, To: max(round.Until, at)}
		}
	}
	return during, plan != nil
}

// ShowsFailover reports whether a second node became the leader. A command may have appointed it, so a run with one proves nothing.
func (t Timeline) ShowsFailover(seen monitoring.Observed) bool {
	isSuccessor := func(e monitoring.Election) bool { return e.Node != seen.Elections[0].Node }
	return slices.ContainsFunc(seen.Elections, isSuccessor) && len(t.Executions) == 0
}
