package chain

import (
	"context"
	"maps"
	"slices"
	"time"

	"raftlab/chaos/internal/observe/pending"
	"raftlab/chaos/internal/observe/roster"
	"raftlab/harness"
	"raftlab/internal/sets"
)

const (
	voter   = roster.Voter
	learner = roster.Learner
	outside = roster.Outside

	inDoubt roster.Standing = "in doubt" // a change may or may not take effect, or the voters may not know of it yet
)

// members knows the Raft configuration. The run's roster says what the store has shown, and members adds the commands that the chain has
// sent. A command puts its node in doubt until the settler has decided its outcome, and marks it as changed until the resizer has undone it.
type members struct {
	changes      map[string]bool // has a key for each changed node, which is true while the node is in doubt
	commands     []*command      // whose outcome is not settled, the oldest first
	expelled     group           // the nodes that a leader was asked to remove
	witnesses    group           // the nodes that had applied nothing at the start of the chain, so they may keep no data
	unrestorable bool            // the store has refused to undo a change, or a changed node has crashed

	size            int  // the number of nodes at the start of the chain
	replacesRemoved bool // see Config.ReplacesRemoved
	roster          *roster.Roster
	view            *view
}

func newMembers(r *roster.Roster, v *view, replacesRemoved bool) *members {
	return &members{changes: map[string]bool{}, size: len(v.nodes), replacesRemoved: replacesRemoved, roster: r, view: v}
}

// findWitnesses finds the nodes that have applied nothing at the start of the chain, and so may be witnesses that store no data.
func (m *members) findWitnesses(seen statuses) {
	m.witnesses = sets.Filter(m.view.nodes, func(node string) bool {
		return seen[node].Role != "" && pending.Index(seen[node], pending.Furthest(seen)) == 0
	})
}

// of returns whether a node is a voter, a learner, outside of the cluster, or in doubt.
func (m *members) of(node string) roster.Standing {
	if m.changes[node] {
		return inDoubt
	}
	return m.roster.Record().Last(node).Standing
}

// all returns the nodes with this standing.
func (m *members) all(s roster.Standing) group {
	return sets.Filter(m.view.nodes, func(node string) bool { return m.of(node) == s })
}

func (m *members) voters() group { return m.all(voter) }

// lacksVoters reports whether there are too few voters for a round.
func (m *members) lacksVoters() bool { return len(m.voters()) < NodesMin }

// isListed reports whether the leader must send entries to the node.
func (m *members) isListed(node string) bool { return m.of(node) == voter || m.of(node) == learner }

func (m *members) changed() bool { return len(m.changes) > 0 }

func (m *members) changedNodes() group { return slices.Sorted(maps.Keys(m.changes)) }

// isIntact reports whether the cluster has its original size, and all nodes vote except the learners that the store has chosen itself.
func (m *members) isIntact() bool {
	ownLearners := without(m.all(learner), m.changedNodes()...)
	return len(m.view.nodes) == m.size && len(m.voters())+len(ownLearners) == m.size
}

// votersAtWorst returns the possible configuration in which some nodes have the smallest share of the votes.
func (m *members) votersAtWorst(nodes group) group {
	return append(m.voters(), without(m.all(inDoubt), nodes...)...)
}

// hasQuorum reports whether the nodes are a majority of each configuration that may be in force.
func (m *members) hasQuorum(nodes group) bool { return m.isMajority(nodes, m.votersAtWorst(nodes)) }

func (m *members) isMajority(nodes, voters group) bool {
	return len(nodes) == len(m.view.nodes) || 2*len(voters.among(nodes)) > len(voters)
}

// isSafe reports whether a competent operator might give a command: it must leave a voter, and not bring back a node that is to be replaced.
func (m *members) isSafe(word Word, node string) bool {
	takesLastVote := (word == Remove || word == Learner) && len(without(m.voters(), node)) == 0
	bringsBack := word != Remove && word != Transfer && m.isBanned(node)
	return !takesLastVote && !bringsBack
}

// isBanned reports whether a node was removed, and must not return.
func (m *members) isBanned(node string) bool { return m.replacesRemoved && m.expelled.has(node) }

// noteCommand registers a command that is about to be sent.
func (m *members) noteCommand(cmd *command) {
	cmd.isRaced = slices.ContainsFunc(m.commands, func(other *command) bool {
		return other.changes(cmd.node) && other.task != cmd.task && !other.ended()
	})

	m.commands = append(m.commands, cmd)
	if cmd.changesMembers() {
		m.doubt(cmd.node)
	}
	if cmd.task == harness.RemoveTask {
		m.expelled = with(m.expelled, cmd.node)
	}
}

func (m *members) doubt(node string) { m.changes[node] = true }

// settle ends the doubt about a node, whose standing the leader has shown at the given time.
func (m *members) settle(node string, standing roster.Standing, at time.Duration) {
	m.roster.NoteCommand(m.view.leader, node, standing, at)
	m.changes[node] = false
	m.commands = sets.Except(m.commands, m.changesOf(node))
}

// changesOf returns the unsettled membership changes of a node.
func (m *members) changesOf(node string) []*command {
	return sets.Filter(m.commands, func(cmd *command) bool { return cmd.changes(node) })
}

// forget clears a node's mark as changed, after the resizer has undone the change.
func (m *members) forget(node string) { delete(m.changes, node) }

// forgetCommands drops all commands, after the resizer has undone all changes.
func (m *members) forgetCommands() {
	m.commands = nil
	m.expelled = nil
}

// noteCrash gives up on restoring the members if a changed node has crashed, because to add it again, Chain.Heal would restart it.
func (m *members) noteCrash(node string) {
	m.unrestorable = m.unrestorable || m.changedNodes().has(node)
}

// noteRefusal records that the store has refused to undo a change. Unless that is final, Chain.Heal tries again.
func (m *members) noteRefusal(isFinal bool) { m.unrestorable = isFinal }

// awaitCommands returns when all commands have ended.
func (m *members) awaitCommands(ctx context.Context) {
	for _, cmd := range m.commands {
		await(ctx, answerMax, cmd.ended)
	}
}

// awaitChangesAt gives some nodes a moment to answer their membership changes. A fault elsewhere may block one for longer.
func (m *members) awaitChangesAt(ctx context.Context, nodes group) {
	isOpen := func(cmd *command) bool { return cmd.changesMembers() && nodes.has(cmd.at) && !cmd.ended() }
	await(ctx, statusMax, func() bool { return !slices.ContainsFunc(m.commands, isOpen) })
}

// awaitTurn waits until the earlier commands of the event's kind have ended. Only different removals may overlap.
func (m *members) awaitTurn(ctx context.Context, e Event, node string) {
	for _, earlier := range m.commands {
		if earlier.task == taskOf(e) && (earlier.task != harness.RemoveTask || earlier.node == node && earlier.at == e.Node) {
			await(ctx, answerMax, earlier.ended)
		}
	}
}
