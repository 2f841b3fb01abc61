package warmup

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"raftlab/chaos/internal/run/pace"
	"raftlab/chaos/internal/run/poll"
	"raftlab/harness"
	"raftlab/harness/systems/program"
	"raftlab/internal/harness/control"
	"raftlab/internal/harness/polling"
)

// AwaitStatus returns an error if the lab cannot use the status that the adapter reads from nodes that already serve clients. Without
// this test, the faults would miss their targets, and the lab would blame the system for nodes that it cannot compare.
func (g *Gate) AwaitStatus(ctx context.Context) error {
	o := g.Observer
	if tried, err := o.FindLeader(ctx); tried { // it has tested the statuses itself
		return err
	}
	if client, ok := harness.Capability[*program.LeaderSystem](o.System); ok {
		if err := client.CheckStatus(ctx, o.Cluster); err != nil {
			return err
		}
	}
	if !o.HasMonitor() {
		return nil
	}

	limit := max(pace.FirstAnswerMin, 3*g.Pace.Election())
	defer o.Waiting("every node's status, at most %v", limit)()

	statuses := map[string]harness.Status{}
	why := ""
	served := 0
	servedAt := time.Now()
	poll.AtMost(ctx, limit, func() bool {
		if now := g.Clients.Succeeded(); now > served {
			served = now
			servedAt = time.Now()
		}
		maps.Copy(statuses, o.Statuses())
		why = unusable(statuses, o.Cluster.Nodes(), o.System)
		return why == ""
	})

	// If nodes have stopped answering both the lab and their clients, or have exited, the adapter is not to blame. The checks report them.
	seen := o.Observed()
	hangs := served > 0 && time.Since(servedAt) > limit/2 && seen.Samples > seen.Failed && len(statuses) < len(o.Nodes())
	if why == "" || hangs || g.hasSilentNode(statuses) || ctx.Err() != nil || g.Keeper.HasDeadNode(ctx) {
		return nil
	}
	return fmt.Errorf("%s (%s)", why, o.DescribeStatuses())
}

// hasSilentNode reports whether a node in virtual time has stopped answering status requests. That is the node's bug and not the adapter's,
// because no busy machine can cause it.
func (g *Gate) hasSilentNode(statuses map[string]harness.Status) bool {
	_, isExact := g.Observer.Cluster.(control.Exact)
	return isExact && slices.ContainsFunc(g.Observer.Nodes(), func(node string) bool {
		_, reports := g.Observer.Tracker.Last(node)
		_, answers := statuses[node]
		return reports && !answers
	})
}

// unusable says what is wrong with the statuses. It returns an empty string if the lab can work with them.
func unusable(statuses map[string]harness.Status, nodes []harness.Node, system harness.System) string {
	compares := polling.ReportsState(system) == nil
	_, noAddress := harness.Capability[harness.LeaderReporter](system)
	if len(statuses) == 0 || compares && len(statuses) < len(nodes) {
		return "the adapter cannot read the status of every node, although no fault has been injected yet"
	}

	for _, leader := range nodes {
		led := statuses[leader.Name]
		if noAddress || !compares || led.Role != "leader" {
			continue
		}

		followers := 0
		named := ""
		for _, node := range nodes {
			s := statuses[node.Name]
			if s.Role != "follower" || s.Term != led.Term {
				continue
			}
			if s.Leader == leader.Address {
				return ""
			}
			followers++
			named = s.Leader
		}

		if followers > 0 && followers >= len(nodes)/2 {
			return fmt.Sprintf("the followers' Status.Leader is %q, but must be the leader's address, %q; "+
				"if the nodes report only their role and term, implement harness.LeaderReporter", named, leader.Address)
		}
	}
	return ""
}
