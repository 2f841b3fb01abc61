package inferred

import (
	"cmp"
	"context"
	"sync"
	"time"

	"raftlab/chaos/internal/record/liveness"
	"raftlab/harness"
	"raftlab/linearizability"
)

// answers notes which nodes acknowledge the writes of the workload. It is safe for concurrent use.
type answers struct {
	mu           sync.Mutex
	acknowledged map[string]time.Time // by node, the beginning of the latest such write
}

func newAnswers() *answers { return &answers{acknowledged: map[string]time.Time{}} }

func (a *answers) note(node string, began time.Time) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if began.After(a.acknowledged[node]) {
		a.acknowledged[node] = began
	}
}

func (a *answers) lastWrite(node string) time.Time {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.acknowledged[node]
}

// notingClient is a client of the workload at one node.
type notingClient struct {
	harness.Client
	node    string
	answers *answers
}

func (c notingClient) Do(ctx context.Context, op linearizability.Operation) linearizability.Result {
	began := time.Now()
	result := c.Client.Do(ctx, op)
	if liveness.IsWrite(&op) && result.Outcome == linearizability.OK {
		c.answers.note(cmp.Or(result.ServedBy, c.node), began)
	}
	return result
}
