package operator

import (
	"context"
	"maps"
	"slices"

	"raftlab/chaos/internal/observe/pending"
	"raftlab/harness"
	"raftlab/internal/harness/control"
	"raftlab/internal/sets"
)

// AuditAgreement compares the voters with their leader, for each node that a change of the members has concerned. Whatever has become of
// the commands, nodes with the same log have the same configuration (thesis §4.1). Like Audit, it needs clients that write, and a status.
func (o Operator) AuditAgreement(ctx context.Context) {
	record := o.Log.Record()
	nodes := sets.Filter(control.Names(o.Cluster), func(node string) bool {
		isChanged := slices.ContainsFunc(record.Commands, func(c Command) bool { return c.Other == node && changesMembers(c.Name) })
		isDisputed := slices.ContainsFunc(record.Views, func(v View) bool { return v.Node == node && v.Against != "" })
		return isChanged && !isDisputed
	})
	if len(nodes) == 0 {
		return
	}

	o.TryMax = questionMax
	seen := o.statuses(ctx)
	leader := LatestLeader(seen)
	if leader == "" || seen[leader].Inferred {
		return
	}

	var open []View
	for _, witness := range followersOf(leader, seen) {
		for _, node := range nodes {
			open = append(open, View{Witness: witness, Term: seen[leader].Term, Node: node, Against: leader})
		}
	}
	o.interview(ctx, seen, open, func(views []View) []View { return o.compare(ctx, views, leader) })
}

// compare asks each witness once, and returns the views that may still be stale. It records a dissent that has lasted.
func (o Operator) compare(ctx context.Context, views []View, leader string) (open []View) {
	atLeader := map[string]bool{}
	leaderSays := func(node string, votes bool) bool {
		if _, isKnown := atLeader[node]; !isKnown {
			answer, err := o.IsVoter(ctx, leader, node)
			if err != nil {
				return false
			}
			atLeader[node] = answer
		}
		return atLeader[node] == votes
	}

	for _, v := range views {
		voter := v.Witness
		if v.Node == v.Witness {
			voter = leader
		}

		asked := o.Log.Now()
		votes, err := o.isVoterLike(ctx, v.Witness, v.Node, voter)
		dissents := err == nil && leaderSays(v.Node, !votes) && leaderSays(v.Witness, true) // a removed node need not learn of its removal
		if !dissents {
			continue
		}

		v.extend(votes, control.Interval{From: asked, To: o.Log.Now()})
		if asked-v.From < StaleMax {
			open = append(open, v)
		} else {
			o.Log.addView(v)
		}
	}
	return open
}

// interview repeats a question while views are open, their witnesses keep up, and the leader stays.
func (o Operator) interview(ctx context.Context, seen map[string]harness.Status, open []View, question func([]View) (open []View)) {
	leader := LatestLeader(seen)
	for open = question(open); len(open) > 0; open = question(open) {
		goal := seen[leader]
		o.wait(ctx, auditPause)
		seen = o.statuses(ctx)
		if ctx.Err() != nil || LatestLeader(seen) != leader || seen[leader].Term != goal.Term {
			return
		}

		mayBeBehind := func(v View) bool { return !v.Leads && (goal.Applied == 0 || pending.IsBehind(seen[v.Witness], goal)) }
		open = slices.DeleteFunc(open, mayBeBehind)
	}
}

// followersOf leaves out a node that has applied nothing, because it may keep no state.
func followersOf(leader string, seen map[string]harness.Status) []string {
	return sets.Filter(slices.Sorted(maps.Keys(seen)), func(node string) bool {
		return node != leader && seen[node].Term == seen[leader].Term && seen[node].Applied > 0
	})
}
