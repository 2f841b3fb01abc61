package chain

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"raftlab/chaos/internal/fault/operator"
	"raftlab/chaos/internal/observe/exits"
	"raftlab/chaos/internal/observe/pending"
	"raftlab/chaos/internal/observe/roster"
	"raftlab/harness"
	"raftlab/internal/backend/containers"
	"raftlab/internal/harness/control"
	"raftlab/internal/sets"
)

// This file settles the changes that a chain makes to the members, and undoes them after a round.

const (
	voter   = roster.Voter
	learner = roster.Learner
	outside = roster.Outside

	inDoubt roster.Standing = "in doubt" // a change of the chain may or may not take effect, or the voters may not know it yet
)

// members adds to the roster what the chain has asked for.
type members struct {
	roster    *roster.Roster
	size      int             // the number of nodes at the start of the chain
	witnesses []string        // they had applied nothing then, so they may keep no state
	changes   map[string]bool // the nodes that the chain must restore, and whether each is in doubt
	commands  []*command      // whose effect is not settled, the oldest first

	expelled []string // a leader was asked to remove them
	refused  bool     // the store did not let the chain restore the members

	extraRounds int // repeat a round that a cautious leader has refused
}

func newMembers(r *roster.Roster, nodes []string, seen statuses) members {
	isWitness := func(node string) bool {
		return seen[node].Role != "" && pending.Index(seen[node], pending.Furthest(seen)) == 0
	}
	return members{roster: r, size: len(nodes), witnesses: sets.Filter(nodes, isWitness), changes: map[string]bool{}}
}

func (m *members) of(node string) roster.Standing {
	if m.changes[node] {
		return inDoubt
	}
	return m.roster.Record().Last(node).Standing
}

func (m *members) with(nodes []string, s roster.Standing) []string {
	return sets.Filter(nodes, func(node string) bool { return m.of(node) == s })
}

// isListed reports whether the leader must send entries to the node.
func (m *members) isListed(node string) bool { return m.of(node) == voter || m.of(node) == learner }

func (m *members) changed() bool { return len(m.changes) > 0 }

func (m *members) changedNodes() []string { return slices.Sorted(maps.Keys(m.changes)) }

func (m *members) endedCommands() []*command { return sets.Filter(m.commands, (*command).ended) }

func (c *Chain) voters() []string { return c.members.with(c.Nodes, voter) }

// votersAtWorst returns the possible configuration in which a group has the smallest share of the votes.
func (c *Chain) votersAtWorst(group []string) []string {
	return append(c.voters(), without(c.members.with(c.Nodes, inDoubt), group...)...)
}

// hasQuorum reports whether a group is a majority of each configuration that may be in force.
func (c *Chain) hasQuorum(group []string) bool {
	return c.isMajority(group, c.votersAtWorst(group))
}

func (c *Chain) isMajority(group, voters []string) bool {
	return len(group) == len(c.Nodes) || 2*len(sets.Intersect(voters, group)) > len(voters)
}

// settle ends the doubt about the nodes whose commands had ended before a write that the whole group has applied. A command that has failed
// may still wait in a node or at a cut, unless the group has all nodes.
func (c *Chain) settle(ctx context.Context, ended []*command, group []string) {
	m := &c.members
	for _, node := range m.with(c.Nodes, inDoubt) {
		concerns := func(cmd *command) bool { return cmd.node == node && cmd.changesMembers() }
		commands := sets.Filter(m.commands, concerns)
		isOver := len(commands) > 0 && len(sets.Intersect(commands, ended)) == len(commands)
		if !isOver {
			continue
		}

		last := commands[len(commands)-1]
		mayUndoLast := func(cmd *command) bool { return !cmd.succeeded() && cmd.task != last.task }
		failed := !last.succeeded() || last.isRaced || slices.ContainsFunc(commands, mayUndoLast)
		if failed && len(group) < len(c.Nodes) {
			continue
		}

		isDemotion := last.task == harness.LearnerTask && !failed
		votes, err := c.operator().IsVoter(ctx, c.leader, node)
		if err != nil {
			continue
		}
		if !failed && votes != (last.task == harness.AddTask) {
			if !c.auditChange(ctx, last) {
				continue
			}
			votes = !votes
		}

		standing := outside
		switch {
		case votes && !c.hasArrived(ctx, node, group):
			continue
		case votes:
			standing = voter
		case last.task == harness.AddTask: // it may be a learner that the store promotes by itself, as raftd does
			continue
		case isDemotion && c.hasJoined(ctx, node):
			standing = learner
		}

		m.roster.NoteCommand(c.leader, node, standing, c.now())
		m.changes[node] = false
		m.commands = slices.DeleteFunc(m.commands, concerns)
		if m.isListed(node) {
			c.exits().NoteMember(node)
		}
	}
}

