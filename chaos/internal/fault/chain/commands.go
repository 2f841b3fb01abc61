package chain

import (
	"cmp"
	"context"
	"slices"
	"sync/atomic"
	"time"

	"raftlab/chaos/internal/fault/operator"
	"raftlab/harness"
	"raftlab/internal/sleep"
	"raftlab/internal/virtual/bubble"
)

// This file gives the nodes the commands of an operator.

const (
	// commandMax ends a command at a leader that cannot commit it.
	commandMax = 3 * time.Second
	// changeMax is for a command in a healed cluster, which may wait until a node has caught up.
	changeMax = 15 * time.Second
)

// command may take effect at any time until a later entry is committed.
type command struct {
	task     harness.Task
	at, node string
	part     int  // see operator.Request.Part
	isRaced  bool // a contrary command was still open when it began
	// needsBothNodes is true for a command of a storm that may explain a Deadlock.
	needsBothNodes bool
	result         atomic.Pointer[error] // nil while the command runs
}

func (c *command) ended() bool { return c.result.Load() != nil }

func (c *command) changesMembers() bool {
	return c.task != harness.TransferTask && c.task != operator.Snapshot
}

func (c *command) succeeded() bool { return c.ended() && *c.result.Load() == nil }

// operator is for the goroutine of the chain.
func (c *Chain) operator() operator.Operator {
	o := c.Operator
	o.TryMax = commandMax
	o.Statuses = func(ctx context.Context) map[string]harness.Status { return c.statuses(ctx, c.healthy(ctx)) }
	o.Depose = c.depose
	o.Meanwhile = func(ctx context.Context) {
		c.requireRunning(ctx, c.Nodes)
		c.probe(ctx, []string{c.currentLeader(ctx)}) // some leaders accept a change only after a commit of their own
	}
	return o
}

// depose cuts a leader off until the others have elected one.
func (c *Chain) depose(ctx context.Context, leader string) {
	others := without(c.healthy(ctx), leader)
	if c.majority != nil || c.clients.dismissed || !c.hasQuorum(others) {
		return
	}

	c.inject(ctx, Cut, []string{leader})
	c.requireWrite(ctx, others)
	c.inject(context.WithoutCancel(ctx), Heal, []string{leader})
}

// awaitTurn is for a staged command. Among those of one kind, only different removals overlap.
func (c *Chain) awaitTurn(ctx context.Context, task harness.Task, at, node string) {
	for _, earlier := range c.members.commands {
		if earlier.task == task && (task != harness.RemoveTask || earlier.node == node && earlier.at == at) {
			await(ctx, answerMax, earlier.ended)
		}
	}
}

// taskOf returns the command that an event stands for.
func taskOf(e Event) harness.Task {
	if Removals.Has(e.What) {
		return harness.RemoveTask
	}
	return harness.Task(e.What)
}

// announce records the command of an event, and puts the node that it concerns in doubt.
func (c *Chain) announce(e Event, node string) *command {
	task := taskOf(e)
	cmd := &command{task: task, at: e.Node, node: node}
	if task != operator.Snapshot { // it disturbs nothing
		cmd.part = c.Announce(len(c.record.Rounds), e)
	}

	m := &c.members
	cmd.isRaced = slices.ContainsFunc(m.commands, func(other *command) bool {
		return other.changesMembers() && other.node == node && other.task != task && !other.ended()
	})

	m.commands = append(m.commands, cmd)
	if cmd.changesMembers() {
		m.changes[node] = true
	}
	if task == harness.RemoveTask {
		m.expelled = with(m.expelled, node)
	}
	return cmd
}

// ask starts a command, and does not wait for it.
func (c *Chain) ask(ctx context.Context, e Event, node string) *command {
	c.awaitTurn(ctx, taskOf(e), e.Node, node)
	cmd := c.announce(e, node)
	c.launch(ctx, cmd)
	return cmd
}

