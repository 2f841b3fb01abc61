package verdict

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/fault/chain"
	"raftlab/chaos/internal/fault/operator"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/observe/exits"
	"raftlab/chaos/internal/observe/roster"
	"raftlab/chaos/internal/record"
	"raftlab/chaos/internal/record/declare"
	"raftlab/chaos/internal/record/liveness"
	"raftlab/harness"
	"raftlab/internal/harness/control"
	"raftlab/internal/harness/monitoring"
	"raftlab/internal/sets"
	"raftlab/linearizability"
)

// This file applies what the store has said about its members: who votes, and who is ready. It warns of each stall that this excuses.

// shortOfVoters returns the times in which the faults left a majority of the nodes, but perhaps none of the voters that were ready.
func (j *judge) shortOfVoters() []control.Interval {
	return merged(slices.Concat(j.saidToLackVoters(), j.votersUnknown()))
}

// votersUnknown returns the times in which a store with an autopilot may have had a configuration that the lab never saw. A leader can
// drop a node, lose its majority, and have the node back before it can answer the command member again. So these times begin with the
// last write that the connected nodes acknowledged, which proved their majority, and end when the absent voters return.
func (j *judge) votersUnknown() (times []control.Interval) {
	if !j.Autopilot {
		return nil
	}

	writes := loadOf(j.History.Operations).only(liveness.IsWrite)
	for _, s := range j.statesWithExits() {
		if !s.Quorum() || len(s.Connected()) == len(s.Voters) {
			continue
		}

		unproven := s.Interval
		for _, op := range writes {
			if op.Outcome == linearizability.OK && op.Return <= s.To {
				unproven.From = max(unproven.From, op.Return)
			}
		}
		if unproven.To-unproven.From > noticedWithin {
			times = append(times, unproven)
		}
	}
	return times
}

