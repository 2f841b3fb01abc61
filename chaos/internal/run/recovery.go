package run

import (
	"context"
	"fmt"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/observe/pending"
	"raftlab/chaos/internal/run/inject"
	"raftlab/chaos/internal/run/pace"
	"raftlab/chaos/internal/run/poll"
	"raftlab/harness"
	"raftlab/internal/harness/polling"
	"raftlab/internal/sets"
)

// This file has the waits of a cluster after a heal. They change the record of the fault, and takeover.recoveryHasHung.

// Recover waits until the nodes are ready for the next fault.
func (c *takeover) Recover(ctx context.Context, t *inject.Scheduled, healed error) {
	if healed != nil && t.HealsAlone() {
		c.problems.NoteFailedHeal(&t.Record, healed)
	}
	if healed != nil || t.Unsettled {
		return
	}

	c.awaitReady(ctx, t.Number)
	if t.Fault.Kind == fault.Remove { // its new nodes join during the heal
		c.awaitNewcomers(ctx, t)
	}
	if t.RestartedBeforeMore() {
		c.awaitSuccess(ctx, t.Number)
	}
	t.Unsettled = c.faults.Disturbed(t.Number)
}

// awaitReady waits after the heal of the fault with this number until every member is ready, so that the next fault does not hit a cluster
// without a majority. It gives up as soon as a new fault may prevent the recovery.
func (c *takeover) awaitReady(ctx context.Context, number int) {
	limit := c.pace.Patience().Converge
	if c.recoveryHasHung.Load() { // a node may never be ready again
		limit = pace.UsualElection
	}
	ctx, cancel := context.WithTimeout(ctx, limit+c.pace.Restart())
	defer cancel()

	isDisturbed := func() bool { return c.faults.Disturbed(number) }
	go func() {
		poll.Until(ctx, isDisturbed)
		cancel()
	}()

	o := c.observer
	system := &startingSystem{System: o.System}
	defer o.Console.Waiting(system.why, "the nodes to recover")()
	if polling.AwaitReady(ctx, o.Cluster, system, o.Members()...) != nil && !isDisturbed() {
		c.recoveryHasHung.Store(true)
	}
}

// awaitSuccess waits after a restart until an operation succeeds, but no longer than an election takes. A node is often ready before it
// serves clients, and the next kill shows little if no write is on its way.
func (c *takeover) awaitSuccess(ctx context.Context, number int) {
	before := c.clients.Succeeded()
	poll.AtMost(ctx, max(pace.UsualElection, c.pace.Election()), func() bool {
		return c.clients.Succeeded() > before || c.faults.Disturbed(number) || c.faults.Idle()
	})
}

// awaitNewcomers waits until the nodes that a fault has added have the entries that the followers have now. A later removal would hide a
// node that never works. Another fault may explain a lag, so it ends the wait.
func (c *takeover) awaitNewcomers(ctx context.Context, t *inject.Scheduled) {
	if len(t.Joined) == 0 {
		return
	}

	o := c.observer
	followers := map[string]harness.Status{} // some stores report an index only at their leader
	for _, node := range t.Members {
		status, _ := o.Tracker.Last(node)
		if status.Role != "leader" {
			followers[node] = status
		}
	}
	goal := pending.Furthest(followers)

	var behind []string
	bound := c.pace.StallMax()
	defer o.Waiting("the new nodes to catch up, at most %v", bound)()
	poll.Sparingly(ctx, bound, func() bool {
		behind = sets.Filter(o.Members(), func(node string) bool {
			status, _ := o.Tracker.Last(node)
			return t.Joined[node] > 0 && pending.IsBehind(status, goal) && !c.faults.Disturbed(t.Number)
		})
		return len(behind) == 0
	})

	if len(behind) > 0 && ctx.Err() == nil {
		t.Seen.Behind = fmt.Sprintf("%s had not reached index %d after %v; if a new node needs more time, set --converge-within",
			humanize.List(behind), pending.Index(goal, goal), bound)
	}
}