func (c *Chain) launch(ctx context.Context, cmd *command) {
	sender := c.operator()
	request := operator.Request{Name: cmd.task, At: cmd.at, Other: cmd.node, Part: cmd.part}

	go func() { // awaitCommands waits for the result
		bubble.Apart(c.Cluster, string(cmd.task), cmd.node)
		ctx := context.WithoutCancel(ctx)
		began := time.Now()
		err := sender.Send(ctx, request)
		if err != nil && time.Since(began) < tick { // the client may have kept a connection from before a power cut
			err = sender.Send(ctx, request)
		}
		cmd.result.Store(&err)
	}()
}

// insist repeats a command that no fault can block.
func (c *Chain) insist(ctx context.Context, e Event, node string) *command {
	task := taskOf(e)
	isRoutine := c.isWhole(ctx) && task != harness.AddTask && c.members.of(node) == voter
	c.awaitTurn(ctx, task, e.Node, node)
	cmd := c.announce(e, node)
	err := c.operator().Insist(ctx, operator.Request{Name: task, At: e.Node, Other: node, Routine: isRoutine, Part: cmd.part})
	cmd.result.Store(&err)
	return cmd
}

// isWhole reports whether the cluster is as before the round.
func (c *Chain) isWhole(ctx context.Context) bool {
	isHealthy := c.majority == nil && len(c.healthy(ctx)) == len(c.Nodes) && len(c.fast())+len(c.late) == 0 && !c.isImpaired()
	ownLearners := without(c.members.with(c.Nodes, learner), c.members.changedNodes()...)
	hasItsVoters := len(c.Nodes) == c.members.size && len(c.voters())+len(ownLearners) == len(c.Nodes)
	return isHealthy && hasItsVoters
}

// awaitCommands returns when no command runs.
func (c *Chain) awaitCommands(ctx context.Context) {
	for _, cmd := range c.members.commands {
		await(ctx, answerMax, cmd.ended)
	}
}

// awaitChangesAt gives some nodes a moment to answer their changes of the members. A fault elsewhere may block one for longer.
func (c *Chain) awaitChangesAt(ctx context.Context, nodes []string) {
	isOpen := func(cmd *command) bool { return cmd.changesMembers() && slices.Contains(nodes, cmd.at) && !cmd.ended() }
	await(ctx, statusMax, func() bool { return !slices.ContainsFunc(c.members.commands, isOpen) })
}

// arrival is the time in which a command reaches its node.
func (c *Chain) arrival() time.Duration {
	if c.gate == nil { // the command may start a program in a container
		return statusMax
	}
	return asking
}

// runCommand is the step of a command. If a fault may block the command, the next steps overlap with it.
func (c *Chain) runCommand(ctx context.Context, s Step, node string) {
	at := c.resolve(ctx, cmp.Or(s.At, TheLeader))
	if at == "" || slices.Contains(c.killed(), at) {
		c.miss("no node could receive the %s command", s.Does)
		return
	}
	if !c.isSafe(s.Does, node) {
		c.miss("the %s command was not safe for %s", s.Does, node)
		return
	}

	if s.Does == Remove {
		c.awaitMessageAtCut(ctx, node)
	}

	event := c.noteCommand(s.Does, at, node)

	healthy := c.healthy(ctx)
	isReachable := slices.Contains(healthy, node) && (s.Does == Add || c.members.of(node) == voter)
	needsNode := s.Does == Add || s.Does == Transfer
	mayBlock := !slices.Contains(healthy, at) || !c.hasQuorum(healthy) || needsNode && !isReachable

	var cmd *command
	if mayBlock {
		cmd = c.ask(ctx, event, node)
		isAnswered := await(ctx, c.arrival(), cmd.ended)
		if !isAnswered || s.Does == Transfer { // a transfer that fails is a situation of its own
			return
		}
	} else {
		cmd = c.insist(ctx, event, node)
		c.noteAnswer(cmd)
	}

	if err := *cmd.result.Load(); err != nil {
		c.miss("%s did not execute %s %s: %v", at, s.Does, node, err)
	}
}

