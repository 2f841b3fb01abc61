package chain

import (
	"context"

	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/observe/pending"
	"raftlab/internal/harness/control"
	"raftlab/internal/sleep"
)

// This file has the steps whose fault waits for a moment, such as kill:b@vote-2. The step arms the fault, and then makes the node do
// something that it seldom does, so that the fault hits it in the middle. That changes the network's cuts and the faults in force.
//
// The number after vote, snapshot and catch-up selects a disk call. For kill and power, the writes, fsyncs and renames are numbered, and the
// fault comes just after the call. For fail, the writes and fsyncs are, and for hang only the fsyncs. The number after receive selects an
// amount of received data.

// work makes a node go through a moment. It returns when the node is through, or when `hit` says that the fault has come.
// It reports false if neither has happened.
type work func(hit func() bool) bool

// injectAtMoment executes a step whose fault waits for a moment, and reports whether the round can go on.
func (s *steps) injectAtMoment(ctx context.Context, step Step, node string) bool {
	switch {
	case step.At == Snapshot || step.At == Rare:
		if !s.showRoutine(ctx, node) {
			return false
		}
	case step.At != Call && s.faults.killed().has(node): // start it first, because the disk calls of its start must not count
		s.network.isolate(ctx, stepwise, node)
		s.faults.start(ctx, node)
		poll(ctx, s.pace.elections(1), func() bool { return s.observer.answers(ctx, node) })
	}
	if !s.processes.requireRunning(ctx, node) {
		return false
	}

	switch step.At {
	case Call, Rare:
		s.injectInDueWork(ctx, step, node)
	case Receive:
		s.injectInData(ctx, step, node)
	case Snapshot:
		s.injectAtDisk(ctx, step, node, s.writingUntilSnapshot(ctx, node))
	case CatchUp:
		s.injectAtDisk(ctx, step, node, s.catchingUp(ctx, node))
	default:
		s.injectAtDisk(ctx, step, node, s.voting(ctx, node))
	}
	return true
}

// routineWrites is how many writes the simulated disk must see to tell the calls of an ordinary write from the others.
const routineWrites = 6

// showRoutine heals a node, and lets it store that many single writes. It reports whether the round can go on.
func (s *steps) showRoutine(ctx context.Context, node string) bool {
	s.injector.inject(ctx, Heal, node)
	if !s.serve(ctx, nil) {
		return false
	}

	for range routineWrites {
		s.clients.write(ctx, s.view.leader, 1).await(ctx)
	}
	return true
}

// injectAtDisk arms the step's fault at the node's disk, does the work, and records whether the fault has hit.
func (s *steps) injectAtDisk(ctx context.Context, step Step, node string, do work) {
	occasion := string(step.At)
	if step.AwaitsDue() {
		occasion = "work"
	}

	j := s.journal
	s.faults.endIn(ctx, Blocked, node) // a disk has one fault at a time
	if s.processes.hasExited(ctx, node) {
		j.miss("%s was not running for its %s", node, occasion)
		return
	}

	worked := false
	meanwhile := func(hit func() bool) {
		worked = do(hit)
		sleep.For(ctx, reaction)
	}

	for _, f := range s.faults.order(ctx, Order{Step: step, Nodes: group{node}, Meanwhile: meanwhile}) {
		isHit := f.When != ""
		if step.AwaitsDue() && (isHit || worked) {
			j.round.Traces = append(j.round.Traces, Trace{Item: j.item(), Calls: f.Seen, Hit: isHit})
		}
		if isHit {
			j.note(Event{What: step.Does, Node: node, File: f.File, Count: step.Nth, When: f.When})
			continue
		}

		j.miss("%s made only %s for its %s", node, humanize.Count(f.Calls, "disk call"), occasion)
		if worked {
			j.note(Event{What: Spared, Node: node, Count: f.Calls})
		}
	}
	s.faults.end(ctx, s.faults.inState(Over))
}

func (s *steps) writingUntilSnapshot(ctx context.Context, node string) work {
	return func(hit func() bool) bool {
		return s.snapshots.writeUntilTaken(ctx, node, s.processes.healthy(ctx), hit)
	}
}

// catchingUp heals the node, and waits until it has the leader's entries.
func (s *steps) catchingUp(ctx context.Context, node string) work {
	return func(hit func() bool) bool {
		s.injector.inject(ctx, Heal, node)
		if committed(s.observer.lastStatus(ctx, s.view.leader)) == 0 { // no status can tell when the node has caught up
			await(ctx, s.pace.elections(1), hit)
		}
		return s.progress.awaitFollowers(ctx, group{node}, s.pace.elections(3), hit)
	}
}

// voting heals the node, and isolates the leader until the others have elected a new one.
func (s *steps) voting(ctx context.Context, node string) work {
	return func(hit func() bool) bool {
		deposed := s.observer.currentLeader(ctx)
		if deposed == node { // it can vote only for the leader after the next
			s.injector.inject(ctx, Cut, node)
			s.progress.requireWrite(ctx, s.processes.healthy(ctx))
			deposed = s.view.leader
		}

		s.injector.inject(ctx, Cut, deposed)
		defer s.injector.inject(ctx, Heal, deposed)
		s.injector.inject(ctx, Heal, node)
		return s.awaitElection(ctx, without(s.processes.healthy(ctx), deposed), hit)
	}
}

func (s *steps) awaitElection(ctx context.Context, voters group, hit func() bool) bool {
	return poll(ctx, s.pace.elections(3), func() bool { return hit() || s.observer.statuses(ctx, voters...).leader(voters) != "" })
}

// receivedUnit is the unit of the moment receive. It is no power of two, so that its multiples fall into different chunks of a snapshot.
const receivedUnit = 48 << 10

// injectInData passes messages to a node that is behind, and injects the fault when it has received a part of what it lacks.
func (s *steps) injectInData(ctx context.Context, step Step, node string) {
	goal := s.observer.lastStatus(ctx, s.view.leader)
	s.network.isolate(ctx, stepwise, node)
	s.faults.endIn(ctx, Paused, node)

	peers := s.processes.healthy(ctx)
	inward := between(peers, group{node})
	outward := between(group{node}, peers)
	received, wanted := 0, step.Nth*receivedUnit
	term := s.observer.status(ctx, node).Term
	isBehind := true
	await(ctx, s.pace.elections(3), func() bool {
		for _, m := range s.gate.waiting(inward) {
			received += m.size
		}
		if s.network.pass(ctx, func(l control.Link) bool { return inward(l) || outward(l) }) {
			now := s.observer.status(ctx, node)
			isBehind = pending.IsBehind(now, goal)
			if now.Term > term { // the next leader begins its transfer anew
				term = now.Term
				received = 0
			}
		}
		return !isBehind || received >= wanted
	})

	size := humanize.Size(uint64(received >> 10 << 10))
	if !isBehind || received < wanted {
		s.journal.miss("%s received only %s to catch up", node, size)
		s.injector.inject(ctx, Heal, node)
		return
	}

	s.injector.execute(ctx, Order{Step: step, Nodes: group{node}, When: "after the first " + size + " of its catch-up"})
}
