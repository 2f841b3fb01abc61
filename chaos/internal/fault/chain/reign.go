package chain

import (
	"context"
	"slices"
	"strings"

	"raftlab/internal/sets"
	"raftlab/internal/sleep"
)

// firstMajority returns the leader with just enough followers, or nil if steps have left too few.
func (c *Chain) firstMajority(ctx context.Context) []string {
	if len(c.round().Met) > 1 {
		c.inject(ctx, Heal, c.Nodes)
		c.currentLeader(ctx)
	}

	voters := c.voters()
	if len(voters) < NodesMin || !slices.Contains(voters, c.leader) {
		c.miss("the scenario needs three voters, one of which is the leader")
		return nil
	}
	c.electors = voters
	followers := c.shuffled(without(voters, c.leader))
	return append(followers[:len(voters)/2], c.leader)
}

// runReign executes one item, and returns the next majority. It returns nil if this one has elected nobody.
func (c *Chain) runReign(ctx context.Context, item Item, majority []string) (next []string) {
	majority = sets.Intersect(c.Nodes, majority)
	c.control(ctx, majority)
	c.start(ctx, majority)
	c.round().Reigns = append(c.round().Reigns, Reign{Item: item, Majority: majority, From: c.now()})

	if !c.elect(ctx) {
		// The last item only checks what the others have done. After a removal, it may be right that nobody wins.
		if c.nextItem() != nil {
			c.miss("%s elected no leader", strings.Join(majority, " and "))
		}
		return nil
	}

	r := c.reign()
	r.Shared = c.chooseShared()
	next = append(without(c.electors, majority...), r.Shared...)
	if item.Has(Stay) {
		next = majority
	}

	c.begin(ctx)
	wrote := c.lead(ctx)
	c.requireNewTerm(ctx)
	c.stopAtDisk(ctx)
	c.delayReplies(ctx)

	// While no majority can talk, the former leader does not learn that it is deposed.
	c.holdAll(ctx)
	r.To = c.now()
	c.testFormerLeader(ctx, wrote)
	c.control(ctx, next)
	c.cutOff(ctx, without(majority, next...))
	return next
}

// chooseShared prefers the nodes that were shared before. They are the only ones that have heard from each leader.
func (c *Chain) chooseShared() []string {
	r := c.reign()
	followers := c.shuffled(without(r.Majority, r.Leader))
	again := sets.Intersect(followers, c.previous().Shared)
	choices := append(again, without(followers, again...)...)
	if r.Item.Has(Self) {
		choices = slices.Insert(choices, 0, r.Leader)
	}
	return choices[:2*len(r.Majority)-len(c.electors)]
}

// begin does what belongs between the election and the leader's first message.
func (c *Chain) begin(ctx context.Context) {
	r := c.reign()
	if r.Item.Has(Back) && slices.Contains(c.previous().Majority, r.Leader) {
		c.miss("%s was elected in term %d, instead of a returning node", r.Leader, r.Term)
	}
	c.releaseLate(ctx, func(m lateMessage) bool { return m.word == StaleReply && m.To == r.Leader })

	if r.Item.Has(Narrow) {
		c.narrow(ctx)
	}
	if r.Item.Has(RemoveEarly) {
		c.remove(ctx, RemoveEarly)
	}
	if r.Item.Has(LateSnapshot, Interrupt) {
		c.awaitSnapshotRequest(ctx)
	}
	if c.nextItem().Has(Rival) {
		c.startRival(ctx)
	}
}

// startRival lets the election timers of the killed nodes run ahead of the shared node's, which a restart or a message will reset.
// The lead is shorter than an election timeout, so the shared node stays in its term.
func (c *Chain) startRival(ctx context.Context) {
	c.start(ctx, c.killed())
	sleep.For(ctx, c.elections(1)/4)
}

