package final

import (
	"slices"
	"sync"

	"raftlab/harness/workload"
	"raftlab/linearizability"
)

// withTrialKeys is a generator whose final operations begin with a read of each key that the adapter wrote in its
// trial before the load. The generator of the workload knows nothing of these keys, so it doesn't observe their reads.
type withTrialKeys struct {
	workload.Generator
	keys []string

	mu   sync.Mutex
	read map[string]int // by node: how many of these keys it has read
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
