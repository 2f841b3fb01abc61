package run

import (
	"context"
	"fmt"
	"hash/crc32"
	"slices"
	"time"

	"raftlab/chaos/internal/observe/roster"
	"raftlab/chaos/internal/record/liveness"
	"raftlab/harness/workload"
	"raftlab/internal/backend/containers"
	"raftlab/internal/backend/errands"
	"raftlab/internal/harness/control"
	"raftlab/internal/sets"
	"raftlab/internal/sleep"
	"raftlab/linearizability"
)

// Most runs end a moment after their last heal, too soon to show that a node stays abnormal. So the audit directs the clients, which makes
// a wait cheap, and stays for as long as it sees a sign of trouble.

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

type errand = errands.Errand[linearizability.Operation]

// visit is the time in which the audit directs the clients.
type visit struct {
	*run
	desk  errands.Desk[linearizability.Operation]
	nodes []string
	from  time.Duration
}

// beginVisit returns nil outside of virtual time, and if the clients may have sessions or leases, which need their own nodes and times.
func (p *run) beginVisit() *visit {
	_, isVirtual := p.Cluster.(containers.Simulated)
	if !isVirtual || p.Workload.Name != workload.Registers.Name || p.Workload.Promise != "" {
		return nil
	}

	v := &visit{run: p, nodes: p.members(), from: p.recorder.Now()}
	p.load.Direct(&v.desk)
	return v
}

func (v *visit) end() {
	v.desk.Close()

	v.active.mu.Lock()
	defer v.active.mu.Unlock()
	v.record.Audits = append(v.record.Audits, control.Interval{From: v.from, To: v.recorder.Now()})
}

func (v *visit) examine(ctx context.Context) {
	v.watchOperations(ctx)

	// The scenarios of a hunt share their seed.
	draw := crc32.ChecksumIEEE(fmt.Append(nil, v.Schedule.Seed, v.Schedule.Events[0].Fault))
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

// differ accepts refusals if only one node serves, and several have never done so together.
func (v *visit) differ(ops []*linearizability.Operation) bool {
	served := len(sets.Filter(ops, isOK))
	hangs := func(op *linearizability.Operation) bool { return liveness.Hangs(op, v.OperationTimeout) }

	followersServe := served > 1
	if served == 1 {
		followersServe, _ = v.load.Serving(ops[0].Kind)
	}
	return slices.ContainsFunc(ops, hangs) || followersServe && served < len(ops)-len(v.nodesWith(roster.Learner))
}

// execute sends an errand to each of the nodes, and returns the operations.
func (v *visit) execute(ctx context.Context, nodes []string, describe func(*errand)) (ops []*linearizability.Operation) {
	ctx, cancel := context.WithTimeout(ctx, v.patience().Client)
	defer cancel()

	var sent []*errand
	for _, node := range nodes {
		e := &errand{Node: node}
		describe(e)
		sleep.For(ctx, errandSpacing)
		v.awaitCondition(ctx, func() bool { return v.desk.Send(e) })
		sent = append(sent, e)
	}

	for _, e := range sent {
		v.awaitCondition(ctx, e.Ended)
		if op := e.Result.Load(); op != nil && op.Kind != "" {
			ops = append(ops, op)
		}
	}
	return ops
}

// watchTerms returns when a term has lasted, or when the judge has enough new ones.
func (v *visit) watchTerms(ctx context.Context) {
	for range liveness.NeedlessTerms + 1 {
		before := v.term()
		sleep.For(ctx, watchFor)
		if v.term() == before {
			return
		}
	}
}

// watchSnapshots uses the leader until each node has a new snapshot, or until the judge can tell that one has stopped taking them.
func (v *visit) watchSnapshots(ctx context.Context) {
	first := v.snapshots()
	if slices.Max(first) == 0 {
		return
	}

	last := first
	taken := make([]int, len(first))
	for sent := 0; slices.Min(taken) == 0 && slices.Max(taken) <= liveness.MissedSnapshots; sent += visitBatch {
		leader := v.monitor.Led()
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

// snapshots returns the latest of each node.
func (v *visit) snapshots() (indexes []uint64) {
	for _, node := range v.nodes {
		status, _ := v.tracker.Last(node)
		indexes = append(indexes, status.Snapshot)
	}
	return indexes
}
