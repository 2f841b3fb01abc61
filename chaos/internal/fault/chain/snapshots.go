package chain

import (
	"cmp"
	"context"
	"slices"
	"time"

	"raftlab/chaos/internal/fault/operator"
	"raftlab/harness"
	"raftlab/internal/sets"
)

const (
	writesAtOnce      = 8
	writesBeyondKept  = 24 // more than the entries that a store under test should keep behind its snapshot
	writesForSnapshot = 600
	noSnapshot        = "no snapshot was seen in 600 writes; let the store take one every few hundred entries, and report `snapshot` in its status"

	// snapshotBytesMin tells a snapshot from the requests before it, which have no entry of a client.
	snapshotBytesMin = 1024
)

// LacksSnapshot reports whether the chain has waited in vain for a snapshot.
func (r Record) LacksSnapshot() bool {
	return slices.ContainsFunc(r.Rounds, func(round Round) bool { return round.Missed == noSnapshot })
}

// requestSnapshots does nothing if the system takes none on request. Errors do not matter: the status or the disk shows each snapshot.
func (c *Chain) requestSnapshots(ctx context.Context, nodes []string) {
	if !c.snapshotsOnRequest() {
		return
	}

	sender := c.operator()
	end := time.Now().Add(callMax)
	for _, node := range nodes {
		sender.TryMax = time.Until(end)
		if sender.TryMax <= 0 { // a request at the deadline would race with it, and no seed would repeat the run
			return
		}
		_ = sender.Send(ctx, operator.Request{Name: operator.Snapshot, At: node})
	}
}

// requireSnapshotCommand repeats the command at a node of a whole cluster if it has worked before, and does not now.
func (c *Chain) requireSnapshotCommand(ctx context.Context, node string) {
	if !c.snapshotsOnRequest() || !c.isWhole(ctx) {
		return
	}

	sender := c.operator()
	sender.TryMax = changeMax
	request := operator.Request{Name: operator.Snapshot, At: node, Routine: true}
	if sender.Try(ctx, request) != nil && sender.Owed(request) > 0 {
		_ = sender.Insist(ctx, request) // the judge decides
	}
}

func (c *Chain) snapshotsOnRequest() bool { return operator.TakesSnapshots(c.System) }

// leadUntilSnapshot ends the chain if there is none, because further rounds would be as costly, and as useless.
func (c *Chain) leadUntilSnapshot(ctx context.Context) {
	r := c.reign()
	switch {
	case c.writeUntilSnapshot(ctx, r.Leader, r.Majority, never):
	case c.record.NoSnapshots:
		c.miss(noSnapshot)
		c.stop()
	default:
		c.miss("%s accepted no more writes in term %d", r.Leader, r.Term)
		c.keepStall(ctx)
	}
}

func never() bool { return false }

// writeUntilSnapshot reports whether a node has taken a new snapshot. If the chain knows when that is due, it sends no write beyond it,
// so that the log ends at the snapshot.
func (c *Chain) writeUntilSnapshot(ctx context.Context, node string, group []string, givesUp func() bool) bool {
	before := c.status(ctx, node)
	atLeader := c.status(ctx, c.leader).Snapshot
	now := before
	for written := 0; now.Snapshot <= before.Snapshot; {
		if c.record.NoSnapshots || written >= writesForSnapshot {
			c.record.NoSnapshots = c.status(ctx, c.leader).Snapshot <= atLeader
			return false
		}

		count := writesBeyondKept
		if left, known := c.untilSnapshot(ctx, now); known && left > -writesAtOnce {
			count = min(count, max(1, left))
		}
		if givesUp() || c.members.of(node) == outside || !c.changeAll(ctx, c.leader, count) {
			return false
		}
		written += count

		if count < writesBeyondKept || c.snapshotsOnRequest() {
			c.awaitFollowers(ctx, sets.Filter(group, c.members.isListed), c.elections(1), givesUp)
			c.requestSnapshots(ctx, group)
		}
		now = c.status(ctx, node)
	}

	if every := now.Snapshot - before.Snapshot; !c.snapshotsOnRequest() {
		c.record.SnapshotEvery = min(every, cmp.Or(c.record.SnapshotEvery, every))
	}
	return true
}

