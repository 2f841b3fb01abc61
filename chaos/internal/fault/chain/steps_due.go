package chain

import (
	"context"
	"slices"

	"raftlab/internal/sleep"
)

// This file has the moments call and rare outside of a storm. They also number the calls that create, link, remove, truncate or allocate a
// file. The moment rare begins with the first call that the node doesn't make for each ordinary write, such as the creation of a log file.
// This file only chooses and does the work, and injectAtDisk arms the fault. The steps before the fault decide which work is due:
//
//	kill:b,fail:b@call-2               the node starts, because it is down
//	cut:b,write:leader,fail:b@call-2   it is healed and catches up, because it is isolated or paused
//	cut:a,fail:b@call-2                it takes part in an election, because the leader is isolated
//	fail:b@call-2                      it stores four writes
//	fail:b@rare-2                      it stores 24 writes, or 240 if the store shows no snapshots
//	fill:b,fail:b@rare-2               it takes a snapshot
//
// A power cut at these two moments keeps some of the sectors that the node has not fsynced. In a storm, the seed chooses whether it does.
// The step fail returns an error that fits the call:
//
//	write, fallocate              EIO, or ENOSPC if the call needs a new block; a write of several pages can also be short
//	create, mkdir, link, rename   ENOSPC
//	fsync, truncate, unlink       EIO

const (
	// writesForRare is enough to begin a new log file, if the store's files are small.
	writesForRare = 24
	// writesForUnseen is enough for a snapshot, in a store whose status shows none.
	writesForUnseen = 240
	// smallBatch leaves most clients free, even if the fault blocks these writes.
	smallBatch = 3
)

func (s *steps) injectInDueWork(ctx context.Context, step Step, node string) {
	do := s.dueWork(ctx, step.At, node)
	s.faults.start(ctx, node) // no virtual time passes until the fault is armed, so it sees the first call of the process

	s.injectAtDisk(ctx, step, node, func(hit func() bool) bool {
		worked := do(hit)
		await(ctx, sampling, hit) // many stores finish in the background

		maySurvive := step.Does == Hang || step.Does == Fail
		if maySurvive && hit() { // the node gets the chance to acknowledge what it has not stored safely
			s.clients.write(ctx, s.view.leader, smallBatch)
			sleep.For(ctx, sampling)
		}
		return worked
	})
}

// dueWork chooses the row of the first table above.
func (s *steps) dueWork(ctx context.Context, moment Word, node string) work {
	j := s.journal
	followsFill := j.item() > 0 && j.plan.action(j.item()-1).Does == Fill

	switch {
	case moment == Rare && followsFill:
		return s.takingSnapshot(ctx, node)

	case moment == Rare:
		writes := writesForRare
		if s.observer.latest[node].Snapshot == 0 && !s.commands.takesSnapshots() {
			writes = writesForUnseen
		}
		return s.writing(ctx, slices.Repeat([]int{smallBatch}, writes/smallBatch)...)

	case s.faults.killed().has(node):
		return func(hit func() bool) bool {
			return poll(ctx, s.pace.electionMax(), func() bool { return hit() || s.processes.hasExited(ctx, node) || s.observer.answers(ctx, node) })
		}

	case s.network.unreachable().has(node):
		return s.catchingUp(ctx, node)

	case s.network.unreachable().has(s.view.leader):
		return func(hit func() bool) bool { return s.awaitElection(ctx, s.processes.healthy(ctx), hit) }
	}
	return s.writing(ctx, 1, smallBatch)
}

// writing sends one batch of writes after the other. It waits for no answer after the fault, which may have broken the majority.
func (s *steps) writing(ctx context.Context, batches ...int) work {
	return func(hit func() bool) bool {
		for _, count := range batches {
			writes := s.clients.write(ctx, s.view.leader, count)
			await(ctx, answerMax, func() bool { return hit() || writes.ended() })
			if hit() || !writes.anySucceeded() {
				return hit()
			}
		}
		return true
	}
}

// takingSnapshot returns work that makes a node take a snapshot. It uses the store's snapshot command if there is one, so that each disk
// call belongs to the snapshot, and otherwise sends writes.
func (s *steps) takingSnapshot(ctx context.Context, node string) work {
	if !s.commands.takesSnapshots() {
		return s.writingUntilSnapshot(ctx, node)
	}

	return func(hit func() bool) bool {
		before := s.observer.status(ctx, node).Snapshot
		s.snapshots.request(ctx, node)
		poll(ctx, statusMax, func() bool { return hit() || s.observer.status(ctx, node).Snapshot > before })
		return true // a status need not show snapshots
	}
}
