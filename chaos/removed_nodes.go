package chaos

import (
	"context"
	"slices"
	"sync"
	"time"

	"raftlab/chaos/fault"
	"raftlab/harness"
	"raftlab/internal/sets"
	"raftlab/internal/sleep"
)

// This file looks after changes of the members when their faults have ended.

// removedEvery has odd nanoseconds, so that nothing else happens at the same moment.
const removedEvery = 200*time.Millisecond + 719

// watchRemoved calls reviveRemoved until it is stopped.
func (p *run) watchRemoved(ctx context.Context) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var watching sync.WaitGroup
	watching.Go(func() {
		for ctx.Err() == nil {
			p.reviveRemoved(ctx)
			sleep.For(ctx, removedEvery)
		}
	})

	return func() {
		cancel()
		watching.Wait()
	}
}

// reviveRemoved starts each node that has exited because of its removal, after the lab had added it again.
func (p *run) reviveRemoved(ctx context.Context) {
	removed := sets.Filter(harness.Names(p.Cluster), p.commands.WasRemoved)
	if len(removed) == 0 {
		return
	}

	p.reviving <- struct{}{}
	defer func() { <-p.reviving }()
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), closeTimeout)
	defer cancel()

	for _, node := range removed {
		process, err := p.Cluster.Probe(ctx, node)
		if err != nil || !p.commands.ExitedAsRemoved(node, process) || p.belongsToFault(node) {
			continue
		}

		p.say("%s has exited after its removal, and is started again", node)
		if p.Cluster.Start(ctx, node) == nil { // otherwise the check "everything healed" reports the node
			started, _ := fault.Probe(ctx, p.Cluster, []string{node})
			p.active.recordStarts(started)
		}
	}
}

// belongsToFault reports whether a fault in force decides when a node runs. A node that it has added is none of its members.
func (p *run) belongsToFault(node string) bool {
	return slices.ContainsFunc(p.active.now(), func(f fault.Record) bool {
		hasBegun := f.From > 0
		restarts := f.Fault.MayRestart() && slices.Contains(f.Nodes, node)
		return hasBegun && (restarts || !slices.Contains(f.Members, node))
	})
}
