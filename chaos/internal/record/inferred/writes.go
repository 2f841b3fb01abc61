package inferred

import (
	"context"
	"sync"
	"time"

	"raftlab/harness"
	"raftlab/internal/harness/control"
	"raftlab/internal/history/refusal"
	"raftlab/linearizability"
)

// probeKey belongs to no workload.
const probeKey = "raftlab-leader"

// A follower refuses a write within these times. In virtual time, the wait is far below an election timeout, so that a chain of leaders
// can ask a leader whose messages it holds.
const (
	refusalMax        = 400 * time.Millisecond
	virtualRefusalMax = 20 * time.Millisecond
	firstAnswerMax    = 2 * time.Second
)

// asker executes an operation at one node, and at no other.
type asker interface {
	DoAt(ctx context.Context, endpoint string, op linearizability.Operation, timeout time.Duration) linearizability.Result
}

// writes is the source for a store whose followers refuse writes. A node leads if it acknowledges one, or keeps it waiting for a quorum.
type writes struct {
	cluster  harness.Cluster
	client   asker
	patience time.Duration

	mu     sync.Mutex
	takes  map[string]bool // by node: it has not refused its last write
	latest reign
}

func (*writes) String() string { return "which node accepts writes" }

// findByWrites returns nil unless one node acknowledges a write, and each other node says that it does not lead.
func findByWrites(ctx context.Context, c harness.Cluster, client asker) *writes {
	w := &writes{cluster: c, client: client, patience: refusalMax, takes: map[string]bool{}}
	if _, virtual := c.(control.Exact); virtual {
		w.patience = virtualRefusalMax
	}

	for _, node := range control.Names(c) {
		result, took := w.write(ctx, node, firstAnswerMax)
		switch {
		case result.Outcome == linearizability.OK && w.latest.node == "":
			w.latest = reign{node: node, term: 1}
			w.takes[node] = true
		case result.Marks.Follower, refusal.ByFollower(result.Error):
			w.patience = min(max(w.patience, 4*took), refusalMax)
		default:
			return nil
		}
	}

	if w.latest.node == "" {
		return nil
	}
	return w
}

// resume goes on from a reign that another source has seen. Any other node that keeps a write waiting is a deposed leader.
func (w *writes) resume(latest reign) {
	w.mu.Lock()
	defer w.mu.Unlock()

	w.latest = latest
	for _, node := range control.Names(w.cluster) {
		w.takes[node] = true
	}
}

func (w *writes) write(ctx context.Context, node string, timeout time.Duration) (_ linearizability.Result, took time.Duration) {
	endpoint, err := w.cluster.Endpoint(ctx, node)
	if err != nil {
		return linearizability.Result{Outcome: linearizability.Failed, Error: err.Error()}, 0
	}

	began := time.Now()
	result := w.client.DoAt(ctx, endpoint, linearizability.Operation{Kind: linearizability.Put, Key: probeKey, Value: node}, timeout)
	return result, time.Since(began)
}

func (w *writes) try(ctx context.Context, node string) (acknowledged, waits bool) {
	result, took := w.write(ctx, node, w.patience)
	return result.Outcome == linearizability.OK, result.Outcome == linearizability.Unknown && !result.Starting && took > w.patience/2
}

func (w *writes) look(ctx context.Context, node string, _ harness.Probe) (harness.Status, error) {
	w.mu.Lock()
	refusedLast := !w.takes[node]
	latest := w.latest
	w.mu.Unlock()

	// A follower can be slow too, for example during an fsync. Then its leader still works, or it refuses the next write.
	acknowledged, waits := w.try(ctx, node)
	if waits && refusedLast {
		leaderWorks, _ := w.try(ctx, latest.node)
		if leaderWorks && latest.node != node {
			return harness.Status{Role: follower, Term: latest.term}, nil
		}
		acknowledged, waits = w.try(ctx, node)
	}

	w.mu.Lock()
	defer w.mu.Unlock()

	// A deposed leader keeps writes waiting too, but it has done so before.
	takesOver := acknowledged && w.latest.node != node
	begins := (acknowledged || waits) && !w.takes[node]
	if takesOver || begins {
		w.latest = reign{node: node, term: w.latest.term + 1}
	}
	w.takes[node] = acknowledged || waits

	if w.takes[node] && w.latest.node == node {
		return harness.Status{Role: leader, Term: w.latest.term}, nil
	}
	return harness.Status{Role: follower, Term: w.latest.term}, nil
}