// hasArrived is false for a node that a storm has added, but that has no log yet, or knows only of its removal. It need not vote.
func (c *Chain) hasArrived(ctx context.Context, node string, group []string) bool {
	isEmpty := node == c.named[TheNewNode] && progress(c.latest[node]) == 0
	if !c.plan.HasStorm() || !isEmpty && !slices.Contains(c.members.expelled, node) {
		return true
	}
	return slices.Contains(group, node) && c.awaitFollowers(ctx, []string{node}, c.elections(1), never)
}

// auditChange follows an acknowledged change that the leader does not show, and reports whether it has taken effect late.
func (c *Chain) auditChange(ctx context.Context, cmd *command) bool {
	c.operator().Audit(ctx, cmd.node)
	votes, err := c.operator().IsVoter(ctx, c.leader, cmd.node)
	if err == nil && votes != (cmd.task == harness.AddTask) {
		c.miss("the command %s %s had no effect", cmd.task, cmd.node)
		return false
	}
	return err == nil
}

// awaitVoters gives a store that has demoted a node by itself the time to promote it again, if the next round needs its vote.
func (c *Chain) awaitVoters(ctx context.Context) {
	isShort := func() bool { return len(c.voters()) < NodesMin }
	if c.record.Broken || len(c.Nodes) < NodesMin || !isShort() {
		return
	}

	poll(ctx, c.patience(), func() bool {
		c.operator().AskForVoters(ctx)
		return !isShort() || !c.requireRunning(ctx, c.Nodes)
	})
	c.record.Broken = !c.catchUp(ctx)
}

// hasJoined reports whether a learner has heard of a leader. The command learner of some stores succeeds for any node, but adds none.
func (c *Chain) hasJoined(ctx context.Context, node string) bool {
	knowsTerm := func() bool { return c.lastStatus(ctx, node).Term >= c.latest[c.leader].Term }
	if node == c.named[TheNewNode] && !poll(ctx, c.elections(1), knowsTerm) {
		c.miss("the learner command did not add %s", node)
		return false
	}
	return true
}

// startNewNode is the step start. The node is in doubt, because some join by themselves.
func (c *Chain) startNewNode(ctx context.Context) bool {
	if !c.startEmpty(ctx) {
		c.miss("no spare node was left")
		return false
	}

	poll(ctx, statusMax, func() bool { return c.status(ctx, c.named[TheNewNode]).Role != "" })
	return c.err == nil
}

// startEmpty reports whether a spare node was left.
func (c *Chain) startEmpty(ctx context.Context) bool {
	node, err := c.addNode(ctx)
	if errors.Is(err, containers.ErrNoSpares) {
		return false
	}

	c.fail(err)
	c.named[TheNewNode] = node
	started := Event{What: Start, Node: node}
	c.note(started)
	c.Announce(len(c.record.Rounds), started)
	return true
}

func (c *Chain) addNode(ctx context.Context) (string, error) {
	ctx, cancel := uninterrupted(ctx)
	defer cancel()
	node, err := c.Cluster.(control.ResizableCluster).Add(ctx)
	if node.Name == "" {
		return "", err
	}

	c.Nodes = with(c.Nodes, node.Name)
	c.exits().NoteNewcomer(node.Name)
	c.members.changes[node.Name] = true
	if c.gate != nil {
		c.gate.admit(node.Name)
	}
	c.applyCuts(ctx)
	return node.Name, err
}

