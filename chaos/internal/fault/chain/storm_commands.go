package chain

import (
	"context"

	"raftlab/internal/sleep"
)

// This file sends the commands of a storm. None waits for its answer, and none changes the storm's own state.

// giveCommand starts add, learner, remove or transfer, and reports whether that was possible.
func (s *storm) giveCommand(ctx context.Context, step Step, node string) bool {
	at := s.peerOf(ctx, step)
	if at == "" || s.faults.killed().has(at) || !s.isSensible(step, at, node) || !s.members.isSafe(step.Does, node) {
		return false
	}

	// A node that is to join may have exited after its removal.
	joins := step.Does == Add || step.Does == Learner
	if joins && len(s.faults.localAt(node)) == 0 && !s.jobs.busy().has(node) {
		s.processes.revive(ctx, node)
	}

	needsBothNodes := s.members.needsBothNodes(step.Does, node)
	cmd := s.commands.announce(s.commands.note(step.Does, at, node), node)
	cmd.needsBothNodes = needsBothNodes
	s.commands.launch(ctx, cmd)
	sleep.For(ctx, apart)
	return true
}

// isSensible reports whether a command can achieve anything. One that can't would still put its node in doubt.
func (s *storm) isSensible(step Step, at, node string) bool {
	switch {
	case step.Does == Transfer:
		return node != at
	case step.At == "" && !s.observer.claimsToLead(at):
		return false
	}
	return step.Does != Add || s.members.of(node) != voter
}

// askForSnapshot is the step compact. A store without a snapshot command gets writes instead.
func (s *storm) askForSnapshot(ctx context.Context, node string) bool {
	if !s.commands.takesSnapshots() {
		return s.load.burst(ctx, Step{Does: Write, Count: writesBeyondKept}, s.view.leader)
	}
	if s.faults.killed().has(node) {
		return false
	}

	event := Event{What: Snapshot, Node: node}
	s.journal.note(event)
	s.commands.launch(ctx, s.commands.announce(event, ""))
	sleep.For(ctx, apart)
	return true
}
