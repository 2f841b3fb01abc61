package server

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"raftlab/node"
)

func TestTheMetricsForTroubleshootingExist(t *testing.T) {
	members, _ := startThree(t, func(c *Config) {
		c.SnapshotStat = func() (int64, time.Time, bool) { return 4096, time.Now().Add(-time.Hour), true }
	})
	leader := members[0]
	do(t, leader, "PUT", "/k", "v", "Idempotency-Key", "a").want(t, 200)
	index := do(t, leader, "PUT", "/k", "v", "Idempotency-Key", "a").want(t, 200).h.Get("Raft-Index")
	do(t, leader, "PUT", "/k", "w", "Idempotency-Key", "a").want(t, 422)
	do(t, leader, "PUT", "/k", "v", "If-None-Match", "*").want(t, 412)
	do(t, leader, "DELETE", "/k", "").want(t, 200)
	do(t, members[1], "PUT", "/k", "v").want(t, 200) // only this follower counts the write in its metrics, because the client sent the write to this node
	eventually(t, "the leader knows that every follower has every entry", func() bool {
		for _, p := range leader.node.Status().Peers {
			if p.Match != leader.node.Status().Last {
				return false
			}
		}
		return true
	})
	got := do(t, leader, "GET", "/metrics", "").want(t, 200).body
	for _, want := range []string{
		`raftd_proposals_total{operation="put",outcome="done"} 1`,
		`raftd_proposals_total{operation="put",outcome="repeat"} 1`,
		`raftd_proposals_total{operation="put",outcome="idempotency_key_reused"} 1`,
		`raftd_proposals_total{operation="put",outcome="condition_failed"} 1`,
		`raftd_proposals_total{operation="delete",outcome="done"} 1`,
		`raftd_proposals_total{operation="join",outcome="done"} 2`,
		"raft_commit_lag_entries 0", "raft_apply_lag_entries 0", "raft_pending_commands 0",
		fmt.Sprintf(`raft_peer_lag_entries{address="%s",peer="%s"} 0`, members[1].address, hexID(2)),
		"raftd_idempotency_keys 1", "raftd_idempotency_oldest_index " + index, "raftd_http_in_flight 0", "raftd_event_streams 0",
		"raft_snapshot_index 0", "raft_snapshot_bytes 4096",
	} {
		if !strings.Contains(got, "\n"+want+"\n") {
			t.Errorf("the metrics lack the line %s", want)
		}
	}
	if !strings.Contains(got, "\nraft_snapshot_age_seconds 3600") {
		t.Error("the metrics lack the snapshot age of 3600 s")
	}
	follower := do(t, members[1], "GET", "/metrics", "").body
	if !strings.Contains(follower, "\n"+`raftd_proposals_total{operation="put",outcome="done"} 1`+"\n") {
		t.Error("the follower does not count the write that it forwarded")
	}
	if strings.Contains(follower, "raft_peer_lag_entries{") {
		t.Error("a follower has the metric raft_peer_lag_entries, want it only on the leader")
	}
}

func TestFailedProposalsAreCountedByErrorCode(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		m, fake := startFake(t, nil)
		for _, c := range []struct {
			err  error
			kind string
		}{{node.ErrOverloaded, "overloaded"}, {node.ErrUnknown, "unknown"}, {node.ErrNotReady, "not_ready"}, {node.ErrNoLeader, "no_leader"}} {
			fake.propose = func(context.Context, []byte) (node.Applied, error) { return node.Applied{}, c.err }
			callHandler(m.server, "PUT", "/k", "v")
			if want := fmt.Sprintf(`raftd_proposals_total{operation="put",outcome="%s"} 1`, c.kind); !strings.Contains(do(t, m, "GET", "/metrics", "").body, want) {
				t.Errorf("the metrics lack %s", want)
			}
		}
		// The metrics never contain a negative lag.
		fake.changeStatus(func(s node.Status) node.Status { s.Last, s.Commit, s.Applied = 30, 20, 21; return s })
		got := do(t, m, "GET", "/metrics", "").body
		for _, want := range []string{"raft_commit_lag_entries 10\n", "raft_apply_lag_entries 0\n"} {
			if !strings.Contains(got, want) {
				t.Errorf("the metrics lack %s", want)
			}
		}
	})
}