func (c *Chain) dropNode(ctx context.Context, node string) error {
	ctx, cancel := uninterrupted(ctx)
	defer cancel()
	c.Nodes = without(c.Nodes, node)
	delete(c.members.changes, node)

	defer c.exits().Begin(exits.Cause{Kind: exits.Kill, Node: node})()
	return c.Cluster.(control.ResizableCluster).Drop(ctx, node)
}

// restoreMax is the time that the fault leave also gives a change.
const restoreMax = time.Minute

// refusal is a command that has not succeeded, however often the chain repeated it.
type refusal struct {
	command string
	since   time.Duration
	err     error
}

func (r refusal) Error() string { return fmt.Sprintf("%s: %v", r.command, r.err) }

// restoreMembers reports whether the cluster has as many voters as before the round, or as many as its spare nodes allow.
func (c *Chain) restoreMembers(ctx context.Context) bool {
	err := c.tryToRestore(ctx, c.patience())
	refused, isRefusal := errors.AsType[refusal](err)
	if !isRefusal || c.err != nil || errors.Is(refused.err, harness.ErrUnsupported) {
		c.fail(err)
		return err == nil
	}

	span := c.newSpan(ctx, c.Nodes)
	span.Interval = control.Interval{From: refused.since, To: c.now()}
	span.Refused = refused.command
	c.record.Spans = append(c.record.Spans, span)
	c.members.refused = ctx.Err() == nil // otherwise, Heal tries again
	return false
}

// tryToRestore gives each change the time `limit`. It can be repeated.
func (c *Chain) tryToRestore(ctx context.Context, limit time.Duration) error {
	m := &c.members
	for m.changed() {
		node := m.changedNodes()[0]
		isSurplus := node == c.named[TheNewNode] && len(c.Nodes) > m.size
		isBanned := c.ReplacesRemoved && slices.Contains(m.expelled, node) && m.of(node) != voter

		task := harness.AddTask
		if isSurplus || isBanned {
			task = harness.RemoveTask
		}
		if err := c.restore(ctx, task, node, limit); err != nil {
			return err
		}
		delete(m.changes, node)

		if task == harness.RemoveTask {
			if err := c.replace(ctx, node); err != nil {
				return err
			}
		}
	}

	m.commands = nil
	m.expelled = nil
	return nil
}

// replace drops a node that is no member, and starts an empty one if the cluster is now too small.
func (c *Chain) replace(ctx context.Context, node string) error {
	if err := c.dropNode(ctx, node); err != nil || len(c.Nodes) >= c.members.size {
		return err
	}

	newcomer, err := c.addNode(ctx)
	if errors.Is(err, containers.ErrNoSpares) {
		return nil
	}
	if err == nil {
		c.note(Event{What: Replace, Node: node, Peer: newcomer})
	}
	return err
}

// learnerRemovals is how often the chain tries to remove a learner. The command member does not show one.
const learnerRemovals = 3

// restore repeats add or remove until the leader shows its effect. Other nodes may have a configuration that was overwritten.
func (c *Chain) restore(ctx context.Context, task harness.Task, node string, limit time.Duration) error {
	change := operator.Change{Task: task, Node: node}
	sender := c.operator()
	sender.TryMax = changeMax

	switch {
	case task == harness.AddTask:
		c.revive(ctx, node)
		sender.Meanwhile = func(ctx context.Context) {
			c.revive(ctx, node)
			c.operator().Meanwhile(ctx)
		}
	case c.members.of(node) == learner:
		change.TriesMin = learnerRemovals
	default:
		change.TriesMin = 1
	}

	since := c.now()
	limited, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	err := sender.Complete(limited, &change, nil)
	if err == nil && task == harness.AddTask {
		c.exits().NoteMember(node)
	}

	switch {
	case err == nil:
		return nil
	case task == harness.RemoveTask && node == c.currentLeader(ctx): // a correct leader may refuse that
		return fmt.Errorf("%s did not remove itself, and the lab could not transfer leadership: %w", node, err)
	}
	return refusal{command: fmt.Sprintf("%s %s", task, node), since: since, err: err}
}
