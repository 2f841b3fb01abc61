package chain

import (
	"strings"

	"raftlab/chaos/internal/fault/operator"
	"raftlab/harness"
)

// statuses has the status of each node that has answered.
type statuses map[string]harness.Status

// term returns the highest term.
func (s statuses) term() (term uint64) {
	for _, status := range s {
		term = max(term, status.Term)
	}
	return term
}

// leader returns the leader of the nodes that were asked, if all have answered, and none of them knows a later term.
func (s statuses) leader(asked group) string {
	leader := operator.LatestLeader(s)
	if len(s) < len(asked) || s[leader].Term < s.term() {
		return ""
	}
	return leader
}

// hasTwoLeaders reports whether several nodes claim to be the leader of a term.
func (s statuses) hasTwoLeaders(term uint64) bool {
	leaders := 0
	for _, status := range s {
		if status.Role == "leader" && status.Term == term {
			leaders++
		}
	}
	return leaders > 1
}

// committed is the last index that a node knows to be committed. It is zero for a store that reports no index.
func committed(s harness.Status) uint64 { return max(s.Commit, s.Applied) }

// isFarBehind reports whether a node lacks entries that the leader has compacted into its snapshot.
func isFarBehind(node, leader harness.Status) bool {
	return max(committed(node), node.Snapshot) < leader.Snapshot
}

func isCandidate(s harness.Status) bool { return strings.Contains(s.Role, "candidate") }
