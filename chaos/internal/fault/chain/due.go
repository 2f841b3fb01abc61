package chain

import (
	"context"
	"slices"

	"raftlab/internal/sleep"
)

// This file has the moments Call and Rare outside of a storm. The steps before them decide what the node does while the fault waits.

const (
	// writesForRare begin a new log file, if these are small.
	writesForRare = 24
	// writesForUnseen are for a store whose status shows no snapshots, so that only its disk calls can.
	writesForUnseen = 240
	// smallBatch leaves most clients free, although the fault may keep its writes open.
	smallBatch = 3
)

// injectInDueWork reports whether the round can go on.
func (c *Chain) injectInDueWork(ctx context.Context, s Step, node string) bool {
	if s.At == Rare && !c.showRoutine(ctx, node) {
		return false
	}
	if !c.requireRunning(ctx, []string{node}) {
		return false
	}

	do := c.dueWork(ctx, s.At, node)
	c.start(ctx, []string{node}) // no time passes until the trap is armed, so it sees the first call of the process

	c.injectAtDisk(ctx, s, node, func(sprung func() bool) bool {
		came := do(sprung)
		await(ctx, sampling, sprung) // many stores finish in the background

		mayLiveOn := s.Does == Hang || s.Does == Fail
		if mayLiveOn && sprung() { // the node gets the chance to acknowledge what it has not stored well
			c.write(ctx, c.leader, smallBatch)
			sleep.For(ctx, sampling)
		}
		return came
	})
	return true
}

// dueWork returns what a node does next.
func (c *Chain) dueWork(ctx context.Context, moment Word, node string) work {
	switch {
	case moment == Rare && c.follows(Fill):
		return func(sprung func() bool) bool { return c.takeSnapshot(ctx, node, sprung) }

	case moment == Rare:
		writes := writesForRare
		if c.latest[node].Snapshot == 0 && !c.snapshotsOnRequest() {
			writes = writesForUnseen
		}
		return c.writing(ctx, slices.Repeat([]int{smallBatch}, writes/smallBatch))

	case slices.Contains(c.killed(), node):
		return func(sprung func() bool) bool {
			return poll(ctx, c.electionMax(), func() bool { return sprung() || c.ended(ctx, node) || c.status(ctx, node).Role != "" })
		}

	case slices.Contains(c.faulty(), node):
		return func(sprung func() bool) bool { return c.bringAbout(ctx, CatchUp, node, sprung) }

	case slices.Contains(c.faulty(), c.leader):
		return func(sprung func() bool) bool { return c.awaitVote(ctx, c.healthy(ctx), sprung) }
	}
	return c.writing(ctx, []int{1, smallBatch})
}

// follows reports whether the item before the current one is a step with this word.
func (c *Chain) follows(word Word) bool {
	begun := len(c.round().Met)
	if begun < 2 {
		return false
	}
	previous, _ := c.plan[begun-2].Step()
	return previous.Does == word
}

// writing sends one batch of writes after the other. It waits for no answer after the fault, which may have ended the majority.
func (c *Chain) writing(ctx context.Context, batches []int) work {
	return func(sprung func() bool) bool {
		for _, count := range batches {
			writes := c.write(ctx, c.leader, count)
			await(ctx, answerMax, func() bool { return sprung() || writes.ended() })
			if sprung() || !writes.anySucceeded() {
				return sprung()
			}
		}
		return true
	}
}

// takeSnapshot follows the step fill. With the command, it sends no write, so that each call belongs to the snapshot.
func (c *Chain) takeSnapshot(ctx context.Context, node string, sprung func() bool) bool {
	if !c.snapshotsOnRequest() {
		return c.writeUntilSnapshot(ctx, node, c.healthy(ctx), sprung)
	}

	before := c.status(ctx, node).Snapshot
	c.requestSnapshots(ctx, []string{node})
	poll(ctx, statusMax, func() bool { return sprung() || c.status(ctx, node).Snapshot > before }) // a status need not show snapshots
	return true
}
