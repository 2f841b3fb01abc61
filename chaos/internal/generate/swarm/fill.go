package swarm

import (
	"slices"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/schedule"
	"raftlab/internal/sets"
)

// quiet is the time after the last fault. The run also waits until clients are served, and then reads every key.
const quiet = time.Second

// drawsMax is how often an attempt is drawn until one is valid. After that, the types of the run seem to exclude each other.
const drawsMax = 20

// fill adds attempts until the run is long enough, and has its aimed strike.
func (d *draft) fill() {
	idlesAroundHeals := oneIn(d.r, 5)
	at := between(d.r, 300, 600)
	if d.hasAbsence() { // it may hit the leader
		at += absenceBegins + election
	}

	for len(d.struck) == 0 || d.hasTime(at) || d.lacksAimed() {
		isLast := d.rule.oneAttempt || len(d.struck) > 0 && !d.hasTime(at)
		if !d.addAttempt(d.rule, at, isLast) {
			break
		}
		if d.rule.oneAttempt {
			return
		}

		if idlesAroundHeals && oneIn(d.r, 2) {
			d.addIdleEnd()
		}
		at = d.lastHeal() + recent + between(d.r, 0, 300) + d.recovery()
	}

	if len(d.struck) == 0 { // the state and the strikes exclude each other
		d.rule = ruleOf(Plain)
		d.setup = nil
	}
	if len(d.struck) == 0 || d.lacksAimed() {
		d.addAttempt(ruleOf(Plain), at+d.lateness(), true)
	}
}

func (d *draft) lacksAimed() bool {
	return len(d.aimed) > 0 && !slices.Contains(d.struck, d.aimed[0].Kind)
}

// lastHeal returns the planned end of the faults so far.
func (d *draft) lastHeal() time.Duration { return d.plan.End - quiet }

// lateness returns by how much the last heal may miss its plan. A fault with a time does not wait for one that waits for a signal.
func (d *draft) lateness() time.Duration {
	waiting := where(d.plan.Events, func(e schedule.Event) bool { return e.When.On != schedule.AtTime })
	return time.Duration(len(waiting)) * election
}

// hasTime reports whether an attempt may begin. A run in a system that elects slowly has time for a second election, because its start
// takes as long.
func (d *draft) hasTime(at time.Duration) bool {
	late := (d.restartTime() + d.extensions()) / 2
	granted := min(d.extensions(), d.Extension)
	return at+late < d.length+granted
}

// addAttempt reports whether it has found a valid attempt. The last one of a run has the aimed strike, unless an earlier one had it.
func (d *draft) addAttempt(rule stateRule, at time.Duration, isLast bool) bool {
	mustAim := isLast && d.lacksAimed()
	for range drawsMax {
		if d.addValidPart(d.drawAttempt(rule, at, mustAim)) {
			return true
		}
	}
	return false
}

// addValidPart leaves out the faults of an attempt that would make the schedule invalid. It adds nothing if the state, all strikes, or an
// aimed strike that is due would be missing.
func (d *draft) addValidPart(a *attempt) bool {
	before := d.plan
	extendedBefore := d.extensions()

	d.addValid(a.events[:a.setupLength])
	leadsIntoState := func(e schedule.Event) bool {
		return slices.ContainsFunc(d.setup, func(f fault.Fault) bool { return f.Kind == e.Fault.Kind })
	}
	reached := a.rule.isSetup == nil || slices.ContainsFunc(d.plan.Events[len(before.Events):], leadsIntoState)

	strikes := d.addValid(a.events[a.setupLength:])
	aimed := !a.mustAim || slices.Contains(strikes, d.aimed[0].Kind)
	if !reached || len(strikes) == 0 || !aimed {
		d.plan = before
		return false
	}

	d.struck = sets.Union(d.struck, strikes)
	if d.extensions() > extendedBefore { // such a system also needs long to notice the heal, and makes its mistakes only then
		d.plan.End += d.Extension / 2
	}
	return true
}

// addValid adds the events that are valid, and returns their types. An idle time alone is neither a setup nor a strike.
func (d *draft) addValid(events []schedule.Event) (added []fault.Kind) {
	for _, e := range events {
		if d.add(e) && e.Fault.Kind != fault.Idle {
			added = append(added, e.Fault.Kind)
		}
	}
	return added
}

// add adds the event to the schedule, unless the result is not valid.
func (d *draft) add(e schedule.Event) bool {
	if types[e.Fault.Kind].once && d.plans(e.Fault.Kind) {
		return false
	}
	if d.awaitsHeal(e) {
		return false
	}
	if d.OnlyKills && e.Fault.Params["signal"] == "TERM" {
		e.Fault.Params = nil // no other parameter goes with this signal
	}

	longer := d.plan
	longer.End = max(longer.End, ends(e)+quiet)
	if e.When.On != schedule.AtTime {
		e.When.Time = 0
	}
	longer.Events = append(slices.Clone(longer.Events), e)
	return d.adopt(longer)
}

// awaitsHeal reports whether a new fault is planned inside another one, but could begin only after its heal: the outer fault excludes it
// at its target, or leaves no leader that it needs. Validate sees this only for named nodes.
func (d *draft) awaitsHeal(e schedule.Event) bool {
	faults := where(d.plan.Events, func(other schedule.Event) bool { return other.Fault.Kind != fault.Idle })
	for i, outer := range faults {
		timed := e.When.On == schedule.AtTime && outer.When.On == schedule.AtTime
		if !timed || e.When.Time >= ends(outer) {
			continue
		}

		hitsSame := e.Fault.Target == fault.Same && i == len(faults)-1
		sharesNode := hitsSame || e.Fault.Target == fault.All || outer.Fault.Target == fault.All
		isBarred := sharesNode && outer.Fault.Bars(e.Fault.Kind)
		lacksLeader := needsLeader(e.Fault) && leavesNoLeader(outer.Fault)
		if isBarred || lacksLeader {
			return true
		}
	}
	return false
}

// adopt makes a schedule the plan, if it is valid and the system promises to survive it.
func (d *draft) adopt(plan schedule.Schedule) bool {
	valid := plan.Validate() == nil && plan.Fits(d.nodes, d.Services...) == nil
	lacksSpares := d.Spares > 0 && NewNodes(plan.Events...) > d.Spares
	if !valid || lacksSpares || !d.promisesToSurvive(plan, d.cluster) {
		return false
	}
	d.plan = plan
	return true
}

// restartTime returns how much longer than planned the run will be, because of its restarts.
func (d *draft) restartTime() (total time.Duration) {
	for _, e := range d.plan.Events {
		if restarts(e.Fault) {
			total += d.Restart
		}
	}
	return total
}

// extensions returns how much longer than planned the run will be, because the system elects slowly.
func (d *draft) extensions() (total time.Duration) {
	for _, e := range d.plan.Events {
		if hard(e.Fault.Kind) && e.For >= time.Second {
			total += d.Extension
		}
	}
	return total
}
