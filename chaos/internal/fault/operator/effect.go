package operator

import (
	"context"
	"errors"
	"slices"
	"time"

	"raftlab/harness"
	"raftlab/internal/sets"
	"raftlab/internal/sleep"
)

// ErrNoEffect is the error of a transfer or a snapshot that did not happen.
var ErrNoEffect = errors.New("the command was acknowledged, but had no effect")

// Try is like Send, but waits for the effect of a transfer or a snapshot, which may follow the answer.
func (o Operator) Try(ctx context.Context, r Request) error {
	if r.Name != harness.TransferTask && r.Name != Snapshot {
		return o.Send(ctx, r)
	}

	before := o.status(ctx, r.At)
	r.Routine = r.Routine && before != nil && !before.Inferred
	position, err := o.send(ctx, Command{Request: r, Before: before})
	if err != nil || before == nil || before.Inferred {
		return err
	}

	var effect Effect
	if r.Name == Snapshot {
		effect = o.snapshotEffect(ctx, r.At, *before)
	} else {
		effect = awaitEffect(ctx, o.TryMax, func() bool { return o.isSucceeded(ctx, r.At, before.Term) })
	}

	o.Log.update(position, func(c *Command) { c.Effect = effect })
	if effect == None {
		return ErrNoEffect
	}
	return nil
}

// isSucceeded accepts any successor, because the node of a transfer may lose its election.
func (o Operator) isSucceeded(ctx context.Context, leader string, term uint64) bool {
	seen := o.statuses(ctx)
	successor := LatestLeader(seen)
	return successor != leader && seen[successor].Term > term
}

// snapshotShownMax is how long a status may lag behind a snapshot that is complete.
const snapshotShownMax = time.Second

// snapshotEffect misses an effect only if the first command of the run has shown one at once. Otherwise, the command may be a backup.
func (o Operator) snapshotEffect(ctx context.Context, node string, before harness.Status) Effect {
	now := o.status(ctx, node)
	if now != nil && now.Snapshot > before.Snapshot {
		return Seen
	}

	sent := o.Log.Record().Commands
	first := slices.IndexFunc(sent, func(c Command) bool { return c.Name == Snapshot && c.Acknowledged() && c.Before != nil })
	if now == nil || sent[first].Effect != Seen || before.Applied <= before.Snapshot {
		return ""
	}
	return awaitEffect(ctx, snapshotShownMax, func() bool {
		now := o.status(ctx, node)
		return now != nil && now.Snapshot > before.Snapshot
	})
}

// SkippedSnapshots reports whether a node has acknowledged the snapshots of a fault, while its status shows that it took none.
func (r Record) SkippedSnapshots(fault int, node string) bool {
	tries := sets.Filter(r.Commands, func(c Command) bool {
		return c.Name == Snapshot && c.Fault == fault && c.At == node && c.Acknowledged() && c.Before != nil && !c.Before.Inferred
	})
	if len(tries) == 0 || slices.ContainsFunc(tries, func(c Command) bool { return c.Effect == Seen }) {
		return false
	}

	last := tries[len(tries)-1]
	tells := last.Before.Snapshot > 0 // zero may mean that the status has no such field
	isUnchanged := last.Before.Snapshot == tries[0].Before.Snapshot
	wasSkipped := func(c Command) bool {
		isOverdue := c.Before.Applied > c.Before.Snapshot && last.From-c.To >= snapshotShownMax
		return c.Effect == None || tells && isUnchanged && isOverdue
	}
	return slices.ContainsFunc(tries, wasSkipped)
}

func awaitEffect(ctx context.Context, limit time.Duration, isShown func() bool) Effect {
	for began := time.Now(); !isShown(); sleep.For(ctx, pauseAfter(began)) {
		if ctx.Err() != nil {
			return ""
		}
		if time.Since(began) > limit {
			return None
		}
	}
	return Seen
}

// pauseAfter grows with a wait, so that a long one costs little. With its odd nanoseconds, nothing else happens at the same moment.
func pauseAfter(began time.Time) time.Duration {
	return 40*time.Millisecond + 431 + min(time.Since(began)/3, time.Second)
}
