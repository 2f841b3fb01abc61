package chain

import (
	"context"
	"slices"

	"raftlab/harness"
	"raftlab/harness/diskfault"
)

const (
	writesAtOnce      = 8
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
	const command = "snapshot"
	snapshotter, hasMethod := harness.Capability[harness.Snapshotter](c.System)
	commander, _ := harness.Capability[harness.Commander](c.System)

	ctx, cancel := context.WithTimeout(ctx, callMax)
	defer cancel()
	for _, node := range nodes {
		endpoint, err := c.Cluster.Endpoint(ctx, node)
		switch {
		case err != nil:
		case hasMethod:
			_ = snapshotter.Snapshot(ctx, endpoint)
		case slices.Contains(harness.Commands(c.System), command):
			_ = commander.RunCommand(ctx, c.Cluster, node, command)
		}
	}
}

// writeUntilSnapshot ends the chain if there is none, because further rounds would be as costly, and as useless.
func (c *Chain) writeUntilSnapshot(ctx context.Context) {
	r := c.reign()
	before := c.status(ctx, r.Leader).Snapshot
	for written := 0; written < writesForSnapshot; written += 3 * writesAtOnce {
		if !c.writeAll(ctx, r.Leader, 3*writesAtOnce) {
			c.miss("%s took no more writes in term %d", r.Leader, r.Term)
			return
		}

		c.requestSnapshots(ctx, r.Majority)
		if c.status(ctx, r.Leader).Snapshot > before {
			return
		}
	}

	c.miss(noSnapshot)
	c.stop()
}

// awaitSnapshotRequest passes messages until the leader sends something large to a shared node that is behind its snapshot. This message
// then becomes late, or its receiver is killed while it stores it.
func (c *Chain) awaitSnapshotRequest(ctx context.Context) {
	r := c.reign()
	seen := c.statuses(ctx, r.Majority)
	snapshot := seen[r.Leader].Snapshot
	behind := slices.IndexFunc(r.Shared, func(node string) bool { return max(progress(seen[node]), seen[node].Snapshot) < snapshot })
	if behind < 0 {
		c.miss("no follower was behind the snapshot of %s", r.Leader)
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
		c.miss("%s sent nothing of the size of a snapshot to %s", r.Leader, follower)
		return
	}

	c.installs[follower] = snapshot
	if r.Item.Has(LateSnapshot) {
		c.delay(LateSnapshot, large)
		return
	}

	// To replace two files, a store syncs each of them and its folder.
	call := diskfault.Call{Name: "fsync", After: true, Nth: 1 + c.Random.IntN(3)}
	c.stopShared(ctx, Interrupt, c.atCall(call, harness.PowerCut{Keep: "all"}), func() {})
	c.start(ctx, r.Shared)
}

// requireInstalls takes the large message for a snapshot if its receiver now has the one of the leader.
// Many leaders keep old entries, and send these instead.
func (c *Chain) requireInstalls(ctx context.Context) {
	for _, node := range c.Nodes {
		if c.installs[node] > 0 && c.status(ctx, node).Snapshot != c.installs[node] {
			c.miss("%s caught up without the snapshot of the leader; let the store keep fewer entries behind its snapshot", node)
		}
	}
}
