package chain

import (
	"cmp"
	"context"

	"raftlab/internal/sets"
)

// This file has the words of a reign that pick messages between the leader and the shared nodes, and make them late. It changes no field of
// reigns: lateMessages keeps the messages.

// delayRequests is the word late-request. It delays what the leader sends to the shared nodes for one write.
func (r *reigns) delayRequests(ctx context.Context) {
	r.writeStepwise(ctx)

	requests := between(group{r.Leader}, r.Shared)
	if !await(ctx, r.pace.elections(1), func() bool { return len(r.gate.waitingRaft(requests)) > 0 }) {
		r.journal.miss("%s sent no request that the lab could delay", r.Leader)
	}
	r.late.delay(LateRequest, r.gate.waitingRaft(requests))
}

// delayReplies delays the replies of the shared nodes to one more write, if the item has late-reply or stale-reply.
func (r *reigns) delayReplies(ctx context.Context) {
	word := cmp.Or(sets.Intersect(r.Item, Item{LateReply, StaleReply})...)
	if word == "" {
		return
	}
	r.writeStepwise(ctx)

	replies := between(r.Shared, group{r.Leader})
	replied := await(ctx, r.pace.elections(1), func() bool {
		r.network.pass(ctx, between(group{r.Leader}, r.Majority))
		return len(r.gate.waitingRaft(replies)) > 0
	})
	if !replied {
		r.journal.miss("%s got no reply that the lab could delay", r.Leader)
	}
	r.late.delay(word, r.gate.waitingRaft(replies))
}

// snapshotBytesMin tells a snapshot from the requests before it, which carry no client's entry.
const snapshotBytesMin = 1024

// interceptSnapshot passes messages until the leader sends something large to a shared node that is behind its snapshot. With late-snapshot,
// this message then becomes late. With interrupt, its receiver is killed while it stores it.
func (r *reigns) interceptSnapshot(ctx context.Context) {
	seen := r.observer.statuses(ctx, r.Majority...)
	behind := sets.Filter(r.Shared, func(node string) bool { return isFarBehind(seen[node], seen[r.Leader]) })
	if len(behind) == 0 {
		r.journal.miss("no follower was behind %s's snapshot", r.Leader)
		return
	}

	follower := behind[0]
	var large []message
	sent := await(ctx, r.pace.elections(2), func() bool {
		requests := r.gate.waitingRaft(between(group{r.Leader}, group{follower}))
		large = sets.Filter(requests, func(m message) bool { return m.size >= snapshotBytesMin })
		if len(large) == 0 {
			r.exchange(ctx)
		}
		return len(large) > 0
	})
	if !sent {
		r.journal.miss("%s sent nothing as large as a snapshot to %s", r.Leader, follower)
		return
	}

	r.observer.installs.expect(follower, seen[r.Leader].Snapshot)
	if r.Item.Has(LateSnapshot) {
		r.late.delay(LateSnapshot, large)
		return
	}

	// One of three fsyncs: to replace two files, a store syncs each of them and their directory.
	r.stopShared(ctx, Order{Does: Interrupt, Call: 1 + r.random.IntN(3)}, func() {})
	r.faults.start(ctx, r.Shared...)
}

// releaseDue delivers the late messages that are due at the end of this reign, and reports whether there were any. These are the messages of
// earlier reigns, and this leader's late requests if it has acknowledged a write, because newer ones have then overtaken them. In a store
// with one stream per peer, nothing can overtake them, so they arrive a term later.
func (r *reigns) releaseDue(ctx context.Context, wrote bool) bool {
	if r.former.Item.Has(Vote) {
		// Without pre-vote, the former candidate goes on to later terms. Wait for that: an old vote does most harm in a term that isn't over.
		r.network.connect(ctx, r.Majority)
		poll(ctx, r.pace.elections(2), func() bool { return r.observer.status(ctx, r.former.Leader).Term >= r.Term })
		r.network.hold(ctx, anyLink)
		r.To = r.journal.now()
	}

	return r.late.release(ctx, func(m lateMessage) bool {
		isOvertaken := wrote && (m.word == LateRequest || m.word == LateSnapshot)
		isOlder := m.reign < len(r.journal.round.Reigns)
		return isOvertaken || isOlder && m.word != StaleReply
	})
}
