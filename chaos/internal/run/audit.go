package run

import (
	"context"
	"slices"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/fault/operator"
	"raftlab/chaos/internal/observe/pending"
	"raftlab/chaos/internal/record"
	"raftlab/internal/harness/control"
	"raftlab/internal/sleep"
)

// The audit asks a healed cluster what its load does not: whether the nodes agree on the members, whether commands work again, and whether
// each node is back to normal. It only adds to the record, and package verdict judges.

// audit precedes a closing restart, which would repair what it looks for, and else the final reads. The clients must still run.
func (p *run) audit(ctx context.Context, restartFollows bool) {
	ctx, end := p.lastLook(ctx)
	defer end()

	p.awaitFunctions(ctx)

	sender := operator.Operator{
		Cluster: p.Cluster, System: p.System, Log: p.commands, TryMax: p.electionMax(), Patience: p.stallMax,
	}
	sender.Audit(ctx, control.Names(p.Cluster)...)
	sender.AuditAgreement(ctx)

	past := p.active.past()
	if !p.isAuditable(past) || !p.catchesUpSoon(ctx) {
		return
	}

	usage := p.usage()
	if visit := p.beginVisit(); visit != nil {
		defer visit.end()
		visit.examine(ctx)
		sender.Meanwhile = func(ctx context.Context) { visit.probe(ctx) }
	}
	p.noteUsage(p.afterPurge(ctx, usage))

	isSnapshot := func(c operator.Command) bool { return c.Name == operator.Snapshot }
	breaksDisk := func(f fault.Record) bool { return f.Fault.Kind != fault.PowerCut && f.Fault.BreaksDisk() }
	if slices.ContainsFunc(p.commands.Record().Commands, isSnapshot) || slices.ContainsFunc(record.TimelineOf(past...).Injections, breaksDisk) {
		sender.AuditSnapshots(ctx, !restartFollows)
	}
	sender.AuditTransfers(ctx, func(ctx context.Context) bool { return p.awaitWrite(ctx, sender.Meanwhile) })
}

// isAuditable reports whether faults have struck and ended, and have left a cluster that reports its status, and has not failed yet.
func (p *run) isAuditable(past []fault.Record) bool {
	isDecided := p.undecided != nil && p.undecided.Err() != nil
	hasStatus := p.monitor != nil && p.noMonitor == nil
	if isDecided || !hasStatus || len(past) == 0 || len(p.active.now()) > 0 {
		return false
	}

	isBroken := slices.ContainsFunc(past, func(f fault.Record) bool { return f.Unhealed || f.Chain.BrokeOff() })
	return !isBroken && !awaitsRecovery(past[len(past)-1].Fault)
}

func awaitsRecovery(f fault.Fault) bool { return f.Params["if"] == "recovered" }

// catchesUpSoon keeps the audit away from a node that is stuck, which a snapshot or a new leader could free.
func (p *run) catchesUpSoon(ctx context.Context) bool {
	return p.notRunning(ctx) == "" && p.unrecovered(ctx, clientsStallAfter) == ""
}

// awaitWrite reports whether clients can write, or else waits until the rule of progress can decide. The function `use` may be nil.
func (p *run) awaitWrite(ctx context.Context, use func(context.Context)) (served bool) {
	askUntil(ctx, p.boundOf(pending.Wait{}), func() bool {
		if use != nil {
			use(ctx)
		} else {
			sleep.For(ctx, p.interval())
		}

		served = len(p.pending(pending.Demand{Services: []pending.Lack{pending.Write}})) == 0
		return served
	})
	return served
}
