package run

import (
	"context"
	"fmt"
	"slices"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/observe/exits"
	"raftlab/chaos/internal/observe/pending"
	"raftlab/harness"
	"raftlab/internal/harness/control"
	"raftlab/internal/harness/polling"
)

// awaitStatus returns an error if the lab cannot use the status that the adapter reads from nodes that already serve clients. Without
// this test, the faults would miss their targets, and the lab would blame the system for nodes that it cannot compare.
func (p *run) awaitStatus(ctx context.Context) error {
	if p.monitor == nil {
		return nil
	}

	pace := p.pace.now()
	limit := max(firstAnswerMax, 3*pace.Election)
	limited, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	defer p.waiting(fmt.Sprintf("every node's status, at most %v", limit), p.lastStatuses)()

	statuses := map[string]harness.Status{}
	why := ""
	served, servedAt := 0, time.Now()
	p.awaitCondition(limited, func() bool {
		if now := p.load.Counts().Total.OK; now > served {
			served, servedAt = now, time.Now()
		}
		for node, s := range p.monitor.Observed().Last {
			if s.Status != nil {
				statuses[node] = *s.Status
			}
		}
		why = p.unusable(statuses)
		return why == ""
	})

	// If nodes have stopped answering both the lab and their clients, the adapter is not to blame, and the checks judge the stall.
	seen := p.monitor.Observed()
	hangs := served > 0 && time.Since(servedAt) > limit/2 && seen.Samples > seen.Failed && len(statuses) < len(p.Cluster.Nodes())
	if why == "" || hangs || p.hasSilentNode(statuses) || ctx.Err() != nil {
		return nil
	}
	if p.hasDeadNode(ctx) { // the checks quote its reason
		return nil
	}
	return fmt.Errorf("%s (%s)", why, p.lastStatuses())
}

// hasSilentNode reports whether a node in virtual time has reported its status, and has then stopped. No busy machine can cause that.
func (p *run) hasSilentNode(statuses map[string]harness.Status) bool {
	_, isExact := p.Cluster.(control.Exact)
	return isExact && slices.ContainsFunc(control.Names(p.Cluster), func(node string) bool {
		_, reports := p.tracker.Last(node)
		_, answers := statuses[node]
		return reports && !answers
	})
}

func (p *run) hasDeadNode(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, fault.ProbeTimeout)
	defer cancel()

	nodes := control.Names(p.Cluster)
	found, _ := fault.Probe(ctx, p.Cluster, nodes) // a node without a result does not count
	return slices.ContainsFunc(nodes, func(node string) bool {
		return found[node].State == harness.Exited || p.exits.Last(ctx, node).Verdict == exits.Crashed
	})
}

// unusable says what is wrong with the statuses. It returns an empty string if the lab can work with them.
func (p *run) unusable(statuses map[string]harness.Status) string {
	nodes := p.Cluster.Nodes()
	compares := polling.ReportsState(p.System) == nil
	_, noAddress := harness.Capability[harness.LeaderReporter](p.System)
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

// hashWait is the longest wait for the hashes of the final state.
const hashWait = 3 * time.Second

// awaitHashes waits until the monitor has the hash of each node at an applied index, so that it compares the final states. A node may omit
// a hash that is costly, as long as its state changes.
func (p *run) awaitHashes(ctx context.Context, goal harness.Status) {
	ctx, cancel := context.WithTimeout(ctx, hashWait)
	defer cancel()
	p.awaitCondition(ctx, func() bool {
		last := p.monitor.Observed().Last
		return !slices.ContainsFunc(p.members(), func(node string) bool {
			s := last[node].Status
			return s == nil || pending.IsBehind(*s, goal) || s.Hash == ""
		})
	})
}
