package chain

import (
	"context"
	"slices"

	"raftlab/chaos/internal/humanize"
	"raftlab/internal/sets"
)

// This file has the steps that require progress: serve, need, lead and calm. The last three first isolate nodes until only a bare majority
// is left, because a full cluster could hide the damage in one node. Each reports whether the round can go on.
// They change the network's cuts and the faults in force.

// serve requires progress from the healthy nodes, with all faults in force, and then reads at the given followers.
// A stall at the last step doesn't make the round inconclusive: the situation has arisen, and the liveness check decides.
func (s *steps) serve(ctx context.Context, readers group) bool {
	healthy := s.processes.healthy(ctx)
	if !s.members.hasQuorum(healthy) {
		s.journal.miss("the healthy nodes were not certain to be a majority of the voters")
		return true
	}

	if len(healthy) == len(s.view.nodes) {
		s.members.awaitCommands(ctx) // so that the next write settles them
	} else {
		s.members.awaitChangesAt(ctx, healthy)
	}
	if !s.settler.requireProgress(ctx, healthy) {
		if s.journal.nextItem() != nil || s.faults.isImpaired() {
			s.journal.miss("the healthy nodes made no progress before the next action")
		}
		return false
	}
	s.read(ctx, without(readers, s.view.leader))
	return true
}

// need makes the majority depend on a node. It isolates the others before it heals the node, so that only that majority can bring it up
// to date.
func (s *steps) need(ctx context.Context, node string) bool {
	majority := with(s.processes.healthy(ctx), node)
	for _, other := range shuffled(s.random, without(majority, node, s.observer.currentLeader(ctx))) {
		if rest := without(majority, other); s.members.hasQuorum(rest) {
			majority = rest
			s.injector.inject(ctx, Cut, other)
		}
	}
	s.injector.inject(ctx, Heal, node)

	if s.members.hasQuorum(without(majority, node)) {
		s.journal.miss("the majority did not need %s", node)
	} else if s.members.hasQuorum(majority) {
		s.journal.noteAt(Depend, node)
	}
	return s.serve(ctx, s.view.nodes)
}

// handOverByLog makes a node the leader without a transfer command, after the step need. It connects the node only to the voters that
// missed the last write. None of them can get its vote (Raft paper, §5.4.1), so only the node can win.
func (s *steps) handOverByLog(ctx context.Context, node string) bool {
	current := without(s.processes.healthy(ctx), node)
	next := s.view.except(current...)
	for _, other := range without(current, s.view.leader) { // with an even number of voters, two majorities share two nodes
		if !s.members.hasQuorum(next) {
			next = with(next, other)
		}
	}

	s.injector.inject(ctx, Cut, without(current, next...)...)
	s.injector.inject(ctx, Heal, without(next, node)...)
	if !s.serve(ctx, s.view.nodes) {
		return false
	}

	if s.view.leader == node {
		s.journal.noteAt(Lead, node)
	} else {
		s.journal.miss("%s was the leader instead of %s", s.view.leader, node)
	}
	return true
}

// calm is the step that checks what a storm has damaged. It heals all faults, connects only a bare majority that contains the given node,
// and requires progress from it. It prefers the nodes that had a fault, so the next calm has another majority.
func (s *steps) calm(ctx context.Context, node string) bool {
	if !s.processes.requireRunning(ctx, s.view.nodes...) {
		return false
	}

	// A node in doubt may count as a voter and yet give no vote, because it has no log yet, or has applied its removal.
	doubtful := s.members.all(inDoubt)
	faulty := s.network.unreachable()
	majority := s.view.nodes
	for _, other := range slices.Concat(shuffled(s.random, s.view.except(faulty...)), shuffled(s.random, s.view.nodes)) {
		if rest := without(majority, other); other != node && s.members.hasQuorum(without(rest, doubtful...)) {
			majority = rest
		}
	}

	others := s.view.except(majority...)
	s.journal.noteAt(Heal, majority.among(faulty)...)
	s.network.forgetCuts()
	s.injector.inject(ctx, Cut, others...)
	s.faults.end(ctx, sets.Except(s.faults.inForce, s.network.partitions()))

	if len(others) == 0 {
		s.commands.awaitRetransmission(ctx)
	}
	if !s.members.hasQuorum(s.processes.healthy(ctx)) { // a removed node has exited
		return true
	}
	s.journal.note(Event{What: Calm, Node: node, Peer: humanize.List(majority)})

	served := s.serve(ctx, s.view.nodes)
	if served {
		s.commands.operator().AuditAgreement(ctx)
	}
	return served
}
