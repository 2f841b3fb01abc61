package progress

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/judge/duty"
	"raftlab/chaos/internal/observe/pending"
	"raftlab/chaos/internal/record"
	"raftlab/chaos/internal/record/intervals"
	"raftlab/chaos/internal/record/liveness"
	"raftlab/internal/harness/control"
	"raftlab/internal/harness/monitoring"
	"raftlab/internal/sets"
	"raftlab/linearizability"
)

// This file finds the waits for single members: they are behind, or give no status.

// followerWaits returns the waits for members that were connected to a leader with a majority. They count while the clients are idle too.
func followerWaits(rec *record.Record, model *duty.Model) (waits []Wait) {
	if !rec.KnowsLeader() {
		return nil
	}

	for _, lag := range lags(rec, model) {
		w := Wait{Interval: lag.Interval, Lack: liveness.StuckFollower, Bound: rec.NodeBound(), lag: lag}
		if c := rec.Converged; c != nil && c.Error != "" && !rec.Members.MayBeOutside(lag.Node, lag.To) {
			w.isFinal = w.From < intervals.Middle(c.Interval) && w.To > c.To-pending.UnseenMax
		}
		waits = append(waits, w)
	}
	return waits
}

// lags replays the status samples in order, and returns the periods in which a connected member was behind its leader, or returned no
// status.
func lags(rec *record.Record, model *duty.Model) (lags []pending.Wait) {
	var samples []monitoring.Sample
	for _, node := range slices.Sorted(maps.Keys(rec.Samples)) {
		samples = append(samples, rec.Samples[node]...)
	}
	slices.SortStableFunc(samples, func(a, b monitoring.Sample) int { return cmp.Compare(a.At, b.At) })

	var tracker pending.Tracker
	stateless := stateless(rec)
	apartAt := map[string]time.Duration{}
	for _, s := range samples {
		tracker.Sample(s)
		during := model.StateAt(s.At)
		isNewcomer := hasJoined(during, s.Node, s.At)

		// The silence of a new node counts before its first answer too, if it ever gives one.
		_, reports := tracker.Last(s.Node)
		if !reports && !(isNewcomer && slices.ContainsFunc(rec.Samples[s.Node], hasStatus)) {
			apartAt[s.Node] = s.At
			continue
		}

		isMember := isNewcomer || slices.Contains(during.Members(), s.Node)
		demand := pending.Demand{Since: apartAt[s.Node], Nodes: []string{s.Node}, Witnesses: stateless}
		if during.OfPlan { // only a chain knows that a new node has become a member
			demand.Witnesses = sets.Intersect(stateless, model.States[0].Members())
		}

		for _, w := range tracker.Pending(demand) {
			if w.Leader == "" || !isMember || !replicates(during, w.Leader, w.Node) {
				apartAt[s.Node] = s.At
			} else if w.To-w.From >= duty.NoticedWithin {
				isEarlier := func(o pending.Wait) bool { return o.Node == w.Node && o.Lack == w.Lack && o.From == w.From }
				lags = append(slices.DeleteFunc(lags, isEarlier), w)
			}
		}
	}

	slices.SortStableFunc(lags, func(a, b pending.Wait) int { return cmp.Compare(a.From, b.From) })
	return lags
}

func hasStatus(s monitoring.Sample) bool { return s.Status != nil }

// hasJoined reports whether a fault in force has added a node by some time, and has not begun to remove it again.
func hasJoined(s record.State, node string, at time.Duration) bool {
	return slices.ContainsFunc(s.Effects, func(e record.Effect) bool {
		if e.Fault == nil {
			return false
		}
		joined, isNew := e.Fault.Joined[node]
		isLeaving := e.Fault.Fault.Kind == fault.Add && at >= e.Fault.To
		return isNew && joined <= at && !isLeaving
	})
}

// stateless returns the nodes that never reported an index, such as witnesses. Some stores have a commit index only at their leader.
// A new node without an applied index is no witness, but behind.
func stateless(rec *record.Record) (nodes []string) {
	hasIndex := func(s monitoring.Sample) bool {
		if s.Status == nil {
			return false
		}
		return s.Status.Applied > 0 || rec.Observed.Applied == 0 && s.Status.Commit > 0 && s.Status.Role != "leader"
	}

	for node, samples := range rec.Samples {
		isNew := slices.ContainsFunc(rec.Injections(), func(f fault.Record) bool { return f.Joined[node] > 0 })
		mustApply := isNew && rec.Observed.Applied > 0
		if !mustApply && !slices.ContainsFunc(samples, hasIndex) {
			nodes = append(nodes, node)
		}
	}
	return nodes
}

// replicates reports whether nothing kept a leader from bringing a node up to date. Over a bad link, a snapshot can take any time.
func replicates(s record.State, leader, node string) bool {
	hinders := func(e record.Effect) bool {
		f := e.Fault
		isThrottled := f != nil && throttles(f.Fault.Kind) && (slices.Contains(f.Nodes, leader) || slices.Contains(f.Nodes, node))
		return isThrottled || !liveness.Connects(e.AtWorst(), leader, node)
	}
	return !s.IsDirected && !s.Lost.Loses(leader, s.Voters) && !slices.ContainsFunc(s.Effects, hinders)
}

func throttles(kind fault.Kind) bool {
	return kind.Type().Impact.Limits || kind == fault.Bandwidth || kind == fault.Loss
}

// hung reports whether clients still tried a node in the second half of a time, and got no answer. A node that refuses connections may be
// starting, and one that answers has only a broken status.
func hung(rec *record.Record, node string, during control.Interval) bool {
	tried := false
	for _, op := range rec.History.Operations {
		isInside := intervals.Middle(during) <= op.Call && op.Call < op.Return && op.Return <= during.To-duty.NoticedWithin
		if op.Node != node || !isInside || op.Starting || duty.Listened(op) {
			continue
		}
		if op.Outcome == linearizability.OK {
			return false
		}
		tried = tried || rec.Hangs(&op)
	}
	return tried
}
