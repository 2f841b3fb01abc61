package swarm

import (
	"slices"
	"strconv"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/schedule"
)

// Steady writes hide bugs, because each write also repairs a follower, confirms a leader, or syncs what an earlier step has left in a
// cache. So in some runs the writes stop before the strikes, and in some before the last heal.

// idleBeyond is how long after the start of the last strike the clients stay idle. A long strike then still meets operations.
const idleBeyond = 300 * time.Millisecond

// idleLead returns how long before a state or a restart the writes stop.
func (d *draft) idleLead() time.Duration { return between(d.variety, 200, 900) }

// stopWrites stops the writes from shortly before the state until the last strike has begun.
func (a *attempt) stopWrites(w window) {
	// Only a write, or the work of a command, brings a node to the call at which it must end.
	needsWrites := slices.ContainsFunc(a.events, func(e schedule.Event) bool { return waitsForCall(e.Fault) })
	if needsWrites && a.rule.state != InCommand {
		return
	}

	lead := a.idleLead()
	from := max(a.at, w.from-lead)
	position := a.setupLength
	if !a.rule.setupNeedsWrites {
		from = a.events[0].When.Time
		position = 0
		for i := range a.events {
			a.events[i].When.Time += lead
		}
	}

	idle := schedule.Event{When: schedule.At(from), For: a.last().When.Time + idleBeyond - from}
	idle.Fault = idleFault(!oneIn(a.variety, 3))
	a.events = slices.Insert(a.events, position, idle)
	a.setupLength++
}

// addIdleEnd stops the clients, or their writes, around the last heal. A node that is behind must then catch up without new writes.
func (d *draft) addIdleEnd() {
	at := max(0, d.lastHeal()-between(d.r, 0, 1000))
	idle := idleFault(!oneIn(d.r, 2))
	d.add(schedule.Event{When: schedule.At(at), Fault: idle, For: between(d.r, 2000, 4000)})
}

func idleFault(writesOnly bool) fault.Fault {
	return fault.Fault{Kind: fault.Idle, Target: fault.All, Params: map[string]string{"writes-only": strconv.FormatBool(writesOnly)}}
}
