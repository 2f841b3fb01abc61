// Package audit asks a healed cluster what its load doesn't: whether the nodes agree on the members, whether administrative commands work
// again, and whether each node is back to normal.
//
//	auditor.NoteBaseline()     // before the first fault
//	auditor.Audit(ctx, false)  // after the last heal, while the clients still run
//
// An audit decides nothing. Its commands go into the observer's log, its operations into the history, and the rest into [Auditor], from
// where the run copies it into the record for the checks. It never starts or stops a node, and keeps away from a cluster that is stuck,
// because a snapshot or a new leader could free it and hide the bug.
//
// Start with [Auditor.Audit]. recovered.go waits for the nodes to catch up, usage.go counts their files, and visit.go directs the clients.
package audit

import (
	"context"
	"slices"
	"sync"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/fault/operator"
	"raftlab/chaos/internal/observe/pending"
	"raftlab/chaos/internal/record"
	"raftlab/chaos/internal/run/active"
	"raftlab/chaos/internal/run/clients"
	"raftlab/chaos/internal/run/decision"
	"raftlab/chaos/internal/run/live"
	"raftlab/chaos/internal/run/pace"
	"raftlab/chaos/internal/run/poll"
	"raftlab/chaos/internal/run/processes"
	"raftlab/chaos/schedule"
	"raftlab/internal/backend/containers"
	"raftlab/internal/harness/control"
	"raftlab/internal/sleep"
)

// Auditor audits the cluster of one run, and keeps the results. Read them only while no audit is in progress.
type Auditor struct {
	Observer *live.Observer
	Faults   *active.Faults
	Pace     *pace.Pace
	Keeper   *processes.Keeper
	Clients  *clients.Driver
	Watcher  *decision.Watcher
	Schedule *schedule.Schedule // only read

	mu     sync.Mutex
	Usage  []map[string]containers.Usage // what each node held before the first fault, and then at each audit
	Visits []control.Interval            // the times in which an audit directed the clients
}

// Audit checks the membership, the administrative commands and the recovery of each node, and records the results. It runs at the end of a
// run, and before a closing restart of all nodes, which would repair what it looks for.
func (a *Auditor) Audit(ctx context.Context, restartFollows bool) {
	ctx, end := a.Watcher.LastLook(ctx)
	defer end()

	a.Clients.AwaitFunctions(ctx)

	sender := a.Observer.Operator()
	sender.TryMax = a.Pace.ElectionMax()
	sender.Patience = a.Pace.StallMax
	sender.Audit(ctx, a.Observer.Nodes()...)
	sender.AuditAgreement(ctx)

	past := a.Faults.Past()
	if !a.isAuditable(past) || a.Keeper.NotRunning(ctx) != "" || a.unrecovered(ctx, live.ClientsStallAfter) != "" {
		return
	}

	usage := a.usage()
	if v := a.beginVisit(); v != nil {
		defer a.endVisit(v)
		v.examine(ctx, a.Schedule)
		sender.Meanwhile = func(ctx context.Context) { v.probe(ctx) }
	}
	a.noteUsage(a.afterPurge(ctx, usage))

	isSnapshot := func(c operator.Command) bool { return c.Name == operator.Snapshot }
	breaksDisk := func(f fault.Record) bool { return f.Fault.Kind != fault.PowerCut && f.Fault.BreaksDisk() }
	if slices.ContainsFunc(sender.Log.Record().Commands, isSnapshot) || slices.ContainsFunc(record.TimelineOf(past...).Injections, breaksDisk) {
		sender.AuditSnapshots(ctx, !restartFollows)
	}
	sender.AuditTransfers(ctx, func(ctx context.Context) bool { return a.awaitWrite(ctx, sender.Meanwhile) })
}

// isAuditable reports whether faults have struck and ended, and have left a cluster that reports its status, and has not failed yet. If the
// last fault was a closing restart, the audit has run before it.
func (a *Auditor) isAuditable(past []fault.Record) bool {
	if a.Watcher.IsDecided() || !a.Observer.ReportsStatus() || len(past) == 0 || !a.Faults.None() {
		return false
	}

	isBroken := slices.ContainsFunc(past, func(f fault.Record) bool { return f.Unhealed || f.Chain.BrokeOff() })
	return !isBroken && !AwaitsRecovery(past[len(past)-1].Fault)
}

// awaitWrite reports whether clients can write, or else waits until the checks can call it a stall. While the audit directs the clients,
// `use` makes them write; otherwise it is nil.
func (a *Auditor) awaitWrite(ctx context.Context, use func(context.Context)) (served bool) {
	poll.Sparingly(ctx, a.Pace.BoundOf(pending.Wait{}), func() bool {
		if use != nil {
			use(ctx)
		} else {
			sleep.For(ctx, a.Pace.Interval)
		}

		served = len(a.Observer.Pending(pending.Demand{Services: []pending.Lack{pending.Write}})) == 0
		return served
	})
	return served
}
