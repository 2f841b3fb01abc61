package chain

import (
	"context"
	"math/rand/v2"
	"slices"
	"strings"

	"raftlab/internal/sets"
	"raftlab/internal/sleep"
)

// reigns executes the items of a plan that are reigns. In each, a bare majority elects a leader, which works for the item's length and is
// then isolated. The next majority consists of the other voters and the shared nodes.
type reigns struct {
	*Reign       // the record of the current reign
	former Reign // that of the one before it; empty at the start of a round

	next     group    // the majority of the next reign; nil unless the last item was a reign
	electors group    // the voters before the first reign, from which all majorities come
	renamed  []string // the files at whose renames earlier rounds have killed a node

	random    *rand.Rand
	journal   *journal
	view      *view
	pace      *pace
	clients   *clients
	gate      *gate
	late      *lateMessages
	faults    *faults
	network   *network
	members   *members
	processes *processes
	observer  *observer
	injector  *injector
	progress  *progress
	commands  *commands
	snapshots *snapshots
}

// run executes one item, and reports whether the round can go on. It cannot if the majority has elected nobody.
func (r *reigns) run(ctx context.Context, item Item) bool {
	if r.next == nil && !r.chooseFirstMajority(ctx) {
		return false
	}

	majority := r.view.nodes.among(r.next)
	r.next = nil
	r.network.connectStepwise(ctx, majority)
	r.faults.start(ctx, majority...)
	r.Reign, r.former = r.journal.beginReign(item, majority)
	defer r.journal.endReign()

	e := election{
		Reign: r.Reign, former: r.former, campaigns: newCampaigns(r.former.Term),
		journal: r.journal, pace: r.pace, gate: r.gate, late: r.late, network: r.network,
		processes: r.processes, observer: r.observer, progress: r.progress,
	}
	if !e.run(ctx, r.members.changed()) {
		// The last item only checks what the others have done. After a removal, it may be right that nobody wins.
		if r.journal.nextItem() != nil {
			r.journal.miss("%s elected no leader", strings.Join(majority, " and "))
		}
		return false
	}

	r.view.leader = r.Leader
	r.Shared = r.chooseShared()
	r.next = append(without(r.electors, majority...), r.Shared...)
	if item.Has(Stay) {
		r.next = majority
	}

	r.beforeFirstMessage(ctx)
	wrote := r.lead(ctx)
	e.requireNewTerm(ctx)
	r.stopAtDisk(ctx)
	r.delayReplies(ctx)

	// While all messages wait, the former leader cannot learn that it is deposed.
	r.network.hold(ctx, anyLink)
	r.To = r.journal.now()
	r.testFormerLeader(ctx, wrote)

	r.network.connectStepwise(ctx, r.next)
	r.afterIsolation(ctx, without(majority, r.next...))
	return true
}

// leave turns the partition of the last reign into cuts, which steps can heal one by one. Call it before a step or a storm.
func (r *reigns) leave(ctx context.Context) {
	if r.next != nil {
		r.network.isolate(ctx, Cut, r.view.except(r.next...)...)
		r.next = nil
	}
}

// end resets the reigns after a round, and reports whether its last item was a complete reign.
func (r *reigns) end() bool {
	wasReign := r.next != nil
	r.next = nil
	return wasReign
}

// chooseFirstMajority takes the leader with just enough followers. It reports false if earlier steps have left too few voters.
func (r *reigns) chooseFirstMajority(ctx context.Context) bool {
	if r.journal.item() > 0 {
		r.injector.inject(ctx, Heal, r.view.nodes...)
		r.observer.currentLeader(ctx)
	}

	r.electors = r.members.voters()
	if len(r.electors) < NodesMin || !r.electors.has(r.view.leader) {
		r.journal.miss("the scenario needs three voters, one of which is the leader")
		return false
	}

	followers := shuffled(r.random, without(r.electors, r.view.leader))
	r.next = append(followers[:len(r.electors)/2], r.view.leader)
	return true
}

// chooseShared returns the nodes that this majority shares with the next. It prefers those that were shared before, because only they have
// heard from each leader.
func (r *reigns) chooseShared() group {
	followers := shuffled(r.random, without(r.Majority, r.Leader))
	choices := sets.Union(followers.among(r.former.Shared), followers)
	if r.Item.Has(Self) {
		choices = slices.Insert(choices, 0, r.Leader)
	}
	return choices[:2*len(r.Majority)-len(r.electors)]
}

