package chain

import (
	"context"

	"raftlab/internal/sleep"
)

// This file lets the leader of a reign work for as long as the item's first word says: see Lengths. It changes no field of reigns.
// An exchange delivers the messages that wait at the gate within the majority, so two exchanges are one round trip.

// readsEarly is how many keys clients read at a new leader before its first message.
const readsEarly = 2

// lead lets the leader work for the length of its reign, and reports whether it has acknowledged a write.
func (r *reigns) lead(ctx context.Context) (wrote bool) {
	switch r.Item[0] {
	case Vote, Elected:
	case Probe:
		r.leadForExchanges(ctx, 2)
	case Append:
		r.clients.write(ctx, r.Leader, 1+r.random.IntN(2))
		r.leadForExchanges(ctx, 1+r.random.IntN(4))
	case Commit:
		r.leadUntilCommit(ctx)
	default:
		return r.leadUntilWrite(ctx)
	}
	return false
}

// exchange delivers the messages that wait within the majority, and reports whether there were any.
func (r *reigns) exchange(ctx context.Context) bool { return r.network.pass(ctx, within(r.Majority)) }

func (r *reigns) leadForExchanges(ctx context.Context, count int) {
	sleep.For(ctx, reaction)
	for range count {
		await(ctx, r.pace.elections(1), func() bool { return r.exchange(ctx) })
	}
}

// exchangesForOldEntries is enough to find where two logs differ and to send one batch, unless a store goes back entry by entry.
const exchangesForOldEntries = 16

// leadUntilCommit delivers messages one exchange at a time, until the leader commits something. It sends no write at first, because the
// dangerous commit is one without an entry of the leader's own term (Raft paper, §5.4.2). A correct store that appends no such entry by
// itself gets a write later.
func (r *reigns) leadUntilCommit(ctx context.Context) {
	index := committed(r.observer.status(ctx, r.Leader))
	acknowledged := r.clients.collect()

	exchanges := 0
	isOver := await(ctx, r.pace.electionMax(), func() bool {
		if !r.gate.hasWaiting(within(r.Majority)) {
			return r.clients.collect() > acknowledged
		}

		status := r.observer.status(ctx, r.Leader)
		if status.Term > r.Term {
			r.journal.miss("%s lost term %d before it committed anything", r.Leader, r.Term)
			return true
		}
		if committed(status) > index || r.clients.collect() > acknowledged {
			return true
		}

		if r.exchange(ctx) {
			exchanges++
			if exchanges%exchangesForOldEntries == 0 {
				r.clients.write(ctx, r.Leader, 1)
			}
		}
		return false
	})

	if !isOver {
		r.keepStall(ctx, "committed nothing")
	}
}

// leadUntilWrite runs a reign of the length write, serve or snapshot: it connects the majority, and lets clients use the leader. It reports
// whether the leader has acknowledged its last write.
func (r *reigns) leadUntilWrite(ctx context.Context) (wrote bool) {
	early := r.clients.readLatest(ctx, r.Leader, readsEarly)
	sleep.For(ctx, reaction)
	r.network.connect(ctx, r.Majority)
	early.await(ctx)

	mayBlock := r.Item.Has(Narrow, LateSnapshot) // a correct store may commit nothing
	if mayBlock {
		wrote = r.clients.write(ctx, r.Leader, 1).await(ctx)
	} else {
		wrote = poll(ctx, r.pace.elections(2), func() bool { return r.clients.serves(ctx, r.Leader) })
	}
	if len(r.observer.installs.expected) > 0 { // see the installed snapshot before the follower takes one of its own
		r.observer.statuses(ctx, r.Majority...)
	}
	if wrote {
		r.afterFirstWrite(ctx)
		wrote = r.writeLast(ctx)
		mayBlock = mayBlock || r.Item.Has(LateRequest)
	}

	if !wrote && !mayBlock {
		r.keepStall(ctx, "acknowledged no write")
	}
	return wrote
}

// afterFirstWrite executes the words that need a leader that serves.
func (r *reigns) afterFirstWrite(ctx context.Context) {
	if r.Item.Has(Shrink) {
		r.shrink(ctx)
	}
	if r.Item.Has(Remove, RemoveTwo) {
		r.commands.awaitCaution(ctx)
	}

	switch r.Item[0] {
	case Serve:
		r.clients.sendMany(ctx, 2, &errand{Node: r.Leader}).await(ctx) // any operations of the workload
		r.clients.write(ctx, r.Leader, 10+r.random.IntN(12)).await(ctx)
	case Snapshot:
		r.leadUntilSnapshot(ctx)
	}

	if r.Item.Has(LateRequest) {
		r.delayRequests(ctx)
	}
}

// leadUntilSnapshot sends writes until the leader takes a snapshot. If the store takes none, it stops the chain, because further rounds
// would be just as costly and useless.
func (r *reigns) leadUntilSnapshot(ctx context.Context) {
	switch {
	case r.snapshots.writeUntilTaken(ctx, r.Leader, r.Majority, never):
	case r.journal.NoSnapshots:
		r.journal.miss(noSnapshot)
		r.journal.stop()
	default:
		r.keepStall(ctx, "accepted no more writes")
	}
}

// writeLast sends several writes, and stops the messages when the first is acknowledged. The followers then have this entry, but don't know
// that it is committed, and the leader has entries that they lack.
func (r *reigns) writeLast(ctx context.Context) bool {
	writes := append(r.writeStepwise(ctx), r.clients.write(ctx, r.Leader, r.random.IntN(3))...)
	await(ctx, answerMax, func() bool {
		if writes.anySucceeded() || writes.ended() {
			return true
		}
		r.exchange(ctx)
		return false
	})
	return writes.anySucceeded()
}

// writeStepwise gives the leader one write, whose messages then wait at the gate.
func (r *reigns) writeStepwise(ctx context.Context) batch {
	r.network.connectStepwise(ctx, r.Majority)
	write := r.clients.write(ctx, r.Leader, 1)
	sleep.For(ctx, reaction)
	return write
}

// keepStall records that a leader did not serve, and keeps its majority isolated until it does. The other nodes could repair the stall that
// the liveness check must see. If the majority doesn't recover, the chain stops.
func (r *reigns) keepStall(ctx context.Context, failure string) {
	r.journal.miss("%s %s in term %d", r.Leader, failure, r.Term)
	if ctx.Err() != nil || !r.members.hasQuorum(r.Majority) {
		return
	}

	r.late.release(ctx, lateWithin(r.Majority))
	r.network.connect(ctx, r.Majority)
	if !r.progress.requireWrite(ctx, r.Majority) {
		r.journal.stop()
	}
}
