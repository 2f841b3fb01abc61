package chain

import (
	"cmp"
	"context"
	"math/rand/v2"
	"slices"
)

// Chain executes a plan in rounds, and lets the cluster recover after each. One goroutine calls Run, and then Heal.
// It has no state of its own: it hands each item to steps, reigns or storm.
type Chain struct {
	earlier *Record // see Config.Earlier
	random  *rand.Rand

	journal   *journal
	view      *view
	clients   *clients
	late      *lateMessages
	faults    *faults
	network   *network
	members   *members
	processes *processes
	observer  *observer
	progress  *progress
	commands  *commands
	settler   *settler
	resizer   *resizer
	steps     *steps
	reigns    *reigns
	storm     *storm
}

// Run executes the plan several times. A round whose situation doesn't arise is inconclusive. That is no error: the record says why.
func (c *Chain) Run(ctx context.Context, rounds int) (*Record, error) {
	j := c.journal
	ctx, j.stop = context.WithCancel(ctx)
	defer j.stop()
	c.network.installGate(ctx)
	c.clients.direct(ctx)

	obstacle := c.prepare(ctx)
	for len(j.Rounds) < rounds+j.extraRounds && !j.exhausted {
		c.awaitVoters(ctx)
		obstacle = cmp.Or(obstacle, c.obstacle())
		j.beginRound()
		if obstacle != "" {
			j.miss("%s", obstacle)
			break
		}

		c.runRound(ctx)
		j.round.To = j.now()
		if ctx.Err() != nil {
			j.miss("the scenario was stopped")
			break
		}

		hasLivelock := j.exhausted && c.progress.flooded // a second wait would cost more than the first
		j.Broken = hasLivelock || !c.catchUp(ctx)
		for _, node := range c.observer.installs.missing(c.view.nodes) {
			j.miss("%s caught up without the leader's snapshot; configure the store to keep fewer entries behind its snapshot", node)
		}
		j.Broken = j.Broken || !c.auditCommands(ctx)
	}

	j.Broken = j.Broken || j.err != nil
	return &j.Record, j.err
}

// Heal undoes all that Run has left: faults, membership changes and nodes that are down. It can be repeated.
func (c *Chain) Heal(ctx context.Context) error {
	c.journal.err = nil
	c.healFaults(ctx)
	c.network.restore(ctx)

	c.clients.dismiss()
	c.members.awaitCommands(ctx)
	if c.members.changed() && !c.members.unrestorable {
		c.journal.fail(c.resizer.tryToRestore(ctx, restoreMax))
	}
	for _, node := range c.view.nodes {
		c.processes.revive(ctx, node)
	}
	return c.journal.err
}

// prepare copies the measurements of an earlier chain into the journal, finds the leader, and checks that the cluster serves. If the
// earlier chain left the cluster broken, it returns that as the reason why no round can run.
func (c *Chain) prepare(ctx context.Context) (obstacle string) {
	j := c.journal
	if e := c.earlier; e != nil {
		j.Record = Record{Election: e.Election, SnapshotEvery: e.SnapshotEvery, NoSnapshots: e.NoSnapshots, Cautious: e.Cautious, Broken: e.Broken}
	}
	if j.Broken {
		return "the cluster had not recovered from earlier faults"
	}

	seen := c.observer.statusesSince(ctx, j.now()-2*reaction)
	c.members.findWitnesses(seen)
	c.view.leader = seen.leader(c.view.nodes)

	hasJustServed := c.earlier != nil && c.view.leader != ""
	j.Broken = !hasJustServed && !c.catchUp(ctx)
	return ""
}

// obstacle says why the next round cannot run. It is empty if it can.
func (c *Chain) obstacle() string {
	switch {
	case c.journal.Broken:
		return "the connected nodes had no leader that reports a term and accepts writes, or a follower did not catch up"
	case c.members.lacksVoters():
		return "the cluster had fewer than three voters"
	}
	return ""
}