// narrow takes one voter away from the leader. It is a member in each configuration that the chain has asked for.
func (c *Chain) narrow(ctx context.Context) {
	r := c.reign()
	voters := without(r.Shared, c.members.changedNodes()...)
	if len(voters) == 0 {
		c.miss("%s had no voter that is a member of both configurations", r.Leader)
		return
	}

	r.Majority = without(r.Majority, voters[0])
	c.control(ctx, r.Majority)
	c.note(Event{What: Narrow, Node: voters[0]})
}

// lead lets the leader work for the length of the item, and reports whether it has acknowledged a write.
func (c *Chain) lead(ctx context.Context) (wrote bool) {
	r := c.reign()
	switch r.Item[0] {
	case Vote, Elected:
		return false
	case Probe:
		c.leadForMessages(ctx, 2)
		return false
	case Append:
		c.write(ctx, r.Leader, 1+c.Random.IntN(2))
		c.leadForMessages(ctx, 1+c.Random.IntN(4))
		return false
	case Commit:
		c.leadUntilCommit(ctx)
		return false
	}

	early := c.readLatest(ctx, r.Leader, readsEarly)
	sleep.For(ctx, reaction)
	c.connect(ctx, r.Majority)
	c.awaitAnswers(ctx, early)

	blocked := r.Item.Has(Narrow, LateSnapshot) // a correct store may commit nothing
	if blocked {
		wrote = c.writeAll(ctx, r.Leader, 1)
	} else {
		wrote = poll(ctx, c.elections(2), func() bool { return c.serves(ctx, r.Leader) })
	}
	if len(c.installs) > 0 {
		c.statuses(ctx, r.Majority) // before the follower takes a snapshot of its own
	}
	if wrote {
		wrote = c.serve(ctx)
		blocked = blocked || r.Item.Has(LateRequest)
	}

	if !wrote && !blocked {
		c.miss("%s acknowledged no write in term %d", r.Leader, r.Term)
		c.keepStall(ctx)
	}
	return wrote
}

// keepStall follows a leader that did not serve. Its majority stays alone, because the other nodes could repair what the rule of progress
// must see. If it does not recover, the chain ends.
func (c *Chain) keepStall(ctx context.Context) {
	r := c.reign()
	if ctx.Err() != nil || !c.hasQuorum(r.Majority) {
		return
	}

	c.releaseLate(ctx, func(m lateMessage) bool { return within(r.Majority)(m.Link) })
	c.connect(ctx, r.Majority)
	if !c.requireWrite(ctx, r.Majority) {
		c.stop()
	}
}

// serve is the part of lead after the first acknowledged write.
func (c *Chain) serve(ctx context.Context) bool {
	r := c.reign()
	if r.Item.Has(Shrink) {
		c.shrink(ctx)
	}
	if r.Item.Has(Remove, RemoveTwo) {
		c.awaitCaution(ctx)
	}

	switch r.Item[0] {
	case Serve:
		c.useAll(ctx, r.Leader, 2)
		c.writeAll(ctx, r.Leader, 10+c.Random.IntN(12))
	case Snapshot:
		c.leadUntilSnapshot(ctx)
	}

	if r.Item.Has(LateRequest) {
		c.delayRequests(ctx)
	}
	return c.writeLast(ctx)
}

// writeLast stops the messages when the first of several writes is acknowledged. The followers then have this entry, but do not know that
// it is committed, and the leader has entries that they lack.
func (c *Chain) writeLast(ctx context.Context) bool {
	r := c.reign()
	c.control(ctx, r.Majority)

	writes := c.write(ctx, r.Leader, 1)
	sleep.For(ctx, reaction)
	writes = append(writes, c.write(ctx, r.Leader, c.Random.IntN(3))...)

	await(ctx, answerMax, func() bool {
		if writes.anySucceeded() || writes.ended() {
			return true
		}
		c.pass(ctx, within(r.Majority))
		return false
	})
	return writes.anySucceeded()
}

