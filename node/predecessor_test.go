package node

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"raftlab/node/internal/founding"
	"raftlab/node/internal/lineage"
	"raftlab/raft"
)

// oldMember answers like the program at the address of an old member.
type oldMember struct {
	cluster raft.ClusterID
	hangs   bool
	err     error
}

func (o oldMember) AskCluster(ctx context.Context, _ raft.Member) (raft.ClusterID, bool, error) {
	if o.hangs {
		select {
		case <-ctx.Done():
			return 0, false, ctx.Err()
		case <-time.After(600 * time.Millisecond):
		}
	}
	return o.cluster, o.hangs, o.err
}

func TestARestoredClusterStartsOnlyIfNoNodeOfAnotherClusterCanAnswer(t *testing.T) {
	const ours = 7
	for name, c := range map[string]struct {
		oldMember
		stranger *founding.Sighting
		says     string
	}{
		"another cluster":      {oldMember{cluster: 8}, nil, "belongs to cluster"},
		"a node that connects": {oldMember{}, &founding.Sighting{Address: "n3:8000", Cluster: 8}, "n3:8000 belongs to cluster"},
		"a suspended node":     {oldMember{hangs: true, err: errors.New("timeout")}, nil, "does not respond"},
		"a node that joined":   {oldMember{cluster: ours}, nil, ""},
		"a node without data":  {oldMember{}, nil, ""},
		"a stopped node":       {oldMember{err: errors.New("connection refused")}, nil, ""},
	} {
		synctest.Test(t, func(t *testing.T) {
			n := &Node{}
			n.stranger.Store(c.stranger)
			p := &lineage.Predecessor{Successor: ours, Members: []raft.Member{{ID: 2, Address: "n2:8000"}}}
			err := n.lookForOldNodes(t.Context(), p, c, "n1:8000")
			if (err == nil) != (c.says == "") || err != nil && !strings.Contains(err.Error(), c.says) {
				t.Errorf("%s: the new cluster got the error %v, want %q", name, err, c.says)
			}
		})
	}
}
