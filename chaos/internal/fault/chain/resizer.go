package chain

import (
	"context"
	"errors"
	"fmt"
	"time"

	"raftlab/chaos/internal/fault/operator"
	"raftlab/chaos/internal/observe/exits"
	"raftlab/harness"
	"raftlab/internal/backend/containers"
	"raftlab/internal/harness/control"
)

// restoreMax is the time limit for undoing a change in Chain.Heal. The fault leave has the same.
const restoreMax = time.Minute

// resizer starts and drops nodes, and undoes the membership changes of a round. It has no state of its own: it updates the view's nodes,
// and tells members.
type resizer struct {
	journal   *journal
	view      *view
	network   *network
	members   *members
	processes *processes
	observer  *observer
	progress  *progress
	commands  *commands
}

// startEmpty starts the node that a plan calls new, and reports whether a spare node was left.
func (r *resizer) startEmpty(ctx context.Context) bool {
	node, err := r.addNode(ctx)
	if errors.Is(err, containers.ErrNoSpares) {
		return false
	}

	r.journal.fail(err)
	r.view.named[TheNewNode] = node
	started := Event{What: Start, Node: node}
	r.journal.note(started)
	r.commands.record(len(r.journal.Rounds), started)
	return true
}

// addNode starts an empty node. It is in doubt from the start, because some stores let it join by itself.
func (r *resizer) addNode(ctx context.Context) (string, error) {
	ctx, cancel := uninterrupted(ctx)
	defer cancel()
	node, err := r.processes.cluster.(control.ResizableCluster).Add(ctx)
	if node.Name == "" {
		return "", err
	}

	r.view.nodes = with(r.view.nodes, node.Name)
	r.processes.exits.NoteNewcomer(node.Name)
	r.members.doubt(node.Name)
	r.network.admit(ctx, node.Name)
	return node.Name, err
}

func (r *resizer) dropNode(ctx context.Context, node string) error {
	ctx, cancel := uninterrupted(ctx)
	defer cancel()
	r.view.nodes = r.view.except(node)

	defer r.processes.exits.Begin(exits.Cause{Kind: exits.Kill, Node: node})()
	return r.processes.cluster.(control.ResizableCluster).Drop(ctx, node)
}

// refusal is the error of a command that has not succeeded, however often the chain repeated it.
type refusal struct {
	command string
	since   time.Duration
	err     error
}

func (r refusal) Error() string { return fmt.Sprintf("%s: %v", r.command, r.err) }

// restoreMembers undoes the membership changes of a round, and reports whether the cluster has as many voters as before, or as many as its
// spare nodes allow. If the store refuses, that is no error of the lab: it becomes a Span, for the liveness check.
func (r *resizer) restoreMembers(ctx context.Context) bool {
	err := r.tryToRestore(ctx, r.progress.patience())
	refused, isRefusal := errors.AsType[refusal](err)
	if !isRefusal || r.journal.err != nil || errors.Is(refused.err, harness.ErrUnsupported) {
		r.journal.fail(err)
		return err == nil
	}

	span := r.progress.newSpan(ctx, r.view.nodes)
	span.Interval = control.Interval{From: refused.since, To: r.journal.now()}
	span.Refused = refused.command
	r.journal.Spans = append(r.journal.Spans, span)
	r.members.noteRefusal(ctx.Err() == nil)
	return false
}

// tryToRestore makes each changed node a voter again, or removes it for good. The time limit applies to each change. It can be repeated.
func (r *resizer) tryToRestore(ctx context.Context, limit time.Duration) error {
	m := r.members
	for m.changed() {
		node := m.changedNodes()[0]
		isSurplus := node == r.view.newNode() && len(r.view.nodes) > m.size

		task := harness.AddTask
		if isSurplus || m.isBanned(node) && m.of(node) != voter {
			task = harness.RemoveTask
		}
		if err := r.restore(ctx, task, node, limit); err != nil {
			return err
		}
		m.forget(node)

		if task == harness.RemoveTask {
			if err := r.replace(ctx, node); err != nil {
				return err
			}
		}
	}

	m.forgetCommands()
	return nil
}

// replace drops a node that is no member, and starts an empty one if the cluster is now too small.
func (r *resizer) replace(ctx context.Context, node string) error {
	if err := r.dropNode(ctx, node); err != nil || len(r.view.nodes) >= r.members.size {
		return err
	}

	newcomer, err := r.addNode(ctx)
	if errors.Is(err, containers.ErrNoSpares) {
		return nil
	}
	if err == nil {
		r.journal.note(Event{What: Replace, Node: node, Peer: newcomer})
	}
	return err
}

// learnerRemovals is how often the chain tries to remove a learner. It cannot see the effect, because the member command shows only voters.
const learnerRemovals = 3

// restore repeats add or remove until the leader shows its effect. Other nodes may have a configuration that was overwritten.
func (r *resizer) restore(ctx context.Context, task harness.Task, node string, limit time.Duration) error {
	change := operator.Change{Task: task, Node: node}
	sender := r.commands.operator()
	sender.TryMax = changeMax

	switch {
	case task == harness.AddTask:
		r.processes.revive(ctx, node)
		sender.Meanwhile = func(ctx context.Context) {
			r.processes.revive(ctx, node)
			r.commands.operator().Meanwhile(ctx)
		}
	case r.members.of(node) == learner:
		change.TriesMin = learnerRemovals
	default:
		change.TriesMin = 1
	}

	since := r.journal.now()
	limited, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	err := sender.Complete(limited, &change, nil)
	if err == nil && task == harness.AddTask {
		r.processes.exits.NoteMember(node)
	}

	switch {
	case err == nil:
		return nil
	case task == harness.RemoveTask && node == r.observer.currentLeader(ctx): // a correct leader may refuse that
		return fmt.Errorf("%s did not remove itself, and the lab could not transfer leadership: %w", node, err)
	}
	return refusal{command: fmt.Sprintf("%s %s", task, node), since: since, err: err}
}
