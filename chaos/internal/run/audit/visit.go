package audit

import (
	"context"
	"fmt"
	"hash/crc32"
	"slices"
	"time"

	"raftlab/chaos/internal/observe/roster"
	"raftlab/chaos/internal/record/liveness"
	"raftlab/chaos/internal/run/clients"
	"raftlab/chaos/internal/run/live"
	"raftlab/chaos/internal/run/pace"
	"raftlab/chaos/internal/run/poll"
	"raftlab/chaos/schedule"
	"raftlab/harness/workload"
	"raftlab/internal/backend/containers"
	"raftlab/internal/backend/errands"
	"raftlab/internal/harness/control"
	"raftlab/internal/sets"
	"raftlab/internal/sleep"
	"raftlab/linearizability"
)

// This file is the part of an audit that looks for a node which hasn't returned to normal. Most runs end too soon after their last heal to
// show one. So the audit takes over the clients, which then send only the few operations that it needs, and goes on while it sees a sign of
// trouble. It adds operations to the history, and its time to Auditor.Visits.

const (
	// One run of watchedShare also waits for what gives no early sign: a needless election, and the next snapshot of each node.
	watchedShare = 8
	watchFor     = 5 * time.Second

	snapshotWithin = 600 // operations
	visitBatch     = 32

	// These pauses have odd nanoseconds, so that nothing else happens at the same moment, and a seed repeats the run.
	errandSpacing = 50*time.Microsecond + 13
	visitPause    = 110*time.Millisecond + 541 // the monitor asks each node once in this time
)

// errand asks a client for one operation at one node.
type errand = errands.Errand[linearizability.Operation]

// visit is the time in which the audit directs the clients: they execute only the errands on its desk. Their operations go into the
// history like any others.
type visit struct {
	observer *live.Observer
	pace     *pace.Pace
	clients  *clients.Driver

	desk  errands.Desk[linearizability.Operation]
	nodes []string // the members
	from  time.Duration
}

// beginVisit takes control of the clients, which then send only the audit's operations. It returns nil in real time, and if the clients may
// have sessions or leases, which need their own nodes and times.
func (a *Auditor) beginVisit() *visit {
	_, isVirtual := a.Observer.Cluster.(containers.Simulated)
	if !isVirtual || a.Clients.Workload.Name != workload.Registers.Name || a.Clients.Workload.Promise != "" {
		return nil
	}

	v := &visit{observer: a.Observer, pace: a.Pace, clients: a.Clients, nodes: a.Observer.Members(), from: a.Observer.Now()}
	a.Clients.Load.Direct(&v.desk)
	return v
}

// endVisit lets the clients choose their operations again, and adds to Auditor.Visits.
func (a *Auditor) endVisit(v *visit) {
	v.desk.Close()

	a.mu.Lock()
	defer a.mu.Unlock()
	a.Visits = append(a.Visits, control.Interval{From: v.from, To: a.Observer.Now()})
}

// examine looks for a node that differs from its peers. The schedule decides whether this run also takes the slow looks.
func (v *visit) examine(ctx context.Context, s *schedule.Schedule) {
	v.watchOperations(ctx)

	// The scenarios of a hunt share their seed.
	draw := crc32.ChecksumIEEE(fmt.Append(nil, s.Seed, s.Events[0].Fault))
	if draw%watchedShare == 0 {
		v.watchTerms(ctx)
		v.watchSnapshots(ctx)
	}
}

// watchOperations repeats the probe while a node differs from its peers.
func (v *visit) watchOperations(ctx context.Context) {
	for range liveness.AbnormalTries + 1 {
		if !v.probe(ctx) {
			return
		}
		sleep.For(ctx, liveness.AbnormalFor/(liveness.AbnormalTries-1)+errandSpacing)
	}
}

// probe sends a write and a read to each node, and reports whether one node has differed from its peers.
func (v *visit) probe(ctx context.Context) (differs bool) {
	writes := v.execute(ctx, v.nodes, func(e *errand) { e.Write = true })
	acknowledged := sets.Filter(writes, isOK)
	if len(acknowledged) == 0 {
		return false
	}

	reads := v.execute(ctx, v.nodes, func(e *errand) { e.ReadOf = acknowledged[0] })
	return v.differ(writes) || v.differ(reads)
}

func isOK(op *linearizability.Operation) bool { return op.Outcome == linearizability.OK }

// differ reports whether a node hangs, or a voter refuses what the others serve. Refusals are normal if only the leader ever serves.
func (v *visit) differ(ops []*linearizability.Operation) bool {
	served := len(sets.Filter(ops, isOK))
	hangs := func(op *linearizability.Operation) bool { return liveness.Hangs(op, v.pace.OperationTimeout) }

	followersServe := served > 1 || served == 1 && v.clients.FollowersServe(ops[0].Kind)
	return slices.ContainsFunc(ops, hangs) || followersServe && served < len(ops)-len(v.observer.NodesWith(roster.Learner))
}

// execute sends an errand to each of the nodes, and returns the operations.
func (v *visit) execute(ctx context.Context, nodes []string, describe func(*errand)) (ops []*linearizability.Operation) {
	ctx, cancel := context.WithTimeout(ctx, v.pace.Patience().Client)
	defer cancel()

	var sent []*errand
	for _, node := range nodes {
		e := &errand{Node: node}
		describe(e)
		sleep.For(ctx, errandSpacing)
		poll.Until(ctx, func() bool { return v.desk.Send(e) })
		sent = append(sent, e)
	}

	for _, e := range sent {
		poll.Until(ctx, e.Ended)
		if op := e.Result.Load(); op != nil && op.Kind != "" {
			ops = append(ops, op)
		}
	}
	return ops
}

// watchTerms returns when a term has lasted, or when the checks have enough new ones.
func (v *visit) watchTerms(ctx context.Context) {
	for range liveness.NeedlessTerms + 1 {
		before := v.observer.Term()
		sleep.For(ctx, watchFor)
		if v.observer.Term() == before {
			return
		}
	}
}

// watchSnapshots uses the leader until each node has a new snapshot, or until the checks can tell that one has stopped taking them.
func (v *visit) watchSnapshots(ctx context.Context) {
	first := v.snapshots()
	if slices.Max(first) == 0 {
		return
	}

	last := first
	taken := make([]int, len(first))
	for sent := 0; slices.Min(taken) == 0 && slices.Max(taken) <= liveness.MissedSnapshots; sent += visitBatch {
		leader := v.observer.LastElected()
		isOverdue := sent > snapshotWithin*(1+slices.Max(taken))
		if isOverdue || !slices.Contains(v.nodes, leader) {
			return
		}

		ops := v.execute(ctx, slices.Repeat([]string{leader}, visitBatch), func(*errand) {})
		if !slices.ContainsFunc(ops, isOK) || !sleep.For(ctx, visitPause) {
			return
		}

		now := v.snapshots()
		for i := range now {
			if now[i] > last[i] {
				taken[i]++
			}
		}
		last = now
	}
}

// snapshots returns the index of the latest snapshot of each node.
func (v *visit) snapshots() (indexes []uint64) {
	for _, node := range v.nodes {
		status, _ := v.observer.Tracker.Last(node)
		indexes = append(indexes, status.Snapshot)
	}
	return indexes
}
