package inject

import (
	"cmp"
	"slices"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/record"
	"raftlab/chaos/internal/run/active"
	"raftlab/harness"
	"raftlab/internal/sets"
)

// This file has the properties of faults that decide how the injector treats them. It changes nothing.

const (
	// hurryForFsync ends the clients' full rate for a fault that waits for an fsync. A store that has called none by then does not sync for
	// its clients.
	hurryForFsync = time.Second
	// longAbsence is the longest planned time for which a node is away without the clients' full rate.
	longAbsence = 3 * time.Second
)

func awaitsFsync(f fault.Fault) bool { return f.Params["before"]+f.Params["after"] == "fsync" }

// keepsStriking reports whether a fault acts again and again while it is in force, at times that the lab does not plan.
func keepsStriking(t *Scheduled) bool {
	return t.Fault.Kind == fault.Command || t.Impact().Nodes == fault.Restarting
}

// letsWritesPileUp reports whether a fault keeps a node away for longer than an election needs, while the others go on. The node must
// then miss many writes, to be far behind when it returns.
func letsWritesPileUp(t *Scheduled) bool {
	return t.Impact().Nodes != fault.Working && t.Quorum && t.Event.For > longAbsence
}

// isProcedure reports whether the injection of a fault is work of the system, such as a change of the members. Such a fault takes effect
// when it begins, because a fault inside of it aims at this work, and because the work may need the heal of a fault around it.
func isProcedure(f fault.Fault) bool {
	return f.Kind == fault.Transfer || f.Kind.Type().Impact.Members != fault.Unchanged
}

// effectOf returns when a fault took effect.
func effectOf(f fault.Record) time.Duration {
	if isProcedure(f.Fault) {
		return f.From
	}
	return f.InForce
}

// hasRestarted reports whether a fault that has been healed has started a process.
func hasRestarted(t *Scheduled) bool {
	return t.Fault.MayRestart() && slices.ContainsFunc(t.Nodes, func(node string) bool {
		return t.Seen.During[node].State == harness.Exited || t.Impact().Nodes == fault.Restarting
	})
}

// dropsPackets reports whether a fault, or a part of it, makes connections wait for a retransmission.
func dropsPackets(f fault.Record) bool {
	return slices.ContainsFunc(record.TimelineOf(f).Injections, func(part fault.Record) bool {
		return part.Fault.Kind.Type().Impact.Cut != nil || part.Fault.Kind == fault.PowerCut
	})
}

// stoppedNodes returns the nodes that the faults may have stopped.
func stoppedNodes(faults []fault.Record) (nodes []string) {
	for _, f := range faults {
		if f.Fault.Kind.Type().Impact.StopsProcess() {
			nodes = sets.Union(nodes, f.Nodes)
		}
	}
	return nodes
}

// undisturbedMin is the time without other faults in which a fault must meet traffic. It leaves restarted nodes the time to elect a leader.
const undisturbedMin = 5 * time.Second

// hushed reports whether other faults may have stopped the traffic that f needed as evidence. They have not if f was in force for
// undisturbedMin before, between or after them.
func hushed(f fault.Record, others []fault.Record) bool {
	others = sets.Filter(others, active.Hushes)
	slices.SortFunc(others, func(a, b fault.Record) int { return cmp.Compare(a.From, b.From) })

	free := f.InForce
	for _, o := range others {
		if min(o.From, f.To)-free >= undisturbedMin {
			return false
		}
		if o.HealedAt == 0 { // still in force
			return true
		}
		free = max(free, o.HealedAt, o.ResentAt)
	}
	return len(others) > 0 && f.To-free < undisturbedMin
}
