package operator

import (
	"context"
	"maps"
	"slices"
	"time"

	"raftlab/chaos/internal/liveness/pending"
	"raftlab/harness"
	"raftlab/internal/sets"
)

const (
	// StaleMax is how long a node may contradict a change although it keeps up with the log. The command member may read a cache.
	StaleMax = 10 * time.Second

	auditPause  = 250*time.Millisecond + 613 // in which a follower should apply what the leader had
	questionMax = 3 * time.Second
)

// Audit asks the leader and its followers whether each of the nodes votes, if an acknowledged command decides that. It repeats the
// question while an answer contradicts the command, for at most StaleMax. It needs clients that write, and a status.
func (o Operator) Audit(ctx context.Context, nodes ...string) {
	if _, restarts := o.Cluster.(harness.Restarter); restarts { // a removed pod joins again under its name
		return
	}

	o.TryMax = questionMax
	for _, node := range sets.Intersect(nodes, harness.Names(o.Cluster)) {
		o.audit(ctx, node)
	}
}

func (o Operator) audit(ctx context.Context, node string) {
	record := o.Log.Record()
	now := o.Log.now()
	command, isDecided := record.Decisive(node, harness.Interval{From: now, To: now})
	isLoss := func(v View) bool { return v.Node == node && v.From >= command.To && v.Contradicts(command) }
	if !isDecided || slices.ContainsFunc(record.Views, isLoss) {
		return
	}

	seen := o.statuses(ctx)
	leader := LatestLeader(seen)
	if leader == "" || seen[leader].Inferred {
		return
	}

	term := seen[leader].Term
	open := []View{{Witness: leader, Leads: true, Term: term, Node: node}}
	for _, witness := range slices.Sorted(maps.Keys(seen)) {
		follows := witness != leader && seen[witness].Term == term
		if follows && witness != node && seen[witness].Applied > 0 {
			open = append(open, View{Witness: witness, Term: term, Node: node})
		}
	}

	for {
		open = o.question(ctx, open, command)
		if len(open) == 0 {
			return
		}

		goal := seen[leader]
		o.wait(ctx, auditPause)
		seen = o.statuses(ctx)
		if ctx.Err() != nil || LatestLeader(seen) != leader || seen[leader].Term != term {
			return
		}

		mayBeBehind := func(v View) bool { return !v.Leads && (goal.Applied == 0 || pending.IsBehind(seen[v.Witness], goal)) }
		open = slices.DeleteFunc(open, mayBeBehind)
	}
}

// question asks each witness once, and returns the views that may still be stale. It records the others.
func (o Operator) question(ctx context.Context, views []View, command Command) (open []View) {
	for _, v := range views {
		asked := o.Log.now()
		votes, err := o.IsVoter(ctx, v.Witness, v.Node)
		if err != nil {
			continue
		}

		if v.To == 0 || v.Votes != votes {
			v.From = asked
		}
		v.To = o.Log.now()
		v.Votes = votes

		switch {
		case !v.Contradicts(command):
			o.Log.addView(v)
		case asked-v.From < StaleMax:
			open = append(open, v)
		default:
			o.Log.addView(o.withProcess(ctx, v))
		}
	}
	return open
}

func (o Operator) withProcess(ctx context.Context, v View) View {
	process, err := o.Cluster.Probe(ctx, v.Node)
	v.Ended = err != nil || process.State == harness.Exited
	if process.Started.After(o.Log.zero) {
		v.Started = process.Started.Sub(o.Log.zero)
	}
	return v
}
