package operator

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"raftlab/chaos/internal/observe/roster"
	"raftlab/harness"
	"raftlab/internal/harness/control"
	"raftlab/internal/sets"
)

// This file tries whether commands work again. The cluster must be healed, have its members, and have caught up. A command that a fault has
// interrupted often leaves a flag behind, which blocks all later ones at this node until it restarts.

// snapshotMax is the time for the answer to a snapshot.
const snapshotMax = 15 * time.Second

// TakesSnapshots reports whether a system takes a snapshot on request.
func TakesSnapshots(s harness.System) bool {
	_, hasMethod := harness.Capability[harness.Snapshotter](s)
	return hasMethod || slices.Contains(harness.Commands(s), string(Snapshot))
}

// AuditSnapshots asks for a snapshot where the last one may have failed: the command was in vain, or the node has the oldest snapshot.
// It spares the other nodes unless `all` is set, because a snapshot hides a damaged log from the next restart.
func (o Operator) AuditSnapshots(ctx context.Context, all bool) {
	record := o.Log.Record()
	if !TakesSnapshots(o.System) || record.HasGivenUp() {
		return
	}

	seen := o.statuses(ctx)
	nodes := sets.Filter(slices.Sorted(maps.Keys(seen)), func(node string) bool { return seen[node].Applied > 0 })
	nodes = o.Log.roster.Record().With(nodes, roster.Voter, roster.Learner)
	for _, node := range nodes {
		peers := sets.Without(nodes, node)
		hasOldest := !slices.ContainsFunc(peers, func(peer string) bool { return seen[peer].Snapshot <= seen[node].Snapshot })
		isSuspect := all || hasOldest || record.endedInVain(Snapshot, node)
		if isSuspect && !o.auditSnapshot(ctx, node, peers) {
			return
		}
	}
}

// auditSnapshot reports whether the audit can go on.
func (o Operator) auditSnapshot(ctx context.Context, node string, peers []string) bool {
	sender := o
	sender.TryMax = snapshotMax
	request := Request{Name: Snapshot, At: node, Routine: true}
	if sender.Try(ctx, request) == nil {
		return true
	}

	for _, peer := range peers { // they show whether the command works at all
		if sender.Owed(request) == 0 {
			_ = sender.Try(ctx, Request{Name: Snapshot, At: peer, Routine: true})
		}
	}

	o.wait(ctx, auditPause) // the node may have had nothing new
	err := sender.Try(ctx, request)
	if err == nil || errors.Is(err, ErrNoEffect) { // a store may skip a snapshot
		return true
	}

	if sender.Owed(request) == 0 { // a leader has no peer in its role
		o.moveLeadership(ctx, node, 0)
		_ = sender.Try(ctx, request) // Owed finds the answer in the log
	}
	return sender.demand(ctx, request)
}

// AuditTransfers gives the leadership to each node whose last transfer may have failed, and lets it hand over again. The function `serves`
// reports whether the cluster acknowledges a write, and waits for it until the rule of progress can decide.
func (o Operator) AuditTransfers(ctx context.Context, serves func(context.Context) bool) {
	if o.Log.Record().HasGivenUp() {
		return
	}

	o.TryMax = questionMax
	for _, node := range control.Names(o.Cluster) {
		mayLead := o.Log.roster.Record().Last(node).Standing == roster.Voter
		if !mayLead || !o.Log.Record().endedInVain(harness.TransferTask, node) {
			continue
		}

		if leader := LatestLeader(o.statuses(ctx)); leader != node && !o.handOver(ctx, leader, node, serves) {
			return
		}
		seen := o.statuses(ctx)
		if LatestLeader(seen) == node && !o.handOver(ctx, node, o.successor(seen, 0), serves) {
			return
		}
	}
}

// handOver reports whether the audit can go on.
func (o Operator) handOver(ctx context.Context, from, to string, serves func(context.Context) bool) bool {
	if from == "" || to == "" {
		return false
	}

	request := Request{Name: harness.TransferTask, At: from, Other: to, Routine: true}
	hasWorked := o.Try(ctx, request) == nil || o.demand(ctx, request)
	return serves(ctx) && hasWorked
}

// demand repeats a command whose last try was in vain, if it has worked before. It reports false if the judge must now decide.
func (o Operator) demand(ctx context.Context, r Request) bool {
	owed := o.Owed(r)
	began := time.Now()
	if owed == 0 || o.Insist(ctx, r) == nil || time.Since(began) < owed {
		return ctx.Err() == nil
	}

	o.Log.giveUp(r.Name)
	return false
}

// endedInVain reports whether the last such command at a node has failed, or is a transfer whose effect the lab has not seen.
func (r Record) endedInVain(name harness.Task, node string) bool {
	for _, c := range slices.Backward(r.Commands) {
		if c.Name == name && c.At == node {
			return c.InVain() || name == harness.TransferTask && c.Effect != Seen
		}
	}
	return false
}

// HasGivenUp reports whether an audit has repeated a command in vain. A second one would cost as much, and add nothing.
func (r Record) HasGivenUp() bool {
	return slices.ContainsFunc(r.Commands, func(c Command) bool { return c.Final })
}
