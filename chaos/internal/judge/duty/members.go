package duty

import (
	"cmp"
	"slices"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/fault/chain"
	"raftlab/chaos/internal/observe/roster"
	"raftlab/chaos/internal/record"
	"raftlab/chaos/internal/record/intervals"
	"raftlab/internal/harness/control"
	"raftlab/internal/harness/monitoring"
	"raftlab/internal/sets"
	"raftlab/linearizability"
)

// This file finds the periods in which the store lacked voters, by its own account or after a change of the members.

// votersUnknown returns the times in which a store with an autopilot may have had a configuration that the lab never saw. A leader can
// drop a node, lose its majority, and have the node back before it can answer the command member again. So these times begin with the
// last write that the connected nodes acknowledged, which proved their majority, and end when the absent voters return.
func (m *Model) votersUnknown() (times []control.Interval) {
	if !m.rec.Autopilot {
		return nil
	}

	for _, s := range m.States {
		if !s.Quorum() || len(s.Connected()) == len(s.Voters) {
			continue
		}

		unproven := s.Interval
		for _, op := range m.Writes {
			if op.Outcome == linearizability.OK && op.Return <= s.To {
				unproven.From = max(unproven.From, op.Return)
			}
		}
		if unproven.To-unproven.From > NoticedWithin {
			times = append(times, unproven)
		}
	}
	return times
}

// saidToLackVoters returns the times in which the store's own statements left no majority.
func (m *Model) saidToLackVoters() (times []control.Interval) {
	unready := Unready(m.rec)
	var edges []time.Duration
	for _, c := range m.rec.Members {
		edges = append(edges, c.From, c.At)
	}
	for _, u := range unready {
		edges = append(edges, u.From, u.To)
	}
	if len(edges) == 0 {
		return nil
	}
	slices.Sort(edges)

	for _, s := range m.States {
		if !s.Quorum() {
			continue
		}
		for _, part := range divided(s.Interval, edges) {
			resting := unready.During(part)
			if lacksVoters(s, m.rec.Members.Known(part.From), resting) || lacksVoters(s, m.rec.Members.Possible(part.From), resting) {
				times = append(times, part)
			}
		}
	}
	return times
}

// lacksVoters reports whether a state has no majority after some changes, and without the nodes that are not ready. These count only if a
// fault has taken a voter away, and another one is ready. Otherwise, "not ready" may be no more than the store's word for its stall.
func lacksVoters(s record.State, changes roster.Record, unready []string) bool {
	s.Voters = changes.Apply(s.Voters)

	connected := s.Connected()
	if len(connected) < len(s.Voters) && len(sets.Except(connected, unready)) > 0 {
		s.Lost = s.Lost.And(fault.Effect{Down: unready})
	}
	return !s.Quorum()
}

// divided cuts an interval at some times, which must be in order.
func divided(rest control.Interval, edges []time.Duration) (parts []control.Interval) {
	for _, edge := range edges {
		if rest.From < edge && edge < rest.To {
			parts = append(parts, control.Interval{From: rest.From, To: edge})
			rest.From = edge
		}
	}
	return append(parts, rest)
}

// unreadyTime lasts from the first to the last status in a row with which a node has said that it is not ready.
type unreadyTime struct {
	control.Interval
	node string
}

// UnreadyTimes are the times in which nodes have said that they are not ready.
type UnreadyTimes []unreadyTime

// Unready returns the times in which each node reported that it wasn't ready.
func Unready(rec *record.Record) (times UnreadyTimes) {
	for node, samples := range rec.Samples {
		wasUnready := false
		for _, s := range samples {
			isUnready := s.Status != nil && s.Status.Unready
			if isUnready && !wasUnready {
				times = append(times, unreadyTime{From: s.At, node: node})
			}
			if isUnready {
				times[len(times)-1].To = s.At
			}
			wasUnready = isUnready
		}
	}
	return times
}

// During returns the nodes that were not ready at some moment of a time.
func (times UnreadyTimes) During(i control.Interval) (nodes []string) {
	for _, u := range times {
		if intervals.Overlap(u.Interval, i) {
			nodes = append(nodes, u.node)
		}
	}
	slices.Sort(nodes)
	return slices.Compact(nodes)
}

// TimeOfDeadlock returns the interval of a deadlock, which a correct store can enter if random faults hit a membership change between two
// voters and one.
func TimeOfDeadlock(d chain.Deadlock) control.Interval {
	return control.Interval{From: d.From, To: cmp.Or(d.To, intervals.Always.To/2)}
}

// deadlocked returns the times of deadlocks, except those under a leader. In the deadlock of a correct store, no node can get the votes that it needs.
func (m *Model) deadlocked() (times []control.Interval) {
	for _, d := range m.Timeline.Deadlocks {
		if !m.keptLeader(TimeOfDeadlock(d)) {
			times = append(times, TimeOfDeadlock(d))
		}
	}
	return times
}

// keptLeader reports whether one node was the leader of the highest term, and could reach a majority, throughout the second half of an
// interval.
func (m *Model) keptLeader(during control.Interval) bool {
	var end time.Duration
	for _, samples := range m.rec.Samples {
		for _, s := range samples {
			end = max(end, s.At)
		}
	}
	during.To = min(during.To, end)
	during.From = intervals.Middle(during)

	var highest uint64
	for node := range m.rec.Samples {
		for _, s := range m.rec.AnswersIn(node, during) {
			highest = max(highest, s.Status.Term)
		}
	}

	for node, samples := range m.rec.Samples {
		late := sets.Filter(samples, func(s monitoring.Sample) bool { return during.From <= s.At && s.At <= during.To })
		isNotLeader := func(s monitoring.Sample) bool {
			return s.Status == nil || s.Status.Role != "leader" || s.Status.Term != highest
		}
		isolatesNode := func(s record.State) bool {
			return intervals.Overlap(s.Interval, during) && !s.IsDirected && s.Lost.Loses(node, s.Voters)
		}
		if len(late) > 1 && !slices.ContainsFunc(late, isNotLeader) && !slices.ContainsFunc(m.States, isolatesNode) {
			return true
		}
	}
	return false
}
