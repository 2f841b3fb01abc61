package chain

import (
	"context"
	"time"

	"raftlab/chaos/internal/fault/operator"
)

// Requests for the status are a fifth of the cost of a run in virtual time. This file spares those whose answers the lab knows.

// leaderFinder returns a function that names the latest leader of a group, if it has one. An election needs messages, so the function
// asks nodes without a leader only seldom while they hear nothing of each other.
func (c *Chain) leaderFinder(group []string) func(context.Context) string {
	var leader string
	var asked time.Time
	var passed int

	return func(ctx context.Context) string {
		if c.gate != nil {
			before := passed
			passed = c.gate.passedSoFar()
			if leader == "" && passed == before && time.Since(asked) < statusMax {
				return ""
			}
		}

		asked = time.Now()
		leader = operator.LatestLeader(c.statuses(ctx, group))
		return leader
	}
}

// nextSamples returns the statuses of all nodes when the monitor, which judges, has seen them too.
func (c *Chain) nextSamples(ctx context.Context) statuses {
	since := c.now() + reaction // an earlier answer may be that of an old request
	repeat(ctx, sampling, reaction, func() bool { return c.sampledSince(since) != nil })
	return c.statusesSince(ctx, since)
}

// statusesSince asks all nodes, unless each has answered the monitor since a time.
func (c *Chain) statusesSince(ctx context.Context, since time.Duration) statuses {
	sampled := c.sampledSince(since)
	if sampled == nil {
		return c.statuses(ctx, c.Nodes)
	}

	for _, node := range c.Nodes {
		c.noteStatus(node, sampled[node])
	}
	return sampled
}

// sampledSince returns nil if a node is missing. It also does in real time, where an answer can be much older than its sample.
func (c *Chain) sampledSince(since time.Duration) statuses {
	if c.Monitor == nil || c.simulated == nil {
		return nil
	}

	last := c.Monitor.Observed().Last
	sampled := statuses{}
	for _, node := range c.Nodes {
		if last[node].Status == nil || last[node].At < since {
			return nil
		}
		sampled[node] = *last[node].Status
	}
	return sampled
}
