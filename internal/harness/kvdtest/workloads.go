package kvdtest

import (
	"bytes"
	"slices"
	"sync"
	"testing"
	"time"

	"raftlab/harness"
	"raftlab/harness/workload"
	"raftlab/internal/harness/loadgen"
	"raftlab/linearizability"
)

// Coordinates runs the workloads watch, lease, lock and `more` together on a cluster without faults, until each function that the system claims has
// succeeded and the checkers have decided. They must pass. Each workload calls `system`, because workloads cannot share a client program.
func Coordinates(t *testing.T, c harness.Cluster, system func() harness.System, more ...workload.Workload) {
	t.Helper()
	var all sync.WaitGroup
	for _, w := range append(more, workload.Watches, workload.Leases, workload.Locks) {
		all.Go(func() {
			f, err := decided(t, c, system(), w)
			if err != nil || f.Verdict != linearizability.Pass {
				t.Errorf("%s, seed 1: the verdict is %s (%s) with the error %v, want PASS", w.Name, f.Verdict, f.Reason, err)
			}
		})
	}
	all.Wait()
}

// collected keeps the operations that a generator observes.
type collected struct {
	workload.Generator
	mu  sync.Mutex
	ops []linearizability.Operation
}

func (c *collected) Observe(op linearizability.Operation) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.Generator.Observe(op)
	c.ops = append(c.ops, op)
}

func decided(t *testing.T, c harness.Cluster, s harness.System, w workload.Workload) (f linearizability.Finding, err error) {
	clients, err := loadgen.Prepare(s, w, 2)
	if err != nil {
		return f, err
	}
	recorder, err := linearizability.NewRecorder(new(bytes.Buffer), linearizability.Header{})
	if err != nil {
		return f, err
	}
	ctx, seen := Deadline(t, 2*time.Minute), &collected{Generator: clients.Generator}
	load, err := loadgen.StartLoad(ctx, c, clients.System, loadgen.LoadConfig{Seed: 1, Clients: 3, Rate: 60, Timeout: 10 * time.Second, Generator: seen, Recorder: recorder})
	if err != nil {
		return f, err
	}
	// While the load runs, a violation may be explained by an operation that has not returned.
	for seen.check(t, w, clients.Functions).Verdict == linearizability.Undecided && ctx.Err() == nil {
		<-time.After(200 * time.Millisecond)
	}
	err = load.Stop()
	f = seen.check(t, w, clients.Functions)
	f.Reason += "; last error: " + load.LastError()
	return f, err
}

func (c *collected) check(t *testing.T, w workload.Workload, functions []linearizability.Kind) linearizability.Finding {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, kind := range functions {
		if !slices.ContainsFunc(c.ops, func(op linearizability.Operation) bool { return op.Kind == kind && op.Outcome == linearizability.OK }) {
			return linearizability.Finding{Verdict: linearizability.Undecided, Reason: "no successful " + string(kind)}
		}
	}
	if len(c.ops) < 150 { // too few to show that a stream resumes, or that a holder acts late
		return linearizability.Finding{Verdict: linearizability.Undecided, Reason: "too few operations"}
	}
	return w.Checkers[0].Check(t.Context(), c.ops)
}
