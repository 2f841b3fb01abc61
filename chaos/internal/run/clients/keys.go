package clients

import (
	"context"
	"fmt"
	"strconv"
	"time"

	"raftlab/chaos/internal/humanize"
	"raftlab/harness"
	"raftlab/harness/workload"
	"raftlab/internal/harness/control"
	"raftlab/internal/history/models"
	"raftlab/internal/sleep"
)

// This file decides which keys the clients write. A store that was running before the test may hold the user's data, so the clients then use
// keys with a prefix of their own, and the run deletes them at its end.

// KeyPrefix returns the prefix, which differs for each run.
func (d *Driver) KeyPrefix() string { return strconv.FormatInt(d.Began.UnixMilli(), 36) + "-" }

// isBorrowed reports whether the cluster was running before the test, and goes on after it.
func (d *Driver) isBorrowed() bool {
	adopter, adopts := d.Observer.Cluster.(control.Adopter)
	return adopts && !adopter.Started()
}

// withFreshKeys returns the workload, with the prefix if the cluster is borrowed or began with copies of the user's files.
func (d *Driver) withFreshKeys() workload.Workload {
	w := d.Workload
	copied, isCopy := d.Observer.Cluster.(interface{ Seeded() bool })
	if d.isBorrowed() || isCopy && copied.Seeded() {
		w.New = func(c workload.Config) (workload.Generator, error) {
			c.Prefix = d.KeyPrefix()
			return d.Workload.New(c)
		}
	}
	return w
}

const (
	removalTimeout = 30 * time.Second // after an interrupt, the nodes may still have to elect a leader
	removalPause   = 100 * time.Millisecond
)

// RemoveKeys deletes the keys of the run from a borrowed cluster, if the system can do so. The clients must have stopped.
func (d *Driver) RemoveKeys(ctx context.Context) error {
	remover, canRemove := harness.Capability[control.KeyRemover](d.Observer.System)
	if !canRemove || d.Load == nil || !d.isBorrowed() {
		return nil
	}

	defer d.Console.Waiting(nil, "the run's keys to be deleted")()
	ctx, cancel := context.WithTimeout(ctx, removalTimeout)
	defer cancel()

	nodes := d.Observer.Nodes()
	prefix := d.KeyPrefix()
	for try := 0; ; try++ {
		endpoint, err := d.Observer.Cluster.Endpoint(ctx, nodes[try%len(nodes)])
		if err == nil {
			err = remover.RemoveKeys(ctx, endpoint, prefix)
		}
		if err == nil {
			d.Console.Say("deleted this run's keys (prefix %s)", prefix)
			return nil
		}
		if !sleep.For(ctx, removalPause) {
			return fmt.Errorf("cannot delete the keys with prefix %s: %s", prefix, humanize.Error(err))
		}
	}
}

// PreserveKeys keeps some of the last writes before a crash from being overwritten, because a node that skips a write when it restarts
// differs from the others only until the next write to that key.
//
// It does nothing if the nodes report state hashes, which show the difference at once. If reads may be stale, it preserves the keys even
// then, because only the final reads can show a loss.
func (d *Driver) PreserveKeys() {
	g, ok := d.Prepared.Generator.(interface{ Preserve() })
	if ok && (d.Observer.Observed().Hashes == 0 || models.IsEventual(d.Workload.Promise)) {
		g.Preserve()
	}
}
