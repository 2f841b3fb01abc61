package run

import (
	"context"
	"errors"
	"strconv"
	"time"

	"raftlab/chaos/internal/humanize"
	"raftlab/harness"
	"raftlab/harness/workload"
	"raftlab/internal/harness/control"
	"raftlab/internal/sleep"
)

// This file keeps a run away from the keys of the user.

// isBorrowed reports whether the cluster was running before the test, and goes on after it.
func (p *run) isBorrowed() bool {
	adopter, adopts := p.Cluster.(control.Adopter)
	return adopts && !adopter.Started()
}

// freshKeys returns the workload of the test. If the cluster is borrowed, or began with copies of the user's files, the store may contain
// keys. The names of all keys then begin with a new prefix.
func (p *run) freshKeys() workload.Workload {
	w := p.Workload
	copied, isCopy := p.Cluster.(interface{ Seeded() bool })
	if p.isBorrowed() || isCopy && copied.Seeded() {
		w.New = func(c workload.Config) (workload.Generator, error) {
			c.Prefix = p.keyPrefix()
			return p.Workload.New(c)
		}
	}
	return w
}

func (p *run) keyPrefix() string { return strconv.FormatInt(p.began.UnixMilli(), 36) + "-" }

const (
	removalTimeout = 30 * time.Second // after an interrupt, the nodes may still have to elect a leader
	removalPause   = 100 * time.Millisecond
)

// removeKeys deletes the keys of the run from a borrowed cluster, if the system can do so. The clients must have stopped.
func (p *run) removeKeys(ctx context.Context) error {
	remover, canRemove := harness.Capability[control.KeyRemover](p.System)
	if !canRemove || p.load == nil || !p.isBorrowed() {
		return nil
	}

	defer p.waiting("the run's keys to be deleted", nil)()
	ctx, cancel := context.WithTimeout(ctx, removalTimeout)
	defer cancel()

	nodes := control.Names(p.Cluster)
	for try := 0; ; try++ {
		endpoint, err := p.Cluster.Endpoint(ctx, nodes[try%len(nodes)])
		if err == nil {
			err = remover.RemoveKeys(ctx, endpoint, p.keyPrefix())
		}
		if err == nil {
			p.say("deleted this run's keys (prefix %s)", p.keyPrefix())
			return nil
		}
		if !sleep.For(ctx, removalPause) {
			return errors.New("cannot delete the keys with prefix " + p.keyPrefix() + ": " + humanize.Error(err))
		}
	}
}