// beforeFirstMessage executes the words that belong between the election and the leader's first message.
func (r *reigns) beforeFirstMessage(ctx context.Context) {
	if r.Item.Has(Back) && slices.Contains(r.former.Majority, r.Leader) {
		r.journal.miss("%s was elected in term %d, instead of a returning node", r.Leader, r.Term)
	}
	r.late.release(ctx, func(m lateMessage) bool { return m.word == StaleReply && m.To == r.Leader })

	if r.Item.Has(Narrow) {
		r.narrow(ctx)
	}
	if r.Item.Has(RemoveEarly) {
		r.remove(ctx, RemoveEarly)
	}
	if r.Item.Has(LateSnapshot, Interrupt) {
		r.interceptSnapshot(ctx)
	}

	// A rival needs a head start on the shared node, whose election timer a restart or a message will reset. The head start is shorter than
	// an election timeout, so the shared node stays in its term.
	if r.journal.nextItem().Has(Rival) {
		r.faults.start(ctx, r.faults.killed()...)
		sleep.For(ctx, r.pace.elections(1)/4)
	}
}

// narrow takes one voter away from the leader. It picks one that is a member in each configuration that the chain has asked for.
func (r *reigns) narrow(ctx context.Context) {
	voters := without(r.Shared, r.members.changedNodes()...)
	if len(voters) == 0 {
		r.journal.miss("%s had no voter that is a member of both configurations", r.Leader)
		return
	}

	r.Majority = without(r.Majority, voters[0])
	r.network.connectStepwise(ctx, r.Majority)
	r.journal.noteAt(Narrow, voters[0])
}

// testFormerLeader tries to get a stale read from the leader of the previous reign, if the current one has acknowledged a write. It reads
// both before and after the former leader resumes or gets its late messages.
func (r *reigns) testFormerLeader(ctx context.Context, wrote bool) {
	if r.Item.Has(Narrow) && wrote {
		r.awaitSecondLeader(ctx)
	}

	var reads batch
	read := func() {
		reads = r.clients.readLatest(ctx, r.former.Leader, 1)
		sleep.For(ctx, reaction)
	}

	isDeposed := r.former.Leader != "" && !slices.Contains(r.Majority, r.former.Leader) && !r.former.Item.Has(Vote, Kill)
	if isDeposed && wrote {
		read()
	}
	if reads.sent() {
		r.journal.noteAt(Read, r.former.Leader)
	} else if r.Item.Has(Read) {
		r.journal.miss("no client read from a deposed leader; the workload must be able to read what it has written")
	}

	resumed := r.faults.endIn(ctx, Paused, r.view.nodes...)
	arrived := r.releaseDue(ctx, wrote)
	if reads.sent() && (resumed || arrived) {
		read()
	}
	if r.Item.Has(Read) { // the next majority must not overtake the stale answer of a slow store
		await(ctx, sampling, reads.ended)
	}
}

// awaitSecondLeader follows a write that less than a majority has committed. It gives the other nodes the time to elect a leader too.
func (r *reigns) awaitSecondLeader(ctx context.Context) {
	others := without(r.electors, r.Majority...)
	r.network.connectStepwise(ctx, r.Majority)
	poll(ctx, r.pace.elections(6), func() bool {
		second := r.observer.statuses(ctx, others...).leader(others)
		return second != "" && r.clients.serves(ctx, second)
	})
}

// afterIsolation executes the words for the time in which the leader has lost its majority, but doesn't know it yet.
func (r *reigns) afterIsolation(ctx context.Context, isolated group) {
	if r.Item.Has(Pile) {
		r.clients.pile(ctx, r.journal, r.Leader)
	}
	if r.Item.Has(Remove, RemoveTwo) {
		r.remove(ctx, Remove)
	}
	if r.Item.Has(RemoveTwo) {
		r.remove(ctx, Remove)
	}

	if r.Item.Has(Kill) {
		r.injector.inject(ctx, Kill, isolated...)
	}
	if r.Item.Has(Pause) {
		r.injector.inject(ctx, Pause, isolated...)
	}
	if r.Item.Has(Restart) {
		r.injector.hit(ctx, Order{Does: Restart, Nodes: r.Shared}) // this only kills them: the next reign starts them
	}
}
