package run

import (
	"context"
	"slices"
	"sync"
	"time"

	"raftlab/harness"
	"raftlab/harness/workload"
	"raftlab/internal/harness/control"
	"raftlab/internal/sets"
	"raftlab/linearizability"
)

// prover is an adapter that the user has described, and that can try whether the description fits the store.
type prover interface {
	Prove(ctx context.Context, c harness.Cluster, patience time.Duration, history control.Recording) bool
}

// proveAdapter reports whether the adapter fits. No fault may come before, because the lab could not tell its effect from a wrong description.
func (p *run) proveAdapter(ctx context.Context, patience time.Duration) bool {
	adapter, isDescribed := harness.Capability[prover](p.System)
	if !isDescribed {
		return true
	}

	var history control.Recording
	if p.Workload.Name == workload.Registers.Name { // no other checker knows the operations of a trial
		history = p.trial.into(p.recorder, p.Clients)
	}
	return adapter.Prove(ctx, p.Cluster, patience, history)
}

// trial has the keys to which the trial of an adapter has written.
type trial struct{ keys []string }

// into records the operations as those of one more client.
func (t *trial) into(recorder *linearizability.Recorder, client int) control.Recording {
	return func(node string, op linearizability.Operation, send func() linearizability.Result) {
		op.Client = client
		op.Node = node
		op.Phase = control.TrialPhase
		called, err := recorder.Invoke(op)
		result := send()
		if err == nil {
			_, _ = recorder.Return(called.ID, result) // the check "records" reports a history that is not whole
		}

		if op.Kind != linearizability.Get && result.Outcome == linearizability.OK {
			t.keys = sets.Union(t.keys, []string{op.Key})
		}
	}
}

// withTrialKeys is a generator whose final operations begin with a read of each key of the trial.
type withTrialKeys struct {
	workload.Generator
	keys []string

	mu   sync.Mutex
	read map[string]int // by node: the number of these keys
}

func (g *withTrialKeys) Final(node string) (linearizability.Operation, bool) {
	g.mu.Lock()
	defer g.mu.Unlock()

	next := g.read[node]
	if next == len(g.keys) {
		return g.Generator.Final(node)
	}
	g.read[node]++
	return linearizability.Operation{Kind: linearizability.Get, Key: g.keys[next]}, true
}

func (g *withTrialKeys) Observe(op linearizability.Operation) {
	if !slices.Contains(g.keys, op.Key) {
		g.Generator.Observe(op)
	}
}
