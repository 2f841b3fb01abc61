package chain

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"raftlab/chaos/internal/observe/exits"
	"raftlab/harness"
	"raftlab/internal/harness/control"
	"raftlab/internal/sets"
)

// processes knows which nodes are running, and restarts those that have exited for an expected reason. It has no state of its own: it
// asks the backend, the run's log of exits, and the faults in force.
type processes struct {
	cluster harness.Cluster
	exits   *exits.Log

	journal *journal
	view    *view
	faults  *faults
	network *network
	members *members
}

// healthy returns the nodes that are running and can reach each other.
func (p *processes) healthy(ctx context.Context) group {
	return p.running(ctx, p.view.except(p.network.unreachable()...)...)
}

// running returns those of the nodes that aren't killed or paused, and haven't exited as expected. A crash is left to requireRunning.
func (p *processes) running(ctx context.Context, nodes ...string) group {
	return sets.Filter(without(nodes, p.faults.nodesIn(Ended, Paused)...), func(node string) bool {
		return !p.exits.Last(ctx, node).IsAllowed() || !p.hasExited(ctx, node)
	})
}

func (p *processes) hasExited(ctx context.Context, node string) bool {
	probe, err := p.cluster.Probe(ctx, node)
	return err == nil && probe.State == harness.Exited
}

// requireRunning stops the chain if one of the nodes has crashed, and reports whether the chain goes on. After an expected exit, the node
// restarts: at once, or when its fault heals, or when it is added to the cluster again.
func (p *processes) requireRunning(ctx context.Context, nodes ...string) bool {
	for _, node := range without(nodes, p.faults.killed()...) {
		if !p.hasExited(ctx, node) {
			continue
		}
		if p.isHalted() {
			return false
		}

		exit := p.exits.Last(ctx, node)
		awaitsAdd := exit.Cause.IsOfMembership() && !p.members.isListed(node)
		if !exit.IsExplained() {
			p.members.noteCrash(node)
			p.journal.fail(fmt.Errorf("%s exited unexpectedly", node))
		} else if !p.faults.adoptExit(node) && !awaitsAdd {
			p.revive(ctx, node)
		}
	}
	return ctx.Err() == nil
}

// isHalted reports whether the lab has killed all nodes, as it does to end a run in virtual time early.
func (p *processes) isHalted() bool {
	exact, ok := p.cluster.(control.Exact)
	return ok && exact.Broken() != nil
}

// revive starts a node that is down, unless it has crashed.
func (p *processes) revive(ctx context.Context, node string) {
	ctx, cancel := uninterrupted(ctx)
	defer cancel()

	p.faults.start(ctx, node)
	if !p.hasExited(ctx, node) || !p.exits.Last(ctx, node).IsExplained() {
		return
	}

	defer p.exits.NoteStart(ctx, node)()
	if err := p.cluster.Start(ctx, node); err != nil {
		p.journal.fail(fmt.Errorf("start %s: %w", node, err))
	}
}

// nodeOf returns the node that a name in a plan stands for, going by the last known leader. It is empty if there is no such node.
func (p *processes) nodeOf(ctx context.Context, name Word) string {
	switch name {
	case TheLeader:
		return p.view.leader
	case AFollower:
		followers := without(p.healthy(ctx).among(p.members.voters()), p.view.leader)
		for _, letter := range slices.Backward(letters) {
			if node := p.view.named[letter]; followers.has(node) {
				return node
			}
		}
		return cmp.Or(followers...)
	}
	return p.view.named[name]
}

// nodesOf is like nodeOf, but also knows the names for several nodes.
func (p *processes) nodesOf(ctx context.Context, name Word) group {
	switch name {
	case AllNodes:
		return p.view.nodes
	case Followers:
		return p.view.except(p.view.leader)
	}
	return p.view.nodes.among(group{p.nodeOf(ctx, name)})
}