// isSafe reports whether a competent operator might give a command.
func (c *Chain) isSafe(word Word, node string) bool {
	takesLastVote := (word == Remove || word == Learner) && len(without(c.voters(), node)) == 0
	bringsBack := word != Remove && word != Transfer && c.ReplacesRemoved && slices.Contains(c.members.expelled, node)
	return !takesLastVote && !bringsBack
}

func (c *Chain) noteCommand(word Word, at, node string) Event {
	event := Event{What: word, Node: at, Peer: node}
	switch {
	case word == Remove:
		event.What = Expel
	case word == Transfer && !harness.Performs(c.System, harness.TransferTask):
		event.Peer = "a node of its choice"
	}
	c.note(event)
	return event
}

// awaitMessageAtCut gives the cut of a node its evidence, because a leader sends nothing to a node that it has removed.
func (c *Chain) awaitMessageAtCut(ctx context.Context, node string) {
	isCutOff := slices.ContainsFunc(c.cuts, func(cut cut) bool { return cut.node == node })
	if c.gate != nil && isCutOff {
		await(ctx, sampling, func() bool { return len(c.gate.waiting(touching(node))) > 0 })
	}
}

// noteAnswer leaves out a command about the leader itself, which a correct store may refuse.
func (c *Chain) noteAnswer(cmd *command) {
	if !cmd.ended() || cmd.at == cmd.node {
		return
	}

	answer := Answer{Command: Word(cmd.task)}
	if err := *cmd.result.Load(); err != nil {
		answer.Error = err.Error()
	}
	c.round().Answers = append(c.round().Answers, answer)
}

// chooseRemoval is for a reign. It prefers a node that is cut off, and still a member. The result is empty if no node leads.
func (c *Chain) chooseRemoval(ctx context.Context) string {
	r := c.reign()
	choices := append(without(without(c.electors, r.Majority...), r.Shared...), r.Shared...)
	choices = slices.Concat(without(choices, c.members.expelled...), choices)
	if c.status(ctx, r.Leader).Role != "leader" {
		c.miss("%s lost leadership before it could remove a node", r.Leader)
		return ""
	}
	return choices[0]
}

// remove waits only until the command has reached the leader. A correct one may refuse it.
func (c *Chain) remove(ctx context.Context, word Word) {
	isFirst := !c.members.changed()
	node := c.chooseRemoval(ctx)
	if node == "" {
		return
	}
	event := Event{What: word, Node: c.reign().Leader, Peer: node}
	cmd := c.ask(ctx, event, node)
	c.note(event)

	// Only a cautious leader has a reason to refuse the first change of a round.
	refused := await(ctx, c.arrival(), cmd.ended) && !cmd.succeeded()
	if refused && word == Remove && isFirst {
		c.miss("%s refused to remove %s: %v", cmd.at, cmd.node, *cmd.result.Load())
		if !c.record.Cautious && !c.plan.HasSteps() {
			c.record.Cautious = true
			c.members.extraRounds = 1
		}
	}
}

// awaitCaution gives a cautious leader its healthy time in advance, because a change behind a cut cannot be repeated.
func (c *Chain) awaitCaution(ctx context.Context) {
	if c.record.Cautious {
		sleep.For(ctx, operator.CautionMax)
	}
}

// shrink waits until the change is committed.
func (c *Chain) shrink(ctx context.Context) {
	node := c.chooseRemoval(ctx)
	if node == "" {
		return
	}

	event := Event{What: Shrink, Node: c.reign().Leader, Peer: node}
	cmd := c.insist(ctx, event, node)
	if !cmd.succeeded() {
		c.miss("%s did not remove %s: %v", cmd.at, cmd.node, *cmd.result.Load())
		return
	}
	c.note(event)
}
