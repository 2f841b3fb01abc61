package chain

import (
	"context"
	"math/rand/v2"

	"raftlab/internal/sleep"
)

// steps executes the steps of a plan that have no time, one after the other. Each returns when its work is done.
// It has no state of its own: it acts through the parts below.
type steps struct {
	random *rand.Rand

	journal   *journal
	view      *view
	pace      *pace
	clients   *clients
	gate      *gate
	faults    *faults
	network   *network
	members   *members
	processes *processes
	observer  *observer
	injector  *injector
	progress  *progress
	commands  *commands
	settler   *settler
	resizer   *resizer
	snapshots *snapshots
}

// run executes a step, and reports whether the round can go on. After a stall, it cannot.
func (s *steps) run(ctx context.Context, step Step) bool {
	if step.Does == Start {
		return s.startNewNode(ctx)
	}

	lacksReceiver := commandSteps.Has(step.Does) && step.At == "" && s.faults.killed().has(s.view.leader)
	needsLeader := lacksReceiver || Item{Write, Fill, Compact}.Has(step.Does)
	if needsLeader && !s.progress.requireWrite(ctx, s.processes.healthy(ctx)) {
		s.journal.miss("the healthy nodes accepted no write")
		return false
	}

	node := s.resolve(ctx, step.Node)
	nodes := group{node}
	if several.Has(step.Node) {
		nodes = s.processes.nodesOf(ctx, step.Node)
	} else if node == "" {
		s.journal.miss("the cluster had no node for %s:%s", step.Does, step.Node)
		return true
	}
	if step.Nth > 0 {
		return s.injectAtMoment(ctx, step, node)
	}

	switch step.Does {
	case Serve:
		return s.serve(ctx, nodes)
	case Depend:
		return s.need(ctx, node)
	case Lead:
		return s.need(ctx, node) && s.handOverByLog(ctx, node)
	case Calm:
		return s.calm(ctx, node)

	case Write:
		s.write(ctx, node)
	case Pile:
		s.clients.pile(ctx, s.journal, node)
	case Read:
		s.read(ctx, nodes)
	case Fill:
		s.snapshots.fill(ctx, node)
	case Compact:
		s.snapshots.compact(ctx, node)
	case Wait:
		s.awaitElectionTimeout(ctx, node)
	case Link:
		s.link(ctx, node, s.resolve(ctx, step.peer()))

	case Add, Learner, Remove, Transfer:
		s.commands.runStep(ctx, step.Does, s.resolve(ctx, step.peer()), node)
	case Behind, FarBehind, Longer, Compacted, OlderTerm, NewerTerm, Campaigns:
		s.checkCondition(ctx, step.Does, node)
	default:
		s.injector.execute(ctx, Order{Step: step, Nodes: nodes})
	}
	return true
}

// resolve returns the node that a name stands for, if the cluster has one. For a role, it first asks who the leader is.
func (s *steps) resolve(ctx context.Context, name Word) string {
	if name == TheLeader || name == AFollower {
		s.observer.currentLeader(ctx)
	}
	return s.processes.nodeOf(ctx, name)
}

// startNewNode is the step start. It waits briefly until the node answers.
func (s *steps) startNewNode(ctx context.Context) bool {
	if !s.resizer.startEmpty(ctx) {
		s.journal.miss("no spare node was left")
		return false
	}

	poll(ctx, statusMax, func() bool { return s.observer.answers(ctx, s.view.newNode()) })
	return s.journal.err == nil
}

func (s *steps) write(ctx context.Context, node string) {
	count := max(1, s.clients.count-spareClients)
	if !s.clients.change(ctx, node, count).await(ctx) {
		s.journal.miss("%s acknowledged no write", node)
		return
	}
	s.journal.note(Event{What: Write, Node: node, Count: count})
}

// read reads the latest write at each node. It waits, so that a heal cannot overtake a stale answer, but only briefly, because an isolated
// node may never answer.
func (s *steps) read(ctx context.Context, nodes group) {
	var reads batch
	for _, node := range without(nodes, s.faults.killed()...) {
		if s.clients.free() > 1 {
			reads = append(reads, s.clients.readLatest(ctx, node, 1)...)
		}
	}
	await(ctx, sampling, reads.ended)
}

// awaitElectionTimeout is the step wait. It returns early if the node has begun an election.
func (s *steps) awaitElectionTimeout(ctx context.Context, node string) {
	before := s.observer.lastStatus(ctx, node)
	poll(ctx, min(s.pace.elections(2), max(unmeasured, s.pace.elections(1))), func() bool {
		now := s.observer.lastStatus(ctx, node)
		return now.Term > before.Term || isCandidate(now) && !isCandidate(before)
	})
	s.journal.noteAt(Wait, node)
}

// link connects two nodes, and gives them the time for a few messages before the next step lets others take part.
func (s *steps) link(ctx context.Context, node, peer string) {
	if !s.network.openLink(ctx, node, peer) {
		s.journal.miss("the link action needs another node that %s is partitioned from", node)
		return
	}
	sleep.For(ctx, s.network.arrival())
}
