package swarm

import (
	"slices"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/record"
	"raftlab/chaos/schedule"
	"raftlab/harness"
)

// A node can work from its memory long after its files are ruined. So a run ends with a restart of all nodes, and its final reads show what
// is on the disks. Where the system promises durability, that restart is a power cut, because the page cache outlives a kill.
//
// But a restart also frees a node that is stuck, before clients have waited long enough for a violation. So some runs
// first leave the cluster alone for longer than that. The others restart as soon as all nodes have caught up, before later writes can repair
// the files.
//
// The restart also repairs what is wrong only in the memory of a node. A status shows beforehand that a node is stuck, and a hash that its
// data differs. If only the last reads can show either, the runs with the long wait have no restart.

const closingDowntime = 200 * time.Millisecond

// addClosingRestart ends the plan with a restart of all nodes, and reports whether it has added one. A system that must keep a majority
// running gets a rolling restart. The run has neither if the system does not promise to survive it, or if Only leaves it out.
func (d *draft) addClosingRestart() bool {
	hasStatus := d.Leader
	onlyLastReadsTell := !hasStatus || d.Peeks
	if d.endsWithRestart() || (d.waitsLong && onlyLastReadsTell) {
		return false
	}

	restart := schedule.Event{Fault: fault.Fault{Kind: fault.Crash, Target: fault.All}, For: closingDowntime}
	if !d.possible(restart.Fault) {
		restart.Fault = fault.Fault{Kind: fault.Rolling, Target: fault.All}
		restart.For = d.rollingTime()
	}
	if !d.possible(restart.Fault) {
		return false
	}

	pause := quiet
	if d.waitsLong {
		pause = d.longWait()
	}
	at := d.lastHeal() + d.lateness() + pause

	if d.stopsWrites {
		lead := d.idleLead()
		d.add(schedule.Event{When: schedule.At(at), For: lead + closingDowntime, Fault: idleFault(true)})
		at += lead
	}
	restart.When = schedule.At(at)
	restart.Fault.Params = map[string]string{"if": "recovered"} // both types kill by default
	if restart.Fault.Kind == fault.Crash && d.add(d.withPowerCut(restart)) {
		return true
	}
	return d.add(restart)
}

// withPowerCut returns the closing restart as a power cut if the run can have one. In real time, that needs simulated disks for the
// whole run, which are slow. So only a run that has them anyway gets it.
func (d *draft) withPowerCut(restart schedule.Event) schedule.Event {
	cut := fault.Fault{Kind: fault.PowerCut, Target: fault.All, Params: map[string]string{"if": "recovered", "names": "journal"}}
	if d.possible(cut) && (d.Virtual || d.plan.BreaksDisks()) {
		restart.Fault = cut
	}
	return restart
}

// endsWithRestart reports whether the last strike kills all nodes, and no other fault outlasts it.
func (d *draft) endsWithRestart() bool {
	faults := slices.DeleteFunc(slices.Clone(d.plan.Events), Background)
	if len(faults) == 0 || d.lateness() > 0 {
		return false
	}

	last := faults[len(faults)-1]
	killsAll := kills(last.Fault.Kind) && last.Fault.Target == fault.All && !waitsForCall(last.Fault)
	return killsAll && !slices.ContainsFunc(faults, func(e schedule.Event) bool { return ends(e) > ends(last) })
}

// longWait returns a time after which a cluster that serves no client has violated its availability.
func (d *draft) longWait() time.Duration {
	const margin = 2 * time.Second
	if d.Bound > 0 {
		return d.Bound + margin
	}
	return record.Bounds{}.Or(len(d.nodes), harness.Pace{}).Client + margin
}

// mayWaitLong reports whether a long wait can show a violation, and is not out of proportion to the faults.
func (d *draft) mayWaitLong() bool {
	return !slices.Contains(d.NotPromised, Availability) && d.longWait() <= 2*d.Length
}

// drawsLongWait is true for half of the runs in virtual time, where waiting costs little, and for a quarter of the others.
func (d *draft) drawsLongWait() bool {
	share := 4
	if d.Virtual {
		share = 2
	}
	return oneIn(d.variety, share) && d.mayWaitLong()
}

// IsClosingRestart reports whether a fault only makes the nodes read their disks at the end of a run.
func IsClosingRestart(f fault.Fault) bool { return f.Params["if"] == "recovered" }

// WithoutClosingRestart returns the schedule with the faults that tell this run from others.
func (r Run) WithoutClosingRestart() schedule.Schedule {
	plan := r.Schedule
	if r.closes {
		plan.Events = slices.Clone(plan.Events[:len(plan.Events)-1])
	}
	return plan
}

// closingRestart returns the action after a storm that shows what is on the disks.
func (d *stormDraft) closingRestart() string {
	if d.Virtual && d.allowsInStorm("power:all") {
		return "power:all"
	}
	return "restart:all"
}
