package decision

import (
	"slices"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/observe/pending"
	"raftlab/chaos/internal/observe/roster"
	"raftlab/chaos/internal/run/active"
	"raftlab/chaos/internal/run/live"
	"raftlab/internal/harness/control"
	"raftlab/internal/sets"
)

// This file has the signs of trouble at which the watcher calls the judge. They are cheap, and seldom true for a correct store.

// aftermath replaces live.TroubleAfter for a wait that a fault may explain. It is also the time that a store gets after a broken invariant,
// so that its clients can see the consequences.
const aftermath = 8 * time.Second

// isTroubled reports whether the monitor has seen an invariant break, or a wait or a recovery takes long.
func (w *Watcher) isTroubled() bool {
	now := w.Observer.Now()
	found := w.Observer.Observed().Findings
	if len(found) > 0 && now-found[0].At > aftermath {
		return true
	}

	limit := live.TroubleAfter
	if w.isUnderFault() {
		limit = aftermath
	}
	// The lag of a partitioned node counts from the heal. To end the run at that moment would hide what the node does when it returns.
	isLong := func(wait pending.Wait) bool { return wait.To-max(wait.From, w.Faults.ReconnectedAt(wait.Node)) > limit }
	recoversSlowly := func(f fault.Record) bool { return f.HealedAt > 0 && now-f.HealedAt > limit }
	return slices.ContainsFunc(w.waits(), isLong) || w.Faults.Any(recoversSlowly)
}

// isFlooded reports whether a wait has used up its bound in messages. Each further second then costs more than the judge.
func (w *Watcher) isFlooded() bool {
	return slices.ContainsFunc(w.waits(), func(wait pending.Wait) bool { return w.Observer.Floods(wait, w.Pace.BoundOf(wait)) })
}

// isStalled reports whether the clients of the healed cluster have waited beyond a bound that is final, and still wait. The first measured
// failover can raise that bound. In real time, the end of the run may still show that the machine was to blame.
func (w *Watcher) isStalled() bool {
	_, isVirtual := w.Observer.Cluster.(control.Exact)
	isBoundFinal := w.Pace.Election() > 0 || w.hasNoFaults.Load()
	if !isVirtual || !isBoundFinal || w.isUnderFault() {
		return false
	}

	isOverdue := func(wait pending.Wait) bool { return wait.Node == "" && wait.To-wait.From > w.Pace.Patience().Client }
	return slices.ContainsFunc(w.waits(), isOverdue)
}

// gaveUpOnCluster reports whether a series of random faults has ended early, because the healed cluster didn't recover from one round.
func gaveUpOnCluster(f fault.Record) bool {
	return f.Chain != nil && f.Chain.Broken && f.Fault.Plan().HasStorm()
}

// waits returns the current waits of the clients and the members. If the faults surely leave a majority, the nodes outside it don't count.
func (w *Watcher) waits() []pending.Wait {
	nodes := w.Observer.Members()
	lost := w.Faults.AtWorst()
	voters := w.Observer.NodesWith(roster.Voter)
	if lost.Quorum(voters) {
		nodes = sets.Filter(nodes, func(node string) bool { return !lost.Loses(node, sets.With(voters, node)) })
	}
	return w.Observer.Pending(pending.Demand{Services: []pending.Lack{pending.Write, pending.Read, pending.Answer}, Nodes: nodes})
}

// isUnderFault reports whether a fault that disturbs the cluster is not healed yet.
func (w *Watcher) isUnderFault() bool {
	return w.Faults.Any(func(f fault.Record) bool { return f.HealedAt == 0 && active.Disturbs(f) })
}