func (c *Chain) leadForMessages(ctx context.Context, rounds int) {
	r := c.reign()
	sleep.For(ctx, reaction)
	for range rounds {
		await(ctx, c.elections(1), func() bool { return c.pass(ctx, within(r.Majority)) })
	}
}

// roundsForOldEntries is enough to find where two logs differ and to send one batch, unless a store goes back entry by entry.
const roundsForOldEntries = 16

// leadUntilCommit gives the leader no write at first, because the dangerous commit is one without an entry of its own term. A correct
// store that appends no such entry by itself needs the write.
func (c *Chain) leadUntilCommit(ctx context.Context) {
	r := c.reign()
	index := progress(c.status(ctx, r.Leader))
	acknowledged := c.clients.collect()

	rounds := 0
	committed := await(ctx, c.electionMax(), func() bool {
		if len(c.gate.waiting(within(r.Majority))) == 0 {
			return c.clients.collect() > acknowledged
		}

		status := c.status(ctx, r.Leader)
		if status.Term > r.Term {
			c.miss("%s lost term %d before it committed anything", r.Leader, r.Term)
			return true
		}
		if progress(status) > index || c.clients.collect() > acknowledged {
			return true
		}

		if !c.pass(ctx, within(r.Majority)) {
			return false
		}
		rounds++
		if rounds%roundsForOldEntries == 0 {
			c.write(ctx, r.Leader, 1)
		}
		return false
	})

	if !committed {
		c.miss("%s committed nothing in term %d", r.Leader, r.Term)
		c.keepStall(ctx)
	}
}

// testFormerLeader reads at the leader of the previous reign, before and after it continues or gets its late messages.
func (c *Chain) testFormerLeader(ctx context.Context, wrote bool) {
	r := c.reign()
	former := c.previous()
	deposed := former.Leader != "" && !slices.Contains(r.Majority, former.Leader) && !former.Item.Has(Vote, Kill)
	if r.Item.Has(Narrow) && wrote {
		c.awaitRival(ctx)
	}

	var reads batch
	if deposed && wrote {
		reads = c.readLatest(ctx, former.Leader, 1)
		sleep.For(ctx, reaction)
	}
	if reads.sent() {
		c.note(Event{What: Read, Node: former.Leader})
	} else if r.Item.Has(Read) {
		c.miss("no client read from a deposed leader; the workload must be able to read what it has written")
	}

	resumed := c.resume(ctx, c.Nodes)
	arrived := c.releaseDue(ctx, wrote)
	if reads.sent() && (resumed || arrived) {
		reads = c.readLatest(ctx, former.Leader, 1)
		sleep.For(ctx, reaction)
	}
	if r.Item.Has(Read) { // the next majority must not overtake the stale answer of a slow store
		await(ctx, sampling, reads.ended)
	}
}

// awaitRival gives the other nodes the time to elect a leader too, after less than a majority has committed a write.
func (c *Chain) awaitRival(ctx context.Context) {
	r := c.reign()
	others := without(c.electors, r.Majority...)
	c.control(ctx, r.Majority)
	poll(ctx, c.elections(6), func() bool {
		rival := c.statuses(ctx, others).leader(others)
		return rival != "" && c.serves(ctx, rival)
	})
}

// cutOff does what belongs to the time in which the leader has lost its majority, and does not know it yet.
func (c *Chain) cutOff(ctx context.Context, leaving []string) {
	r := c.reign()
	if r.Item.Has(Pile) {
		c.pile(ctx, r.Leader)
	}
	if r.Item.Has(Remove, RemoveTwo) {
		c.remove(ctx, Remove)
	}
	if r.Item.Has(RemoveTwo) {
		c.remove(ctx, Remove)
	}

	if r.Item.Has(Kill) {
		c.inject(ctx, Kill, leaving)
	}
	if r.Item.Has(Pause) {
		c.inject(ctx, Pause, leaving)
	}
	if r.Item.Has(Restart) {
		c.hit(ctx, Order{Step: Step{Does: Restart}, Nodes: r.Shared}) // the next reign starts them
	}
}
