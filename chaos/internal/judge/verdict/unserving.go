package verdict

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"sort"

	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/observe/roster"
	"raftlab/chaos/internal/record"
	"raftlab/chaos/internal/record/liveness"
	"raftlab/internal/harness/control"
	"raftlab/internal/history/refusal"
	"raftlab/internal/sets"
	"raftlab/linearizability"
)

// unservingNode warns of the first function that has stopped working at one node, in a time without a fault, also inside of a chain.
// Beyond the bound, addFunctions fails it.
func (p *progress) unservingNode() []string {
	disturbed := merged(slices.Concat(timesOf(p.injections(), anyFault), p.deaths(), p.interrupted(), p.afterEnd(), p.notHealed()))

	for _, calm := range outside(always, disturbed) {
		for _, tries := range p.triesInVain(calm, atItsNode) {
			text := cmp.Or(p.hangingAtOneNode(tries), p.failingAtOneNode(tries))
			if text != "" {
				return []string{text}
			}
		}
	}
	return nil
}

// unforwardedWrite returns a text if a function never succeeds at a follower, although followers serve other writes. Many stores send all
// writes to the leader, but hardly any sends only one kind, so the client must say so. Without a status, it looks at each node by itself.
func (p *progress) unforwardedWrite() string {
	if p.NoMonitor == "" {
		isAtFollower := func(op *operation) bool {
			return p.roleDuring(op.Node, control.Interval{From: op.Call, To: endOf(op)}) == "follower"
		}
		return p.lonelyFailure("followers serve", isAtFollower, 0.5)
	}

	for _, node := range p.Nodes {
		// A node that was the leader for a part of the run serves any write in that part.
		if text := p.lonelyFailure(node+" serves", func(op *operation) bool { return op.Node == node }, 0.9); text != "" {
			return text
		}
	}
	return ""
}

// lonelyFailure returns a text if one kind of write works elsewhere, but always fails among the selected operations. More than a share of
// another kind must succeed there, and too often for chance to explain the failures.
func (p *progress) lonelyFailure(whoServes string, isSelected func(*operation) bool, share float64) string {
	tries := map[linearizability.Kind]load{}
	successes := map[linearizability.Kind]int{}
	for _, op := range p.load.only(changesData) {
		isCalm := len(p.stateAt(op.Call).Effects) == 0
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

		isLonely := successes[function] == 0 && slices.ContainsFunc(functions, standsOut) && slices.ContainsFunc(p.load, worked)
		isDeclared := 2*len(failed.only(p.isLeftToLeader)) > len(failed)
		if isLonely && !isDeclared {
			return fmt.Sprintf("%s other writes, but failed all %s; most frequent error: %s; if only the leader serves %s, "+
				"have the client report the error read-only, or with http, list the reply under not-executed",
				whoServes, describeTries(failed), failed.usualError(), function)
		}
	}
	return ""
}

// isLeftToLeader reports whether a failure is a declared refusal. The outcome Failed of a client program is none, because its template may
// choose that for any error.
func (j *judge) isLeftToLeader(op *operation) bool {
	hasClientProgram := len(j.Declared) > 0
	return refusal.ByFollower(op.Error) || op.Outcome == linearizability.Failed && !hasClientProgram
}

func changesData(op *operation) bool {
	return liveness.IsWrite(op) || op.Kind == linearizability.Delete || op.Kind == linearizability.CAS
}

func atItsNode(op *operation) string { return op.Node }
func atAnyNode(*operation) string    { return "" }

