package chain

import (
	"context"
	"slices"

	"raftlab/internal/sleep"
)

// This file sends the commands of a storm. None waits for its answer.

// isSensible is false for a change that could only put its node in doubt.
func (s *storm) isSensible(step Step, at, node string) bool {
	_, leads := s.claims()[at]

	switch {
	case step.Does == Transfer:
		return node != at
	case !leads && step.At == "":
		return false
	case step.Does == Add:
		return s.members.of(node) != voter
	}
	return true
}

func (s *storm) giveCommand(ctx context.Context, step Step, node string) bool {
	at := s.counterpart(ctx, step)
	if at == "" || slices.Contains(s.killed(), at) || !s.isSensible(step, at, node) || !s.isSafe(step.Does, node) {
		return false
	}

	mayHaveLeft := step.Does != Remove && step.Does != Transfer && len(hitting(s.local(), []string{node})) == 0
	if mayHaveLeft && !s.isBusy(node) {
		s.revive(ctx, node)
	}

	needsBothNodes := s.needsBothNodes(step.Does, node)
	cmd := s.announce(s.noteCommand(step.Does, at, node), node)
	cmd.needsBothNodes = needsBothNodes
	s.launch(ctx, cmd)
	sleep.For(ctx, apart)
	return true
}

// askForSnapshot gives writes to a store that takes its snapshots only by itself.
func (s *storm) askForSnapshot(ctx context.Context, node string) bool {
	if !s.snapshotsOnRequest() {
		return s.burst(ctx, Step{Does: Write, Timing: Timing{Count: writesBeyondKept}}, []string{s.leader})
	}
	if slices.Contains(s.killed(), node) {
		return false
	}

	event := Event{What: Snapshot, Node: node}
	s.note(event)
	s.launch(ctx, s.announce(event, ""))
	sleep.For(ctx, apart)
	return true
}
