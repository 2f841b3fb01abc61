package verdict

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/observe/pending"
	"raftlab/chaos/internal/record"
	"raftlab/chaos/internal/record/liveness"
	"raftlab/internal/harness/control"
	"raftlab/internal/harness/monitoring"
	"raftlab/internal/sets"
	"raftlab/linearizability"
)

// This file finds the waits for single members: they are behind, or give no status.

// A leader that doubles its pause after each failed connection may ignore a node for as long as this node was away. gRPC pauses for at
// most 120 s, with a jitter of a fifth (doc/connection-backoff.md).
const reconnectMax = 144 * time.Second

// followerWaits returns the waits for members that were connected to a leader with a majority. They count while the clients are idle too.
func (p *progress) followerWaits() (waits []wait) {
	if !p.leaderKnown() {
		return nil
	}

	for _, lag := range p.lags() {
		w := wait{Interval: lag.Interval, lack: liveness.StuckFollower, bound: p.nodeBound(), lag: lag}
		if c := p.Converged; c != nil && c.Error != "" && !p.Members.MayBeOutside(lag.Node, lag.To) {
			w.isFinal = w.From < middle(c.Interval) && w.To > c.To-pending.UnseenMax
		}
		waits = append(waits, w)
	}
	return waits
}

// lags asks after each sample what its node owes, and keeps the last state of each wait.
func (p *progress) lags() (lags []pending.Wait) {
	var samples []monitoring.Sample
	for _, node := range slices.Sorted(maps.Keys(p.Samples)) {
		samples = append(samples, p.Samples[node]...)
	}
	slices.SortStableFunc(samples, func(a, b monitoring.Sample) int { return cmp.Compare(a.At, b.At) })

	var tracker pending.Tracker
	stateless := p.stateless()
	apartAt := map[string]time.Duration{}
	for _, s := range samples {
		tracker.Sample(s)
		during := p.stateAt(s.At)
		isNewcomer := hasJoined(during, s.Node, s.At)

		// The silence of a new node counts before its first answer too, if it ever gives one.
		_, reports := tracker.Last(s.Node)
		if !reports && !(isNewcomer && slices.ContainsFunc(p.Samples[s.Node], hasStatus)) {
			apartAt[s.Node] = s.At
			continue
		}

		isMember := isNewcomer || slices.Contains(during.Members(), s.Node)
		demand := pending.Demand{Since: apartAt[s.Node], Nodes: []string{s.Node}, Witnesses: stateless}
		if during.OfPlan { // only a chain knows that a new node has become a member
			demand.Witnesses = sets.Intersect(stateless, p.states[0].Members())
		}

		for _, w := range tracker.Pending(demand) {
			if w.Leader == "" || !isMember || !replicates(during, w.Leader, w.Node) {
				apartAt[s.Node] = s.At
			} else if w.To-w.From >= noticedWithin {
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
func (p *progress) stateless() (nodes []string) {
	hasIndex := func(s monitoring.Sample) bool {
		if s.Status == nil {
			return false
		}
		return s.Status.Applied > 0 || p.Observed.Applied == 0 && s.Status.Commit > 0 && s.Status.Role != "leader"
	}

	for node, samples := range p.Samples {
		isNew := slices.ContainsFunc(p.injections(), func(f fault.Record) bool { return f.Joined[node] > 0 })
		mustApply := isNew && p.Observed.Applied > 0
		if !mustApply && !slices.ContainsFunc(samples, hasIndex) {
			nodes = append(nodes, node)
		}
	}
	return nodes
}

// absence returns the time for which faults had kept a node from its leader just before a lag, up to reconnectMax.
func (j *judge) absence(seen sighting) []control.Interval {
	lag := seen.wait.lag
	var apart []control.Interval
	for _, s := range j.measured.states {
		mayBeApart := s.IsDirected || !liveness.Connects(s.Lost, lag.Leader, lag.Node)
		if s.From <= lag.From && mayBeApart {
			apart = append(apart, s.Interval)
		}
	}
	longAgo := func(i control.Interval) bool { return i.To < lag.From-pending.UnseenMax }
	away := min(total(slices.DeleteFunc(merged(apart), longAgo)), reconnectMax)
	return []control.Interval{{From: lag.From - away, To: lag.From}}
}

// hung reports whether clients still tried a node in the second half of a time, and got no answer. A node that refuses connections may be
// starting, and one that answers has only a broken status.
func (j *judge) hung(node string, during control.Interval) bool {
	tried := false
	for _, op := range j.History.Operations {
		isInside := middle(during) <= op.Call && op.Call < op.Return && op.Return <= during.To-noticedWithin
		if op.Node != node || !isInside || op.Starting || listened(op) {
			continue
		}
		if op.Outcome == linearizability.OK {
			return false
		}
		tried = tried || liveness.Hangs(&op, cmp.Or(j.OperationTimeout, record.OperationMax))
	}
	return tried
}