// triesInVain returns the rows of failures of one function at one place, which lasted beyond the bound or until the end of a time.
func (p *progress) triesInVain(calm control.Interval, placeOf func(*operation) string) (rows []load) {
	if calm.To < calm.From+liveness.AbnormalFor {
		return nil
	}

	open := map[string]load{} // by place and function: the operations since the last success
	for _, op := range p.load {
		if op.Starting || op.Call < calm.From || endOf(op) > calm.To {
			continue
		}

		key := placeOf(op) + " " + string(op.Kind)
		row := open[key]
		if op.Outcome != linearizability.OK {
			open[key] = append(row, op)
			continue
		}

		if len(row) > 0 && row.end()-row[0].Call > p.Bounds.Client {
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

func (p *progress) hangs(op *operation) bool {
	return liveness.Hangs(op, cmp.Or(p.OperationTimeout, record.OperationMax))
}

func (p *progress) hangingAtOneNode(tries load) string {
	first := len(tries)
	for first > 0 && p.hangs(tries[first-1]) {
		first--
	}

	tries = tries[first:]
	if !p.standOut(tries, func(op *operation) bool { return !p.hangs(op) }) {
		return ""
	}
	return fmt.Sprintf("with no fault active, %s did not answer %s, although it did earlier", tries[0].Node, describeTries(tries))
}

func (p *progress) failingAtOneNode(tries load) string {
	if !p.standOut(tries, func(op *operation) bool { return op.Outcome == linearizability.OK }) {
		return ""
	}
	return fmt.Sprintf("with no fault active, %s failed %s, although they worked earlier; last error: %s",
		tries[0].Node, describeTries(tries), humanize.Printable(tries[len(tries)-1].Error))
}

func describeTries(tries load) string {
	return fmt.Sprintf("%d %s calls over %v", len(tries), tries[0].Kind, humanize.Duration(tries.end()-tries[0].Call))
}

// standOut reports whether the tries of one function at one node are many, although the function was normal there before.
//
// In many stores only the leader serves. So some node must have served in the present role of this one, or two peers must serve now. They
// must do so in both halves of the time, because otherwise the two may be one leader and its successor.
func (p *progress) standOut(tries load, isNormal func(*operation) bool) bool {
	if len(tries) < liveness.AbnormalTries || tries.end()-tries[0].Call < liveness.AbnormalFor {
		return false
	}

	first := tries[0]
	during := control.Interval{From: first.Call, To: tries.end()}
	normal := p.load.only(func(op *operation) bool { return op.Kind == first.Kind && !op.Starting && isNormal(op) })
	nodesIn := func(i control.Interval) []string {
		return sets.Filter(p.Nodes, func(node string) bool {
			return slices.ContainsFunc(normal, func(op *operation) bool { return op.Node == node && i.From <= op.Call && op.Call < i.To })
		})
	}

	early := nodesIn(control.Interval{From: during.From, To: middle(during)})
	late := nodesIn(control.Interval{From: middle(during), To: during.To})
	peers := len(sets.Intersect(early, late))

	member := p.sinceRemoval(first.Node, during)
	before := normal.only(func(op *operation) bool {
		return op.Node == first.Node && member.From <= op.Call && op.Call < member.To
	})
	role := p.roleDuring(first.Node, control.Interval{From: middle(during), To: tries[len(tries)-1].Call})
	servedInRole := role != "" && len(before) > 0 && slices.ContainsFunc(normal, func(op *operation) bool {
		return p.roleDuring(op.Node, control.Interval{From: op.Call, To: endOf(op)}) == role
	})

	leadersTookTurns := !p.hangs(first) && (!p.leaderKnown() || liveness.Campaigns(p.Observed, during) > 1)
	differsFromPeers := len(before) > 0 && peers >= 2 && !leadersTookTurns
	clusterWorks := peers > 0 || !isService(first) && p.writes.succeeded(control.Interval{From: during.From, To: middle(during)})
	return differsFromPeers || servedInRole && clusterWorks
}

// sinceRemoval returns the time before some tries since the lab or the store last took the vote of a node. A former member need not serve.
func (p *progress) sinceRemoval(node string, tries control.Interval) control.Interval {
	since := control.Interval{To: tries.From}
	for _, f := range p.injections() {
		if f.RemovesNodes() && slices.Contains(f.Nodes, node) && f.From < tries.To {
			since.From = max(f.To, f.HealedAt) + noticedWithin
		}
	}

	for _, c := range p.Members.Possible(tries.To) {
		if c.Node == node && c.Standing != roster.Voter {
			since.From = max(since.From, c.At+noticedWithin)
		}
	}
	return since
}

// roleDuring returns the role that a node has reported, in one term, before and after a time. Otherwise the result is empty.
func (j *judge) roleDuring(node string, during control.Interval) string {
	samples := j.Samples[node]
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
