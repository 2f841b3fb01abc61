package chain

import (
	"context"
	"slices"

	"raftlab/chaos/internal/observe/pending"
	"raftlab/harness"
	"raftlab/internal/sets"
)

// settler requires full progress from the cluster, and then decides the outcome of membership changes. The two belong together, because
// only a later commit proves that a change has either taken effect or never will. It has no state of its own: it tells members.
type settler struct {
	journal   *journal
	view      *view
	pace      *pace
	members   *members
	processes *processes
	observer  *observer
	progress  *progress
	commands  *commands
}

// requireProgress reports whether some connected nodes have acknowledged a write and answered a read, and each member among them has caught
// up. If not, no further round runs. It sends no more writes to help a follower, because the next snapshot could hide that it was stuck.
func (s *settler) requireProgress(ctx context.Context, nodes group) bool {
	ended := sets.Filter(s.members.commands, (*command).ended)
	endSpan := s.progress.beginSpan(ctx, nodes)

	followers := sets.Filter(nodes, s.members.isListed)
	givesUp := func() bool {
		s.commands.operator().AskForVoters(ctx)
		return !s.processes.requireRunning(ctx, nodes...)
	}
	advanced := s.progress.awaitService(ctx, nodes, pending.Write, pending.Read) &&
		s.progress.awaitFollowers(ctx, followers, s.progress.patience(), givesUp)

	endSpan()
	if !advanced {
		s.journal.exhausted = true
		return false
	}

	for _, node := range s.members.all(inDoubt) {
		changes := s.members.changesOf(node)
		if len(changes) > 0 && len(sets.Except(changes, ended)) == 0 {
			s.settle(ctx, node, changes, nodes)
		}
	}
	return ctx.Err() == nil
}

// settle decides the standing of a node in doubt by asking the leader, and records it in members. Call it only if the node's changes had
// all ended before a write that the connected nodes have applied. The node stays in doubt if its standing can still change.
func (s *settler) settle(ctx context.Context, node string, changes []*command, connected group) {
	last := changes[len(changes)-1]
	mayUndoLast := func(cmd *command) bool { return !cmd.succeeded() && cmd.task != last.task }
	failed := !last.succeeded() || last.isRaced || slices.ContainsFunc(changes, mayUndoLast)
	if failed && len(connected) < len(s.view.nodes) { // a failed command may still wait in another node, or at a cut
		return
	}

	isAdd := last.task == harness.AddTask
	votes, err := s.commands.operator().IsVoter(ctx, s.view.leader, node)
	if err != nil {
		return
	}
	if !failed && votes != isAdd {
		if !s.auditChange(ctx, last) {
			return
		}
		votes = isAdd
	}

	standing := outside
	switch {
	case votes && !s.hasArrived(ctx, node, connected):
		return
	case votes:
		standing = voter
	case isAdd: // it may be a learner that the store promotes by itself, as raftd does
		return
	case last.task == harness.LearnerTask && !failed && s.hasJoined(ctx, node):
		standing = learner
	}

	s.members.settle(node, standing, s.journal.now())
	if s.members.isListed(node) {
		s.processes.exits.NoteMember(node)
	}
}

// auditChange waits for an acknowledged membership change that the leader doesn't show yet, and reports whether it has taken effect late.
func (s *settler) auditChange(ctx context.Context, cmd *command) bool {
	sender := s.commands.operator()
	sender.Audit(ctx, cmd.node)
	votes, err := sender.IsVoter(ctx, s.view.leader, cmd.node)
	if err == nil && votes != (cmd.task == harness.AddTask) {
		s.journal.miss("the command %s had no effect", cmd)
		return false
	}
	return err == nil
}

// hasArrived reports whether an added voter can be expected to vote. After a storm, it may have no log yet, or know only of its earlier
// removal, so it must catch up first.
func (s *settler) hasArrived(ctx context.Context, node string, connected group) bool {
	isEmpty := node == s.view.newNode() && committed(s.observer.latest[node]) == 0
	if !s.journal.plan.HasStorm() || !isEmpty && !s.members.expelled.has(node) {
		return true
	}
	return connected.has(node) && s.progress.awaitFollowers(ctx, group{node}, s.pace.elections(1), never)
}

// hasJoined reports whether a learner has heard from a leader. In some stores, the learner command succeeds for any node, but adds none.
func (s *settler) hasJoined(ctx context.Context, node string) bool {
	knowsTerm := func() bool { return s.observer.lastStatus(ctx, node).Term >= s.observer.latest[s.view.leader].Term }
	if node == s.view.newNode() && !poll(ctx, s.pace.elections(1), knowsTerm) {
		s.journal.miss("the learner command did not add %s", node)
		return false
	}
	return true
}
