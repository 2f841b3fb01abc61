package loadgen

import (
	"cmp"
	"context"
	"time"

	"raftlab/harness"
	"raftlab/linearizability"
)

// seekLeaderAfter is more than a single leader usually needs for all final operations.
const seekLeaderAfter = 5 * time.Second

// leaderSeeker is a client for the final operations that treats the declared refusal of a follower like a redirect. In a store with
// several Raft groups, no node is the leader for all keys.
type leaderSeeker struct {
	harness.Client
	cluster harness.Cluster
	system  harness.System
	others  []string  // the other members; a removed node may still take itself for the leader
	from    time.Time // until then, it asks only its own node
}

func (s *leaderSeeker) Do(ctx context.Context, op linearizability.Operation) linearizability.Result {
	own := s.Client.Do(ctx, op)
	isLeftToLeader := own.Marks.Follower && own.Outcome == linearizability.Failed
	if !isLeftToLeader || time.Now().Before(s.from) {
		return own
	}

	for _, node := range s.others {
		result := s.doAt(ctx, node, op)
		if result.Outcome != linearizability.Failed {
			result.ServedBy = cmp.Or(result.ServedBy, node)
			return result
		}
	}
	return own
}

func (s *leaderSeeker) doAt(ctx context.Context, node string, op linearizability.Operation) linearizability.Result {
	client, err := s.system.Dial(node, endpointOf(s.cluster, node))
	if err != nil {
		return linearizability.Result{Outcome: linearizability.Failed, Error: err.Error()}
	}
	defer client.Close()

	return client.Do(ctx, op)
}
