package operator

import (
	"context"
	"slices"
	"time"

	"raftlab/harness"
	"raftlab/internal/harness/control"
	"raftlab/internal/sets"
)

const (
	// StaleMax is how long a node may contradict a change although it keeps up with the log. The command member may read a cache.
	StaleMax = 10 * time.Second

	auditPause  = 250*time.Millisecond + 613 // in which a follower should apply what the leader had
	questionMax = 3 * time.Second
)

// Audit asks the leader and its followers whether each of the nodes votes, if an acknowledged command decides that. It repeats the
// question while an answer contradicts the command, for at most StaleMax or promotionMax. It needs clients that write, and a status.
func (o Operator) Audit(ctx context.Context, nodes ...string) {
	if _, restarts := o.Cluster.(control.Restarter); restarts { // a removed pod joins again under its name
		return
	}

	o.TryMax = questionMax
	for _, node := range sets.Intersect(nodes, control.Names(o.Cluster)) {
		o.audit(ctx, node)
	}
}

func (o Operator) audit(ctx context.Context, node string) {
	record := o.Log.Record()
	now := o.Log.Now()
	command, isDecided := record.Decisive(node, control.Interval{From: now, To: now})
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
	for _, witness := range followersOf(leader, seen) {
		if witness != node {
			open = append(open, View{Witness: witness, Term: term, Node: node})
		}
	}
	o.interview(ctx, seen, open, func(views []View) []View { return o.question(ctx, views, command) })
}

// question asks each witness once, and returns the views that may still be stale. It records the others.
func (o Operator) question(ctx context.Context, views []View, command Command) (open []View) {
	for _, v := range views {
		asked := o.Log.Now()
		votes, err := o.IsVoter(ctx, v.Witness, v.Node)
		if err != nil {
			continue
		}

		v.extend(votes, control.Interval{From: asked, To: o.Log.Now()})
		switch {
		case !v.Contradicts(command):
			o.Log.addView(v)
		case asked-v.From < StaleMax, asked-v.From < o.promotionMax(ctx, command.Request):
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
