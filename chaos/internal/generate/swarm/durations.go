package swarm

import (
	"maps"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/schedule"
)

// newEvent gives a template a time, and a duration that suits it. A fault is only long if it needs an election or a timeout.
func (d *draft) newEvent(f fault.Fault, at time.Duration) schedule.Event {
	e := schedule.Event{When: schedule.At(at), Fault: d.sparingAbsent(f), For: between(d.r, 1000, 2000)}
	quarter := d.r.IntN(4) // which of four equally frequent variants the event is

	impact := f.Kind.Type().Impact
	stopsCluster := f.Target == fault.All || f.Target == fault.Majority
	quickRestart := kills(f.Kind) && !changesMembers(f.Kind) && (stopsCluster || quarter > 0)
	shortCut := hard(f.Kind) && !kills(f.Kind) && quarter == 0
	switch {
	case growing(f):
		e.For = f.Duration("grow") + f.Duration("delay") + between(d.r, 0, 1500) // until late answers have caused late requests
	case quickRestart:
		e.For = between(d.r, 100, 400)
	case f.Kind == fault.Command, f.Kind == fault.Transfer:
		e.For = between(d.r, 300, 900)
	case shortCut, f.Kind == fault.Pause && stopsCluster:
		e.For = between(d.r, 200, 900)
	case f.Kind.DiskHarm() == fault.HeldSyncs: // the node gives no sign of its failure, so timeouts follow each other
		e.For = between(d.r, 2000, 3500) << (quarter / 2)
	case impact.Nodes == fault.Restarting:
		e.For = d.rollingTime()
	case hard(f.Kind), f.Kind == fault.Hold, impact.Timers:
		e.For = between(d.r, 2000, 3000) // long enough for an election
	}

	oneCommand := f.Kind == fault.Command && len(d.Commands) > 1 && quarter < 2 // otherwise all of them in turn
	awaitsRename := d.besideStorms && d.rule.state == InCommand                 // which most commands lack
	if oneCommand && !awaitsRename && !d.speltOut(f.Kind) {
		e.Fault.Params = maps.Clone(f.Params)
		e.Fault.Params["name"] = pick(d.r, d.Commands)
	}
	return e
}

// rollingTime is the planned time for restarting one node after the other.
func (c cluster) rollingTime() time.Duration {
	return time.Duration(len(c.nodes)) * 1500 * time.Millisecond
}

func ends(e schedule.Event) time.Duration { return e.When.Time + e.For }
