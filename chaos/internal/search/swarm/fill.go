package swarm

import (
	"slices"
	"time"

	"raftlab/chaos/fault"
	"raftlab/chaos/schedule"
)

// quiet is the time after the last fault. The run also waits until clients are served, and then reads every key.
const quiet = time.Second

// refusalsMax is the number of attempts in a row that may be invalid. After these, the types of the run seem to exclude each other.
const refusalsMax = 20

// fill adds attempts until the run is long enough.
func (d *draft) fill() {
	idleAfterwards := oneIn(d.r, 5)
	at := between(d.r, 300, 600)

	refusals := 0
	for refusals < refusalsMax && (len(d.plan.Events) == 0 || d.hasTime(at)) {
		if !d.addAttempt(at) {
			refusals++
			continue
		}
		if d.rule.state == Receiving { // a second absence would double the cost of the run
			break
		}

		if idleAfterwards && oneIn(d.r, 2) {
			d.addIdleEnd()
		}
		refusals = 0
		at = d.lastHeal() + recent + between(d.r, 0, 300) + d.recovery()
	}

	if len(d.plan.Events) == 0 {
		d.add(d.newEvent(slices.Concat(d.aimed, d.dangerous)[0], at))
	}
}

// lastHeal returns the planned end of the faults so far.
func (d *draft) lastHeal() time.Duration { return d.plan.End - quiet }

// hasTime reports whether an attempt may begin. A run in a system that elects slowly has time for a second election, because its start
// takes as long.
func (d *draft) hasTime(at time.Duration) bool {
	late := (d.restartTime() + d.extensions()) / 2
	granted := min(d.extensions(), d.Extension)
	return at+late < d.length+granted
}

// addAttempt leaves out the faults that would make the schedule invalid. It adds nothing if the state or all strikes would be missing.
func (d *draft) addAttempt(at time.Duration) bool {
	before := d.plan
	extendedBefore := d.extensions()
	setup, strikes := d.drawAttempt(at)

	reached := len(setup) == 0 || d.addSome(setup)
	if !reached || !d.addSome(strikes) {
		d.plan = before
		return false
	}

	if d.extensions() > extendedBefore { // such a system also needs long to notice the heal, and makes its mistakes only then
		d.plan.End += d.Extension / 2
	}
	return true
}

// addSome adds the events that are valid, and reports whether there was one.
func (d *draft) addSome(events []schedule.Event) (some bool) {
	for _, e := range events {
		if d.add(e) {
			some = true
		}
	}
	return some
}

// add adds the event to the schedule, unless the result is not valid.
func (d *draft) add(e schedule.Event) bool {
	sameKind := func(other schedule.Event) bool { return other.Fault.Kind == e.Fault.Kind }
	if types[e.Fault.Kind].once && slices.ContainsFunc(d.plan.Events, sameKind) {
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

// adopt makes a schedule the plan, if it is valid and the system promises to survive it.
func (d *draft) adopt(plan schedule.Schedule) bool {
	valid := plan.Validate() == nil && plan.Fits(d.nodes, d.Services...) == nil
	if !valid || !d.promisesToSurvive(plan, d.cluster) {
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

// addIdleEnd stops the clients, or their writes, around the last heal. A node that is behind must then catch up without new writes.
func (d *draft) addIdleEnd() {
	at := max(0, d.lastHeal()-between(d.r, 0, 1000))
	writesOnly := pick(d.r, []string{"false", "true"})
	idle := fault.Fault{Kind: fault.Idle, Target: fault.All, Params: map[string]string{"writes-only": writesOnly}}
	d.add(schedule.Event{When: schedule.At(at), Fault: idle, For: between(d.r, 2000, 4000)})
}