// saidToLackVoters returns the times in which the store's own statements left no majority.
func (j *judge) saidToLackVoters() (times []control.Interval) {
	unready := j.unready()
	var edges []time.Duration
	for _, c := range j.Members {
		edges = append(edges, c.From, c.At)
	}
	for _, u := range unready {
		edges = append(edges, u.From, u.To)
	}
	if len(edges) == 0 {
		return nil
	}
	slices.Sort(edges)

	for _, s := range j.statesWithExits() {
		if !s.Quorum() {
			continue
		}
		for _, part := range divided(s.Interval, edges) {
			resting := unready.during(part)
			if lacksVoters(s, j.Members.Known(part.From), resting) || lacksVoters(s, j.Members.Possible(part.From), resting) {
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

type unreadyTimes []unreadyTime

func (j *judge) unready() (times unreadyTimes) {
	for node, samples := range j.Samples {
		wasUnready := false
		for _, s := range samples {
			isUnready := s.Status != nil && s.Status.Unready
			if isUnready && !wasUnready {
				times = append(times, unreadyTime{Interval: control.Interval{From: s.At}, node: node})
			}
			if isUnready {
				times[len(times)-1].To = s.At
			}
			wasUnready = isUnready
		}
	}
	return times
}

// during returns the nodes that were not ready at some moment of a time.
func (times unreadyTimes) during(i control.Interval) (nodes []string) {
	for _, u := range times {
		if overlap(u.Interval, i) {
			nodes = append(nodes, u.node)
		}
	}
	slices.Sort(nodes)
	return slices.Compact(nodes)
}

// outsideOfCluster returns the times in which the store has said that a node need not get the log, or could not say.
func (j *judge) outsideOfCluster(seen sighting) []control.Interval {
	times := slices.Clone(j.measured.unknownVoters)
	var previous time.Duration
	for _, s := range j.Samples[seen.node] {
		if s.At > seen.From && previous < seen.To && j.Members.MayBeOutside(seen.node, s.At) {
			times = append(times, control.Interval{From: previous, To: s.At})
		}
		previous = s.At
	}
	return merged(times)
}

// warningsOfMembers shows what the lab has not demanded because of the store's own words.
func (p *progress) warningsOfMembers() (warnings []string) {
	if len(p.Unjoined) > 0 {
		warnings = append(warnings, fmt.Sprintf("the faults began although %s had not joined the leader; "+
			"if a node needs more time, set --converge-within", humanize.List(p.Unjoined)))
	}

	for _, node := range p.Unchecked {
		warnings = append(warnings, node+" was not a voter at the end, so its data was not checked; "+
			"if it still receives the log, have its status report the learner role")
	}
	return warnings
}

// leftOutByStore returns a text if the faults have begun without a node, and the store declares no autopilot. Such a node may hang in its
// first start, which a restart by the lab repairs. An exit ends the wait for the nodes early, and is judged by itself.
func (j *judge) leftOutByStore() []string {
	endedWait := func(e exits.Judged) bool { return 0 < e.At && e.At <= j.ScheduleFrom }
	if j.Autopilot || len(j.Faults) == 0 || len(j.Unjoined) == 0 || slices.ContainsFunc(j.ends, endedWait) {
		return nil
	}

	if silent := sets.Filter(j.Unjoined, j.fellSilentBeforeFaults); len(silent) > 0 {
		return []string{humanize.List(silent) + " returned no status before the first fault and may be hung; see its log"}
	}

	why := humanize.List(j.Unjoined) + " had not joined the leader within --converge-within, before any fault"
	if j.Overload.IsZero() {
		j.lack(declare.Missing{Why: why, Field: "autopilot", Value: `"true"`})
	}
	return []string{why + toAccept("the store changes its membership automatically", autopilotLine)}
}

// fellSilentBeforeFaults reports whether the last request for a node's status before the schedule has failed, although another follower
// has answered. Some adapters get a status only from the leader.
func (j *judge) fellSilentBeforeFaults(node string) bool {
	before := control.Interval{To: j.ScheduleFrom}
	asked := sets.Filter(j.Samples[node], func(s monitoring.Sample) bool { return s.At <= before.To })
	hasFollowed := func(other string) bool {
		return slices.ContainsFunc(j.answersIn(other, before), func(s monitoring.Sample) bool { return s.Status.Role != "leader" })
	}
	return len(asked) > 0 && !hasStatus(asked[len(asked)-1]) && slices.ContainsFunc(j.Nodes, hasFollowed)
}

// slowStart returns a text if the first start would have failed the run as a restart. No fault of the lab has taken that time.
func (j *judge) slowStart() []string {
	if j.FirstStart <= (record.Bounds{}).Or(0, harness.Pace{Recovery: j.Recovery}).Converge {
		return nil
	}

	why := "the nodes took " + humanize.Duration(j.FirstStart).String() + " to start for the first time"
	return []string{j.ask(declare.Missing{Why: why, Field: "recovery", Value: j.FirstStart.Round(time.Second).String()})}
}

// unseenNewcomer returns a text if the lab has added a node, and no follower reports an index. A new node that never catches up then looks
// like one that works, because it can pass requests on to the leader.
func (j *judge) unseenNewcomer() []string {
	addsNode := func(f fault.Record) bool { return len(f.Joined) > 0 || f.Place.Word == chain.Start }
	if !slices.ContainsFunc(j.injections(), addsNode) {
		return nil
	}

	showsIndex := func(s monitoring.Sample) bool {
		return s.Status != nil && s.Status.Role != "leader" && max(s.Status.Applied, s.Status.Commit) > 0
	}
	for _, samples := range j.Samples {
		if slices.ContainsFunc(samples, showsIndex) {
			return nil
		}
	}
	return []string{"followers report no index, so the lab cannot tell whether new nodes catch up; " +
		"add `applied` to the status, or remove the spare nodes"}
}

// droppedByStore returns a text if the store has taken a vote that no fault and no command has taken, and declares no autopilot. The lab
// demands less of such a node, and of a majority without it.
func (j *judge) droppedByStore() []string {
	if j.Autopilot || len(j.Faults) == 0 {
		return nil
	}

	first := j.Faults[0]
	for _, c := range j.Members {
		lostVote := c.Standing != roster.Voter && c.At > first.From && slices.Contains(first.Voters(), c.Node)
		isUnchecked := c == j.Members.Last(c.Node) && slices.Contains(j.Unchecked, c.Node)
		if (lostVote || isUnchecked) && !j.labTouchedVote(c) {
			why := c.String() + ", although the lab had not removed it"
			j.lack(declare.Missing{Why: why, Field: "autopilot", Value: `"true"`})
			return []string{why + toAccept("the store changes its membership automatically", autopilotLine)}
		}
	}
	return nil
}

// labTouchedVote reports whether a command or a fault may have caused a change. A node that has lost its files may join as a learner.
func (j *judge) labTouchedVote(c roster.Change) bool {
	byCommand := slices.ContainsFunc(j.Commands.Commands, func(sent operator.Command) bool {
		return sent.Other == c.Node && sent.Name != harness.TransferTask && sent.From <= c.At
	})
	byFault := slices.ContainsFunc(j.injections(), func(f fault.Record) bool {
		changesMembers := f.Fault.Kind.Type().Impact.Members != fault.Unchanged || f.Fault.Kind == fault.Command
		return f.From <= c.At && (changesMembers || losesFiles(f) && slices.Contains(f.Nodes, c.Node))
	})
	return byCommand || byFault
}

// warnOfMembers warns of a stall that would count if the store had said nothing about its members.
func (j *judge) warnOfMembers(seen sighting) warning {
	if seen.wait == nil || j.isUnproven(seen) {
		return warning{}
	}

	s := j.measured.stallOf(*seen.wait)
	text := fmt.Sprintf("%s for %v; tolerated because %s",
		s.Symptom.Words(), humanize.Duration(s.To-s.From), strings.Join(j.measured.statementsOn(s), ", and "))
	return warning{text: text, kind: string(s.Symptom)}
}

// statementsOn returns what the store has said against the nodes of a stall.
func (p *progress) statementsOn(s liveness.Stall) (statements []string) {
	nodes := s.Connected
	if s.Symptom == liveness.StuckFollower {
		nodes = []string{s.Follower}
	}

	before := p.Members.Known(s.From)
	for _, c := range p.Members.Possible(s.To) {
		isCurrent := c.At > s.From || c == before.Last(c.Node)
		weakens := c.Standing != roster.Voter && slices.Contains(nodes, c.Node)
		outnumbers := c.Standing == roster.Voter && !slices.Contains(s.Connected, c.Node) && s.Symptom != liveness.StuckFollower
		if isCurrent && (weakens || outnumbers) {
			statements = append(statements, c.String())
		}
	}

	for _, node := range sets.Intersect(nodes, p.unready().during(s.Interval)) {
		statements = append(statements, node+" reported that it was not ready")
	}

	if len(statements) == 0 && p.Autopilot {
		statements = append(statements, "autopilot is declared, and no leader could confirm that "+humanize.List(s.Connected)+" were a majority of the voters")
	}
	return statements
}
