package swarm

import (
	"reflect"
	"slices"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/schedule"
	"raftlab/internal/sets"
)

// Some clusters recover from a fault only with the help of all their nodes. So in some runs a minority stays away from before the first
// attempt until long after the last one, and a bare majority must recover alone.

// absenceBegins leaves the background the time to begin at all nodes.
const absenceBegins = 300 * time.Millisecond

// chooseAbsence returns the fault that keeps a minority away, in one of three runs that can have it. It is zero in the others.
func (d *draft) chooseAbsence() fault.Fault {
	if !oneIn(d.variety, 3) || !d.canSpareNodes() {
		return fault.Fault{}
	}

	nodes := sets.Without(d.nodes, d.fixedNode)
	d.variety.Shuffle(len(nodes), reflect.Swapper(nodes))
	minority := nodes[:(len(d.nodes)-1)/2]
	slices.Sort(minority)

	var possible []fault.Fault
	for _, kind := range []fault.Kind{fault.Crash, fault.Partition, fault.Pause} {
		f := fault.Fault{Kind: kind, Target: fault.Named(minority)}
		if d.possible(f) && d.mayRestartBeside(f) {
			possible = append(possible, f)
		}
	}
	if len(possible) == 0 {
		return fault.Fault{}
	}
	return pick(d.variety, possible)
}

// canSpareNodes reports whether a correct system gets through the attempts of the run with a bare majority. It may need all its nodes to
// repair damage or to change its members, and a rolling restart waits for each node.
func (d *draft) canSpareNodes() bool {
	needsAll := func(f fault.Fault) bool {
		endsWithHeal := hard(f.Kind) || slows(f.Kind) || f.Kind == fault.Command
		return !endsWithHeal || d.speltOut(f.Kind) || !d.mayRestartBeside(f)
	}
	return d.rule.sparesNodes && d.canName() && d.mayWaitLong() && !slices.ContainsFunc(d.chosen(), needsAll)
}

// mayRestartBeside is false for a restart in a system that can keep its data only in the nodes that go on running.
func (d *draft) mayRestartBeside(f fault.Fault) bool {
	return !restarts(f) || !slices.Contains(d.NotPromised, majorityRestarts)
}

func (d *draft) hasAbsence() bool { return d.absence.Kind != "" }

// present returns the nodes that attempts can hit.
func (d *draft) present() []string { return sets.Except(d.nodes, d.absence.Target.Names()) }

// sparingAbsent returns the fault with a target that needs no absent node. Otherwise, the lab would wait until the absence has ended.
func (d *draft) sparingAbsent(f fault.Fault) fault.Fault {
	switch {
	case !d.hasAbsence():
	case f.Target == fault.All:
		f.Target = fault.Named(d.present())
	case f.Target == fault.Minority:
		f.Target = fault.One
	}
	return f
}

// addAbsence puts the absence around the attempts, and reports whether it has done so.
func (d *draft) addAbsence() bool {
	if !d.hasAbsence() {
		return false
	}

	back := d.lastHeal() + d.longWait()
	away := schedule.Event{When: schedule.At(absenceBegins), For: back - absenceBegins, Fault: d.absence}

	longer := d.plan
	longer.Events = append([]schedule.Event{away}, d.plan.Events...)
	longer.End = back + quiet
	return d.adopt(longer)
}
