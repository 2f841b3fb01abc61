package chain

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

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
	result   atomic.Pointer[error] // nil while the command runs
}

func (c *command) ended() bool { return c.result.Load() != nil }

func (c *command) succeeded() bool { return c.ended() && *c.result.Load() == nil }

// perform executes a task at one node, with the user's command or else with the adapter of the system.
func (c *Chain) perform(ctx context.Context, task harness.Task, at, node string, limit time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	if harness.Performs(c.System, task) {
		system, _ := harness.Capability[harness.Administrator](c.System)
		return system.Perform(ctx, c.Cluster, task, at, node)
	}

	endpoint, err := c.Cluster.Endpoint(ctx, at)
	if err != nil {
		return err
	}
	if system, ok := harness.Capability[harness.Transferrer](c.System); ok && task == harness.TransferTask {
		return system.Transfer(ctx, endpoint)
	}

	system, hasAdapter := harness.Capability[harness.Membership](c.System)
	nodes := c.Cluster.Nodes()
	n := slices.IndexFunc(nodes, func(n harness.Node) bool { return n.Name == node })
	switch {
	case !hasAdapter || n < 0:
	case task == harness.AddTask:
		return system.Admit(ctx, endpoint, nodes[n])
	case task == harness.RemoveTask:
		return system.Expel(ctx, endpoint, nodes[n].Address)
	case task == harness.MemberTask:
		configuration, err := system.Configuration(ctx, endpoint)
		if member, _ := configuration.At(nodes[n].Address); !member.Voter {
			return cmp.Or(err, errors.New("no voter"))
		}
		return nil
	}
	return fmt.Errorf("%w: %s has no command %s", harness.ErrUnsupported, c.System.Name(), task)
}

// isVoter asks the leader. A failure means "no" only if the command works for the leader itself before and after it.
func (c *Chain) isVoter(ctx context.Context, node string) (bool, error) {
	for range 2 {
		if c.perform(ctx, harness.MemberTask, c.leader, node, commandMax) == nil {
			return true, nil
		}
		if err := c.perform(ctx, harness.MemberTask, c.leader, c.leader, commandMax); err != nil {
			return false, err
		}
	}
	return false, nil
}

// ask starts a command, and does not wait for it.
func (c *Chain) ask(ctx context.Context, task harness.Task, at, node string) *command {
	m := &c.members
	for _, earlier := range m.commands { // among the commands of one kind, only different removals overlap
		if earlier.task == task && (task != harness.RemoveTask || earlier.node == node && earlier.at == at) {
			await(ctx, answerMax, earlier.ended)
		}
	}

	cmd := &command{task: task, at: at, node: node}
	m.commands = append(m.commands, cmd)
	if task != harness.TransferTask {
		m.changes[node] = inDoubt
	}
	if task == harness.RemoveTask {
		m.expelled = with(m.expelled, node)
		m.mayEnd = with(m.mayEnd, node)
	}

	go func() { // awaitCommands waits for the result
		bubble.Apart(c.Cluster, string(task), node)
		ctx := context.WithoutCancel(ctx)
		began := time.Now()
		err := c.perform(ctx, task, at, node, commandMax)
		if err != nil && time.Since(began) < tick { // the client may have kept a connection from before a power cut
			err = c.perform(ctx, task, at, node, commandMax)
		}
		cmd.result.Store(&err)
	}()
	return cmd
}

// awaitCommands returns when no command runs.
func (c *Chain) awaitCommands(ctx context.Context) {
	for _, cmd := range c.members.commands {
		await(ctx, answerMax, cmd.ended)
	}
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
		c.miss("no node could get the command %s", s.Does)
		return
	}
	takesLastVote := (s.Does == Remove || s.Does == Learner) && len(without(c.voters(), node)) == 0
	bringsBack := s.Does != Remove && s.Does != Transfer && c.ReplacesRemoved && slices.Contains(c.members.expelled, node)
	if takesLastVote || bringsBack {
		c.miss("the command %s was not safe for %s", s.Does, node)
		return
	}

	event := Event{What: s.Does, Node: at, Peer: node}
	switch {
	case s.Does == Remove:
		event.What = Expel
	case s.Does == Transfer && !harness.Performs(c.System, harness.TransferTask):
		event.Peer = "a node of its choice"
	}
	c.note(event)

	healthy := c.healthy(ctx)
	isReachable := slices.Contains(healthy, node) && (s.Does == Add || c.members.of(node) == voter)
	needsNode := s.Does == Add || s.Does == Transfer

	cmd := c.ask(ctx, harness.Task(s.Does), at, node)
	mayBlock := !slices.Contains(healthy, at) || !c.hasQuorum(healthy) || needsNode && !isReachable
	if mayBlock {
		refused := await(ctx, c.arrival(), cmd.ended) && !cmd.succeeded()
		if refused && s.Does != Transfer { // a transfer that fails is a situation of its own
			c.miss("%s refused %s %s: %v", at, s.Does, node, *cmd.result.Load())
		}
		return
	}

	// A leader may refuse a node that has just started.
	began := time.Now()
	for try := 1; await(ctx, answerMax, cmd.ended) && !cmd.succeeded(); try++ {
		triedEnough := try >= changeTries && time.Since(began) > commandMax
		if s.Does != Add || triedEnough {
			c.miss("%s did not execute %s %s: %v", at, s.Does, node, *cmd.result.Load())
			break
		}
		sleep.For(ctx, statusMax)
		cmd = c.ask(ctx, cmd.task, c.currentLeader(ctx), node)
	}
	c.noteAnswer(cmd)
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

const changeTries = 3

// askToRemove is for a reign. It prefers a node that is cut off, and still a member. The result is nil if no node leads.
func (c *Chain) askToRemove(ctx context.Context) *command {
	r := c.reign()
	choices := append(without(without(c.electors, r.Majority...), r.Shared...), r.Shared...)
	choices = slices.Concat(without(choices, c.members.expelled...), choices)
	if c.status(ctx, r.Leader).Role != "leader" {
		c.miss("%s no longer led when it was to remove a node", r.Leader)
		return nil
	}
	return c.ask(ctx, harness.RemoveTask, r.Leader, choices[0])
}

// remove waits only until the command has reached the leader. A correct one may refuse it.
func (c *Chain) remove(ctx context.Context, word Word) {
	isFirst := !c.members.changed()
	cmd := c.askToRemove(ctx)
	if cmd == nil {
		return
	}
	c.note(Event{What: word, Node: cmd.at, Peer: cmd.node})

	// The leader has no reason to refuse the first change of a round, so the command itself may be wrong.
	refused := await(ctx, c.arrival(), cmd.ended) && !cmd.succeeded()
	if refused && word == Remove && isFirst {
		c.miss("%s refused to remove %s: %v", cmd.at, cmd.node, *cmd.result.Load())
	}
}

// shrink waits until the change is committed.
func (c *Chain) shrink(ctx context.Context) {
	cmd := c.askToRemove(ctx)
	if cmd == nil || !await(ctx, answerMax, cmd.ended) {
		return
	}

	if !cmd.succeeded() {
		c.miss("%s did not remove %s: %v", cmd.at, cmd.node, *cmd.result.Load())
		return
	}
	c.note(Event{What: Shrink, Node: cmd.at, Peer: cmd.node})
}
