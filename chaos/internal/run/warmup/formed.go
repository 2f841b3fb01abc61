package warmup

import (
	"context"
	"maps"
	"slices"

	"raftlab/chaos/internal/fault/operator"
	"raftlab/chaos/internal/observe/pending"
	"raftlab/chaos/internal/run/poll"
	"raftlab/harness"
	"raftlab/internal/sets"
)

// AwaitFormed delays the first fault until each node has joined the leader, because some clusters serve clients long before that. It
// returns the nodes that have not joined in time. It also tells the roster which roles the nodes of a working cluster report.
func (g *Gate) AwaitFormed(ctx context.Context) (unjoined []string) {
	o := g.Observer
	if !o.ReportsStatus() {
		return nil
	}

	limit := g.Pace.Patience().Converge
	defer o.Waiting("all nodes to join, at most %v", limit)()
	poll.AtMost(ctx, limit, func() bool { return len(o.Observed().Last) >= len(o.Nodes()) })

	statuses := map[string]harness.Status{}
	poll.Sparingly(ctx, limit, func() bool {
		maps.Copy(statuses, o.Statuses())
		unjoined = g.unjoined(ctx, statuses)
		return len(unjoined) == 0 || g.Keeper.HasDeadNode(ctx)
	})

	for _, status := range statuses {
		o.Roster().NoteWorkingRole(status.Role)
	}
	return unjoined
}

// unjoined returns the nodes that have applied less than the leader, and that lack its term or a place in its configuration.
func (g *Gate) unjoined(ctx context.Context, statuses map[string]harness.Status) []string {
	leader, isLed := statuses[operator.LatestLeader(statuses)]
	if !isLed { // the fault itself waits for a leader
		return nil
	}

	hasIndexes := pending.Index(leader, leader) > 0
	return sets.Filter(g.Observer.Nodes(), func(node string) bool {
		status, answers := statuses[node]
		if hasIndexes && !pending.IsBehind(status, leader) {
			return false
		}
		if answers && status.Term != leader.Term {
			return true
		}

		// A witness keeps no state, and some adapters get a status only from the leader.
		showsNoLog := !answers || hasIndexes && pending.Index(status, leader) == 0
		if showsNoLog {
			g.Observer.Roster().Doubt(0, node)
			g.Observer.AskForVoters(ctx)
		}
		return showsNoLog && !slices.Contains(g.Observer.Members(), node)
	})
}
