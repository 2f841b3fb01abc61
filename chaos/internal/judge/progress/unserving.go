package progress

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"sort"

	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/judge/duty"
	"raftlab/chaos/internal/observe/roster"
	"raftlab/chaos/internal/record"
	"raftlab/chaos/internal/record/intervals"
	"raftlab/chaos/internal/record/liveness"
	"raftlab/internal/harness/control"
	"raftlab/internal/history/refusal"
	"raftlab/internal/sets"
	"raftlab/linearizability"
)

// This file finds streaks of failures of one type of operation at one node, and compares them with that node's past and with its peers.

// unservingNode warns of the first function that has stopped working at one node, in a time without a fault, also inside of a chain.
// Beyond the bound, the check of that function fails it.
func unservingNode(rec *record.Record, model *duty.Model) []string {
	for _, calm := range model.Owed(duty.SingleNodes) {
		for _, tries := range failureStreaks(rec, model, calm, atItsNode) {
			text := cmp.Or(hangingAtOneNode(rec, model, tries), failingAtOneNode(rec, model, tries))
			if text != "" {
				return []string{text}
			}
		}
	}
	return nil
}

// unforwardedWrite returns a text if a function never succeeds at a follower, although followers serve other writes. Many stores send all
// writes to the leader, but hardly any sends only one kind, so the client must say so. Without a status, it looks at each node by itself.
func unforwardedWrite(rec *record.Record, model *duty.Model) string {
	if rec.NoMonitor == "" {
		isAtFollower := func(op *operation) bool {
			return roleDuring(rec, op.Node, control.Interval{From: op.Call, To: duty.EndOf(op)}) == "follower"
		}
		return singleFailingWrite(rec, model, "followers serve", isAtFollower, 0.5)
	}

	for _, node := range rec.Nodes {
		// A node that was the leader for a part of the run serves any write in that part.
		if text := singleFailingWrite(rec, model, node+" serves", func(op *operation) bool { return op.Node == node }, 0.9); text != "" {
			return text
		}
	}
	return ""
}

// singleFailingWrite returns a text if one kind of write works elsewhere, but always fails among the selected operations. More than a share of
// another kind must succeed there, and too often for chance to explain the failures.
func singleFailingWrite(rec *record.Record, model *duty.Model, whoServes string, isSelected func(*operation) bool, share float64) string {
	tries := map[linearizability.Kind]duty.Load{}
	successes := map[linearizability.Kind]int{}
	for _, op := range model.Load.Only(changesData) {
		isCalm := len(model.StateAt(op.Call).Effects) == 0
		if op.Starting || !isCalm || !isSelected(op) {
			continue
		}

		tries[op.Kind] = append(tries[op.Kind], op)
		if op.Outcome == linearizability.OK {
			successes[op.Kind]++
		}
	}

	functions := slices.Sorted(maps.Keys(tries))
	for _, function := range functions {
		failed := tries[function]
		standsOut := func(other linearizability.Kind) bool {
			mostlyWorks := float64(successes[other]) > share*float64(len(tries[other]))
			return mostlyWorks && isUnlikely(len(failed), len(tries[other])-successes[other], len(tries[other]))
		}
		worked := func(op *operation) bool { return op.Kind == function && op.Outcome == linearizability.OK }

		failsAlone := successes[function] == 0 && slices.ContainsFunc(functions, standsOut) && slices.ContainsFunc(model.Load, worked)
		isDeclared := 2*len(failed.Only(func(op *operation) bool { return isLeftToLeader(rec, op) })) > len(failed)
		if failsAlone && !isDeclared {
			return fmt.Sprintf("%s other writes, but failed all %s; most frequent error: %s; if only the leader serves %s, "+
				"have the client report the error read-only, or with http or grpc, list the reply under not-executed",
				whoServes, describeTries(failed), usualError(failed), function)
		}
	}
	return ""
}

// isLeftToLeader reports whether a failure is a declared refusal. The outcome Failed of a client program is none, because its template may
// choose that for any error.
func isLeftToLeader(rec *record.Record, op *operation) bool {
	hasClientProgram := len(rec.Declared) > 0
	return op.Marks.Follower || refusal.ByFollower(op.Error) || op.Outcome == linearizability.Failed && !hasClientProgram
}

func changesData(op *operation) bool {
	return liveness.IsWrite(op) || op.Kind == linearizability.Delete || op.Kind == linearizability.CAS
}

func atItsNode(op *operation) string { return op.Node }

func atAnyNode(*operation) string { return "" }

// failureStreaks returns the streaks of consecutive failures within a fault-free interval, by type of operation and by placeOf. It keeps
// those that exceeded the clients' time limit, or lasted until the end of the interval.
func failureStreaks(rec *record.Record, model *duty.Model, calm control.Interval, placeOf func(*operation) string) (rows []duty.Load) {
	if calm.To < calm.From+liveness.AbnormalFor {
		return nil
	}

	open := map[string]duty.Load{} // by place and function: the operations since the last success
	for _, op := range model.Load {
		if op.Starting || op.Call < calm.From || duty.EndOf(op) > calm.To {
			continue
		}

		key := placeOf(op) + " " + string(op.Kind)
		row := open[key]
		if op.Outcome != linearizability.OK {
			open[key] = append(row, op)
			continue
		}

		if len(row) > 0 && row.End()-row[0].Call > rec.Bounds.Client {
			rows = append(rows, row)
		}
		delete(open, key)
	}

	for _, key := range slices.Sorted(maps.Keys(open)) {
		rows = append(rows, open[key])
	}
	return rows
}

