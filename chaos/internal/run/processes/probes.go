package processes

import (
	"context"
	"slices"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/observe/exits"
	"raftlab/chaos/internal/record"
	"raftlab/harness"
)

// probeAll asks the backend for the process of each node. A node without an answer is missing from the result.
func (k *Keeper) probeAll(ctx context.Context) (map[string]harness.Probe, error) {
	ctx, cancel := context.WithTimeout(ctx, fault.ProbeTimeout)
	defer cancel()
	return fault.Probe(ctx, k.observer.Cluster, k.observer.Nodes())
}

// NotRunning describes the first node that is not known to run. It returns an empty string if all do.
func (k *Keeper) NotRunning(ctx context.Context) string {
	found, _ := k.probeAll(ctx)
	for _, node := range k.observer.Nodes() {
		if found[node].State != harness.Running {
			return node + " is not running"
		}
	}
	return ""
}

// HasDeadNode reports whether a node is known to have exited, or to have crashed and restarted.
func (k *Keeper) HasDeadNode(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, fault.ProbeTimeout)
	defer cancel()

	found, _ := k.probeAll(ctx)
	return slices.ContainsFunc(k.observer.Nodes(), func(node string) bool {
		return found[node].State == harness.Exited || k.Exits.Last(ctx, node).Verdict == exits.Crashed
	})
}

// Survivors returns the process of each node after the last heal and a last call of Revive. After an error, some nodes are missing.
func (k *Keeper) Survivors(ctx context.Context) (survivors []record.Survivor, err error) {
	k.Revive(ctx)
	found, err := k.probeAll(ctx)
	for _, node := range k.observer.Nodes() {
		if process, probed := found[node]; probed {
			survivors = append(survivors, record.Survivor{Node: node, Process: process, Started: k.lastStart(node)})
		}
	}
	return survivors, err
}
