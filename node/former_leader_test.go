package node

import (
	"slices"
	"testing"

	"raftlab/raft"
)

// endedRequests has the argument of each call of EndRequests.
type endedRequests []raft.ID

func (e *endedRequests) EndRequests(except raft.ID) { *e = append(*e, except) }

func TestRequestsToAFormerLeaderEndOnlyAfterItHadTimeToAnswer(t *testing.T) {
	for _, c := range []struct{ leaders, spared []raft.ID }{
		{[]raft.ID{1, 1, 2, 2}, nil},
		{[]raft.ID{1, 2, 2, 2, 2, 2, 2}, []raft.ID{2}},
		{[]raft.ID{1, 0, 0, 0}, []raft.ID{0}},
	} {
		var ended endedRequests
		f := formerLeaders{requests: &ended, patienceTicks: 3}
		for _, leader := range c.leaders {
			f.tick(leader)
		}
		if !slices.Equal(ended, c.spared) {
			t.Errorf("with the leaders %v, the requests ended except for %v, want %v", c.leaders, ended, c.spared)
		}
	}
}
