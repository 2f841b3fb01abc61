package chain

import (
	"context"
	"time"

	"raftlab/chaos/internal/fault/operator"
	"raftlab/harness"
	"raftlab/internal/sleep"
	"raftlab/internal/virtual/bubble"
)

const (
	// commandMax is the time limit of a command, which a leader without a majority would never answer.
	commandMax = 3 * time.Second
	// changeMax is the time limit in a healed cluster, where a command may wait until a node has caught up.
	changeMax = 15 * time.Second
)

// commands sends administrative commands through package operator. It has no state of its own: it registers each command with members.
type commands struct {
	base   operator.Operator            // see Config.Operator
	record func(round int, e Event) int // see Config.Announce

	journal   *journal
	view      *view
	clients   *clients
	late      *lateMessages
	faults    *faults
	network   *network
	members   *members
	processes *processes
	observer  *observer
	injector  *injector
	progress  *progress
}

// operator returns an operator that respects the chain's faults while it waits. Other goroutines may only call its method Send.
func (c *commands) operator() operator.Operator {
	o := c.base
	o.TryMax = commandMax
	o.Statuses = func(ctx context.Context) map[string]harness.Status {
		return c.observer.statuses(ctx, c.processes.healthy(ctx)...)
	}
	o.Depose = c.depose
	o.Meanwhile = func(ctx context.Context) {
		c.processes.requireRunning(ctx, c.view.nodes...)
		c.clients.probe(ctx, c.observer.currentLeader(ctx)) // some leaders accept a change only after a commit of their own
	}
	return o
}

// depose isolates a leader until the others have elected a new one.
func (c *commands) depose(ctx context.Context, leader string) {
	others := without(c.processes.healthy(ctx), leader)
	if c.journal.reign != nil || c.clients.dismissed || !c.members.hasQuorum(others) {
		return
	}

	c.injector.inject(ctx, Cut, leader)
	c.progress.requireWrite(ctx, others)
	c.injector.inject(context.WithoutCancel(ctx), Heal, leader)
}

// isIntact reports whether the cluster is as it was before the round, with no fault and no membership change. Commands must then succeed.
func (c *commands) isIntact(ctx context.Context) bool {
	isHealthy := c.journal.reign == nil && len(c.processes.healthy(ctx)) == len(c.view.nodes)
	isDisturbed := len(c.faults.fast()) > 0 || len(c.late.waiting) > 0 || c.faults.isImpaired()
	return isHealthy && !isDisturbed && c.members.isIntact()
}

// takesSnapshots reports whether the store has a snapshot command.
func (c *commands) takesSnapshots() bool { return operator.TakesSnapshots(c.base.System) }

// note records the event of a step's command, and returns it.
func (c *commands) note(word Word, at, node string) Event {
	event := Event{What: word, Node: at, Peer: node}
	switch {
	case word == Remove:
		event.What = Expel
	case word == Transfer && !harness.Performs(c.base.System, harness.TransferTask):
		event.Peer = "a node of its choice"
	}
	c.journal.note(event)
	return event
}

// announce creates and registers the command of an event. It is about the given node.
func (c *commands) announce(e Event, node string) *command {
	cmd := &command{task: taskOf(e), at: e.Node, node: node}
	if cmd.task != operator.Snapshot { // a snapshot is no fault
		cmd.part = c.record(len(c.journal.Rounds), e)
	}
	c.members.noteCommand(cmd)
	return cmd
}

// launch sends an announced command in the background. members.awaitCommands waits for the goroutine.
func (c *commands) launch(ctx context.Context, cmd *command) {
	sender := c.operator()
	go func() {
		bubble.Apart(sender.Cluster, string(cmd.task), cmd.node)
		ctx := context.WithoutCancel(ctx)
		began := time.Now()
		err := sender.Send(ctx, cmd.request())
		if err != nil && time.Since(began) < tick { // the client may have kept a connection from before a power cut
			err = sender.Send(ctx, cmd.request())
		}
		cmd.result.Store(&err)
	}()
}

// ask starts a command that a fault may block, and doesn't wait for its answer.
func (c *commands) ask(ctx context.Context, e Event, node string) *command {
	c.members.awaitTurn(ctx, e, node)
	cmd := c.announce(e, node)
	c.launch(ctx, cmd)
	return cmd
}

// insist sends a command that no fault can block, and repeats it until it succeeds or the operator gives up.
func (c *commands) insist(ctx context.Context, e Event, node string) *command {
	isRoutine := c.isIntact(ctx) && taskOf(e) != harness.AddTask && c.members.of(node) == voter
	c.members.awaitTurn(ctx, e, node)
	cmd := c.announce(e, node)

	request := cmd.request()
	request.Routine = isRoutine
	cmd.result.Store(new(c.operator().Insist(ctx, request)))
	return cmd
}

// runStep executes the step add, learner, remove or transfer. If a fault may block the command, the next steps overlap with it.
func (c *commands) runStep(ctx context.Context, word Word, at, node string) {
	if at == "" || c.faults.killed().has(at) {
		c.journal.miss("no node could receive the %s command", word)
		return
	}
	if !c.members.isSafe(word, node) {
		c.journal.miss("the %s command was not safe for %s", word, node)
		return
	}

	if word == Remove { // a leader sends nothing to a node that it has removed, so a cut of that node would get no evidence
		c.network.awaitMessage(ctx, node)
	}
	event := c.note(word, at, node)

	healthy := c.processes.healthy(ctx)
	isReachable := healthy.has(node) && (word == Add || c.members.of(node) == voter)
	needsNode := word == Add || word == Transfer
	mayBlock := !healthy.has(at) || !c.members.hasQuorum(healthy) || needsNode && !isReachable

	var cmd *command
	if mayBlock {
		cmd = c.ask(ctx, event, node)
		isAnswered := await(ctx, c.network.arrival(), cmd.ended)
		if !isAnswered || word == Transfer { // a plan may well aim at a transfer that fails
			return
		}
	} else {
		cmd = c.insist(ctx, event, node)
		c.journal.round.noteAnswer(cmd)
	}

	if !cmd.succeeded() {
		c.journal.miss("%s did not execute %s %s: %v", at, word, node, cmd.err())
	}
}

// noteAnswer records the result of a command, unless it was about its own receiver, which a correct store may refuse.
func (r *Round) noteAnswer(cmd *command) {
	if cmd.at == cmd.node {
		return
	}

	answer := Answer{Command: Word(cmd.task)}
	if !cmd.succeeded() {
		answer.Error = cmd.err().Error()
	}
	r.Answers = append(r.Answers, answer)
}

// awaitCaution waits until a new leader is old enough to accept a membership change, if the store is cautious (Record.Cautious). The wait
// is needed because a change at an isolated leader gets only one try.
func (c *commands) awaitCaution(ctx context.Context) {
	if c.journal.Cautious {
		sleep.For(ctx, operator.CautionMax)
	}
}

// awaitRetransmission lets TCP deliver the commands that nodes have forwarded during a storm, so that the next commit settles them.
func (c *commands) awaitRetransmission(ctx context.Context) {
	if c.members.changed() && c.journal.plan.HasStorm() {
		sleep.For(ctx, c.faults.backOff())
	}
}