// isService reports whether the rule of progress demands such an operation of the cluster.
func isService(op *operation) bool { return liveness.IsWrite(op) || liveness.IsRead(op) }

// hangingAtOneNode describes tries that ended without an answer, if they stand out.
func hangingAtOneNode(rec *record.Record, model *duty.Model, tries duty.Load) string {
	first := len(tries)
	for first > 0 && rec.Hangs(tries[first-1]) {
		first--
	}

	tries = tries[first:]
	if !standOut(rec, model, tries, func(op *operation) bool { return !rec.Hangs(op) }) {
		return ""
	}
	return fmt.Sprintf("with no fault active, %s did not answer %s, although it did earlier", tries[0].Node, describeTries(tries))
}

// failingAtOneNode describes tries that failed, if they stand out.
func failingAtOneNode(rec *record.Record, model *duty.Model, tries duty.Load) string {
	if !standOut(rec, model, tries, func(op *operation) bool { return op.Outcome == linearizability.OK }) {
		return ""
	}
	return fmt.Sprintf("with no fault active, %s failed %s, although they worked earlier; last error: %s",
		tries[0].Node, describeTries(tries), humanize.Printable(tries[len(tries)-1].Error))
}

func describeTries(tries duty.Load) string {
	return fmt.Sprintf("%d %s calls over %v", len(tries), tries[0].Kind, humanize.Duration(tries.End()-tries[0].Call))
}

// standOut reports whether a streak of failures at one node is abnormal: it's long, and the same type of operation worked there before.
//
// In many stores only the leader serves. So some node must have served in the present role of this one, or two peers must serve now. They
// must do so in both halves of the time, because otherwise the two may be one leader and its successor.
func standOut(rec *record.Record, model *duty.Model, tries duty.Load, isNormal func(*operation) bool) bool {
	if len(tries) < liveness.AbnormalTries || tries.End()-tries[0].Call < liveness.AbnormalFor {
		return false
	}

	first := tries[0]
	during := control.Interval{From: first.Call, To: tries.End()}
	normal := model.Load.Only(func(op *operation) bool { return op.Kind == first.Kind && !op.Starting && isNormal(op) })
	nodesIn := func(i control.Interval) []string {
		return sets.Filter(rec.Nodes, func(node string) bool {
			return slices.ContainsFunc(normal, func(op *operation) bool { return op.Node == node && i.From <= op.Call && op.Call < i.To })
		})
	}

	early := nodesIn(control.Interval{From: during.From, To: intervals.Middle(during)})
	late := nodesIn(control.Interval{From: intervals.Middle(during), To: during.To})
	peers := len(sets.Intersect(early, late))

	member := sinceRemoval(rec, first.Node, during)
	before := normal.Only(func(op *operation) bool {
		return op.Node == first.Node && member.From <= op.Call && op.Call < member.To
	})
	role := roleDuring(rec, first.Node, control.Interval{From: intervals.Middle(during), To: tries[len(tries)-1].Call})
	servedInRole := role != "" && len(before) > 0 && slices.ContainsFunc(normal, func(op *operation) bool {
		return roleDuring(rec, op.Node, control.Interval{From: op.Call, To: duty.EndOf(op)}) == role
	})

	// In a store with several Raft groups, a node may be the leader of none while its peers serve.
	isUndeclared := func(op *operation) bool { return !op.Marks.Follower }
	if role != "leader" && peers > 0 && !slices.ContainsFunc(tries, isUndeclared) {
		return false
	}

	leadersTookTurns := !rec.Hangs(first) && (!rec.KnowsLeader() || liveness.Campaigns(rec.Observed, during) > 1)
	differsFromPeers := len(before) > 0 && peers >= 2 && !leadersTookTurns
	clusterWorks := peers > 0 || !isService(first) && model.Writes.Succeeded(control.Interval{From: during.From, To: intervals.Middle(during)})
	return differsFromPeers || servedInRole && clusterWorks
}

// sinceRemoval returns the time before some tries since the lab or the store last took the vote of a node. A former member need not serve.
func sinceRemoval(rec *record.Record, node string, tries control.Interval) control.Interval {
	since := control.Interval{To: tries.From}
	for _, f := range rec.Injections() {
		if f.RemovesNodes() && slices.Contains(f.Nodes, node) && f.From < tries.To {
			since.From = max(f.To, f.HealedAt) + duty.NoticedWithin
		}
	}

	for _, c := range rec.Members.Possible(tries.To) {
		if c.Node == node && c.Standing != roster.Voter {
			since.From = max(since.From, c.At+duty.NoticedWithin)
		}
	}
	return since
}

// roleDuring returns the role that a node has reported, in one term, before and after a time. Otherwise the result is empty.
func roleDuring(rec *record.Record, node string, during control.Interval) string {
	samples := rec.Samples[node]
	first := sort.Search(len(samples), func(i int) bool { return samples[i].At > during.From }) - 1
	last := sort.Search(len(samples), func(i int) bool { return samples[i].At > during.To })
	if first < 0 {
		return ""
	}

	before := samples[first].Status
	after := samples[min(last, len(samples)-1)].Status
	if before == nil || after == nil || before.Role != after.Role || before.Term != after.Term {
		return ""
	}
	return before.Role
}