// untilSnapshot returns how many entries the leader must still commit until a node takes a snapshot by itself.
func (c *Chain) untilSnapshot(ctx context.Context, node harness.Status) (entries int, known bool) {
	if c.record.SnapshotEvery == 0 {
		return 0, false
	}
	index := progress(c.status(ctx, c.leader))
	return int(node.Snapshot+c.record.SnapshotEvery) - int(index), index > 0
}

// fill writes until the next snapshot is due after a few more entries. It learns from the node how often they come.
func (c *Chain) fill(ctx context.Context, node string) {
	if c.snapshotsOnRequest() {
		return
	}
	if c.record.SnapshotEvery == 0 {
		c.compact(ctx, node)
	}

	left := writesForSnapshot
	for _, other := range sets.Intersect(c.healthy(ctx), c.voters()) { // any of them may be the next leader
		own, known := c.untilSnapshot(ctx, c.status(ctx, other))
		if !known {
			c.miss("the status did not show when the next snapshot was due")
		}
		left = min(left, own)
	}
	c.writeAll(ctx, c.leader, max(0, left-2*writesAtOnce))
}

// compact is the step that makes a node take a snapshot.
func (c *Chain) compact(ctx context.Context, node string) {
	c.requireSnapshotCommand(ctx, node)
	switch {
	case c.writeUntilSnapshot(ctx, node, c.healthy(ctx), never):
		c.note(Event{What: Compact, Node: node})
	case c.record.NoSnapshots:
		c.miss(noSnapshot)
	default:
		c.miss("%s took no snapshot, or %s accepted no more writes", node, c.leader)
	}
}

// awaitSnapshotRequest passes messages until the leader sends something large to a shared node that is behind its snapshot. This message
// then becomes late, or its receiver is killed while it stores it.
func (c *Chain) awaitSnapshotRequest(ctx context.Context) {
	r := c.reign()
	seen := c.statuses(ctx, r.Majority)
	snapshot := seen[r.Leader].Snapshot
	behind := slices.IndexFunc(r.Shared, func(node string) bool { return max(progress(seen[node]), seen[node].Snapshot) < snapshot })
	if behind < 0 {
		c.miss("no follower was behind %s's snapshot", r.Leader)
		return
	}

	follower := r.Shared[behind]
	var large []message
	sent := await(ctx, c.elections(2), func() bool {
		large = ofRaft(c.gate.waiting(between([]string{r.Leader}, []string{follower})))
		large = slices.DeleteFunc(large, func(m message) bool { return m.size < snapshotBytesMin })
		if len(large) == 0 {
			c.pass(ctx, within(r.Majority))
		}
		return len(large) > 0
	})
	if !sent {
		c.miss("%s sent nothing as large as a snapshot to %s", r.Leader, follower)
		return
	}

	c.installs[follower] = snapshot
	if r.Item.Has(LateSnapshot) {
		c.delay(LateSnapshot, large)
		return
	}

	// To replace two files, a store syncs each of them and its folder.
	c.stopShared(ctx, Order{Step: Step{Does: Interrupt}, Call: 1 + c.Random.IntN(3)}, func() {})
	c.start(ctx, r.Shared)
}

// noteInstall takes the large message for a snapshot as soon as its receiver shows one that a leader has shown. Many leaders keep old
// entries, and send these instead.
func (c *Chain) noteInstall(node string, status harness.Status) {
	if status.Role == "leader" && c.installs[node] == 0 && !slices.Contains(c.offered, status.Snapshot) {
		c.offered = append(c.offered, status.Snapshot)
	}
	if status.Snapshot >= c.installs[node] && slices.Contains(c.offered, status.Snapshot) {
		delete(c.installs, node)
	}
}

func (c *Chain) requireInstalls() {
	for _, node := range c.Nodes {
		if c.installs[node] > 0 {
			c.miss("%s caught up without the leader's snapshot; configure the store to keep fewer entries behind its snapshot", node)
		}
	}
}
