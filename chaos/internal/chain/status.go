package chain

import (
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"raftlab/harness"
)

// statusMax is the time that the monitor also gives a node for its status.
const statusMax = 500 * time.Millisecond

// statuses has the status of each node that has answered.
type statuses map[string]harness.Status

func (c *Chain) statuses(ctx context.Context, nodes []string) statuses {
	all := statuses{}
	for _, node := range nodes {
		if status, err := c.inspect(ctx, node); err == nil {
			all[node] = status
		}
	}
	return all
}

// status is empty if the node does not answer.
func (c *Chain) status(ctx context.Context, node string) harness.Status {
	return c.statuses(ctx, []string{node})[node]
}

func (c *Chain) inspect(ctx context.Context, node string) (harness.Status, error) {
	ctx, cancel := context.WithTimeout(ctx, statusMax)
	defer cancel()

	endpoint, err := c.Cluster.Endpoint(ctx, node)
	if err != nil {
		return harness.Status{}, err
	}
	return c.inspector.Inspect(ctx, endpoint)
}

// term returns the highest term.
func (s statuses) term() (term uint64) {
	for _, status := range s {
		term = max(term, status.Term)
	}
	return term
}

// LatestLeader returns the node with the highest term among those that claim to lead.
func LatestLeader(s map[string]harness.Status) (leader string) {
	for _, node := range slices.Sorted(maps.Keys(s)) {
		if s[node].Role == "leader" && s[node].Term > s[leader].Term {
			leader = node
		}
	}
	return leader
}

// leader returns the leader of a group, if all its nodes have answered, and none of them knows a later term.
func (s statuses) leader(group []string) string {
	leader := LatestLeader(s)
	if len(s) < len(group) || s[leader].Term < s.term() {
		return ""
	}
	return leader
}

// twoLead reports whether several nodes claim to lead a term.
func (s statuses) twoLead(term uint64) bool {
	leaders := 0
	for _, status := range s {
		if status.Role == "leader" && status.Term == term {
			leaders++
		}
	}
	return leaders > 1
}

// allVote is false if a node has a role such as learner or witness, with which a majority of the nodes may be unable to elect.
func (s statuses) allVote() bool {
	for _, status := range s {
		if status.Role != "leader" && status.Role != "follower" && !strings.Contains(status.Role, "candidate") {
			return false
		}
	}
	return true
}

// agree reports whether all nodes have applied the same entries, as far as they tell.
func (s statuses) agree() bool {
	indexes := map[uint64]bool{}
	for _, status := range s {
		indexes[progress(status)] = true
	}
	return len(indexes) == 1
}

// progress is zero for a store that reports neither index.
func progress(s harness.Status) uint64 { return max(s.Commit, s.Applied) }
