package processes

import (
	"context"
	"slices"
	"time"

	"raftlab/chaos/internal/humanize"
	"raftlab/harness"
	"raftlab/harness/cluster/joining"
	"raftlab/internal/backend/containers"
)

// While a cluster forms, a node may exit because the peers that it wants to join are not up yet. Package joining starts such a node
// again, and tells the system about it. This file keeps those exits, because a backend may record none before the load.

// joiningSystem is a system that package joining can tell about exits.
type joiningSystem struct {
	harness.System
	joining.Witness
}

// Unwrap gives access to the optional interfaces of the system: see harness.Capability.
func (s joiningSystem) Unwrap() harness.System { return s.System }

// Joining returns the system to use while the cluster forms.
func (k *Keeper) Joining() harness.System { return joiningSystem{k.observer.System, k} }

// StartsAgain implements joining.Witness.
func (k *Keeper) StartsAgain(node string, exit int, log string) {
	k.mu.Lock()
	isFirst := !slices.ContainsFunc(k.early, func(e containers.Exit) bool { return e.Node == node })
	k.early = append(k.early, containers.Exit{Node: node, At: time.Now(), Code: exit, Log: log})
	k.mu.Unlock()

	if isFirst {
		lastLine := humanize.Printable(joining.LastWords(log))
		k.console.Say("%s exited with code %d during bootstrap; restarting it: %s", node, exit, lastLine)
	}
}

// AwaitJoined restarts the nodes that failed to join only after they had opened their ports, so that the backend took them for ready.
func (k *Keeper) AwaitJoined(ctx context.Context) error {
	if !joining.Refused(ctx, k.observer.Cluster) {
		return nil
	}
	if err := joining.AwaitReady(ctx, k.observer.Cluster, k.Joining()); err != nil {
		return err
	}
	return k.ProbeStarts(ctx, k.observer.Nodes()...)
}