// awaitVoters gives a store that has demoted a node by itself the time to promote it again, if the next round needs its vote.
func (c *Chain) awaitVoters(ctx context.Context) {
	if c.journal.Broken || len(c.view.nodes) < NodesMin || !c.members.lacksVoters() {
		return
	}

	poll(ctx, c.progress.patience(), func() bool {
		c.commands.operator().AskForVoters(ctx)
		return !c.members.lacksVoters() || !c.processes.requireRunning(ctx, c.view.nodes...)
	})
	c.journal.Broken = !c.catchUp(ctx)
}

// runRound executes the items of the plan, and leaves their faults in force.
func (c *Chain) runRound(ctx context.Context) {
	j := c.journal
	c.observer.installs.reset()
	if j.plan.Needs(Commands) {
		c.commands.awaitCaution(ctx)
	}
	if j.plan.HasSteps() { // otherwise the shuffle would change which nodes a seed draws for the reigns
		c.view.assignLetters(shuffled(c.random, without(c.members.voters(), c.view.leader)))
	}

	for goesOn := true; goesOn && j.nextItem() != nil; {
		goesOn = c.runNext(ctx) && ctx.Err() == nil
	}

	if len(c.late.waiting) > 0 {
		j.miss("there was no opportunity to deliver the late message to %s", c.late.waiting[0].To)
	}
	if endedInReign := c.reigns.end(); !endedInReign {
		j.noteAt(Heal, c.view.nodes.among(slices.Concat(c.network.unreachable(), c.faults.fast()))...)
	}
}

// runNext executes a storm, a step or a reign, and reports whether the round can go on.
func (c *Chain) runNext(ctx context.Context) bool {
	j := c.journal
	if timed := j.plan[len(j.round.Met):].leadingStorm(); len(timed) > 0 {
		c.reigns.leave(ctx)
		c.storm.run(ctx, timed, c.random.Uint64())
		return true
	}

	item := j.nextItem()
	j.beginItem()
	if step, ok := item.Step(); ok {
		c.reigns.leave(ctx)
		return c.steps.run(ctx, step)
	}
	return c.reigns.run(ctx, item)
}

// leadersAfterHeal limits how often catchUp begins again, because the statuses may never agree on one leader.
const leadersAfterHeal = 5

// catchUp heals all faults, and restores the members. It reports whether all nodes then follow a leader that serves.
func (c *Chain) catchUp(ctx context.Context) bool {
	c.healFaults(ctx)
	if c.members.changed() {
		c.commands.awaitRetransmission(ctx)
		c.members.awaitCommands(ctx)
		c.settler.requireProgress(ctx, c.view.nodes) // a new commit decides the outcome of all older changes
		c.commands.operator().AuditAgreement(ctx)
		if !c.resizer.restoreMembers(ctx) {
			return false
		}
	}

	// A node that returns with a higher term can depose the first leader that it finds.
	for range leadersAfterHeal {
		if !c.settler.requireProgress(ctx, c.view.nodes) {
			return false
		}
		if c.observer.nextSamples(ctx).leader(c.view.nodes) == c.view.leader {
			break
		}
	}

	c.members.awaitCommands(ctx)
	return c.processes.requireRunning(ctx, c.view.nodes...)
}

func (c *Chain) healFaults(ctx context.Context) {
	c.late.abandon()
	c.network.forgetCuts()
	c.network.applyCuts(ctx)
	c.faults.end(ctx, c.faults.inForce)
}

// auditCommands tries the snapshot and transfer commands after a round. They can reveal damage in the memory of a node before a restart
// in the next round repairs it. The checks read their results. It reports whether the cluster still serves.
func (c *Chain) auditCommands(ctx context.Context) (serves bool) {
	if !c.commands.isIntact(ctx) {
		return true
	}

	sender := c.commands.operator()
	sender.Depose = nil
	mayFailSnapshot := func(s Step) bool { return s.Does == Fail || s.Timed && s.Does == Compact }
	if slices.ContainsFunc(c.journal.plan.Actions(), mayFailSnapshot) {
		sender.AuditSnapshots(ctx, false)
	}

	serves = true
	sender.AuditTransfers(ctx, func(ctx context.Context) bool {
		serves = c.settler.requireProgress(ctx, c.view.nodes)
		return serves
	})
	return serves
}
