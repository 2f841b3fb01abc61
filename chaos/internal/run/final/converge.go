package final

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/observe/pending"
	"raftlab/chaos/internal/record"
	"raftlab/chaos/internal/run/console"
	"raftlab/chaos/internal/run/decision"
	"raftlab/chaos/internal/run/poll"
	"raftlab/harness"
)

// Converge waits until all members report the same applied index and state hash, and returns how that went.
func (r *Reader) Converge(ctx context.Context) *record.Converged {
	o := r.Observer
	c := &record.Converged{
		Nodes: len(o.Members()), Hashes: o.Observed().Hashes > 0, Bound: r.Pace.Bounds().Converge, Unreported: o.WhyNoConvergence(),
	}
	if c.Unreported != "" {
		return c
	}

	ctx, end := r.Watcher.LastLook(ctx)
	defer end()
	c.From = o.Now()
	goal, waits := r.awaitEqualStatuses(ctx, c.Bound)
	c.Nodes = len(r.checkedNodes())
	c.To = o.Now()

	switch {
	case len(waits) == 0:
	case o.Diverged():
		return &record.Converged{Nodes: c.Nodes, Unreported: "the nodes have different states at the same applied index, which waiting cannot fix"}
	case errors.Is(context.Cause(ctx), decision.ErrDecided):
		return &record.Converged{Nodes: c.Nodes, Unreported: decision.ErrDecided.Error()}
	default:
		c.Error = console.Waits(waits)
		c.Interrupted = ctx.Err() != nil
		if silent := pending.Nodes(waits, pending.Status); len(silent) == len(waits) {
			c.Unreadable = strings.Join(silent, " ")
		}
		return c
	}

	if c.Hashes {
		r.awaitHashes(ctx, goal)
	}
	hash := ""
	if goal.Hash != "" {
		hash = " and state hash " + goal.Hash
	}
	r.Console.Say("converged: all %d nodes reached applied index %s%s in %v",
		c.Nodes, humanize.Thousands(goal.Applied), hash, humanize.Duration(c.To-c.From))
	return c
}

// awaitEqualStatuses returns the status of the furthest node at the last look, and what the other members lacked then.
func (r *Reader) awaitEqualStatuses(ctx context.Context, limit time.Duration) (goal harness.Status, waits []pending.Wait) {
	o := r.Observer
	defer o.Waiting("the nodes to agree, at most %v", limit)()

	// The applied index of a client program may count only writes, and so stay below the commit index.
	_, mayTrail := harness.Capability[harness.LeaderReporter](o.System)

	poll.Sparingly(ctx, limit, func() bool {
		o.AskForVoters(ctx)
		demand := pending.Demand{Nodes: o.Members(), SameHash: true, AppliesCommit: !mayTrail}

		var tracker pending.Tracker
		o.Inspect(ctx, &tracker)
		goal = *tracker.Goal
		waits = tracker.Pending(demand)
		return len(waits) == 0 || o.Diverged()
	})
	return goal, waits
}

// hashWait is the longest wait for the hashes of the final state.
const hashWait = 3 * time.Second

// awaitHashes waits until the monitor has the hash of each node at the index of the goal, so that it compares the final states. A node may
// omit a hash that is costly, as long as its state changes.
func (r *Reader) awaitHashes(ctx context.Context, goal harness.Status) {
	poll.AtMost(ctx, hashWait, func() bool {
		statuses := r.Observer.Statuses()
		return !slices.ContainsFunc(r.Observer.Members(), func(node string) bool {
			return statuses[node].Hash == "" || pending.IsBehind(statuses[node], goal)
		})
	})
}
