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

// This file looks after the nodes that exit when their faults have ended.

// exitsEvery has odd nanoseconds, so that nothing else happens at the same moment.
const exitsEvery = 200*time.Millisecond + 719

// watchExits calls reviveExcused until it is stopped.
func (p *run) watchExits(ctx context.Context) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var watching sync.WaitGroup
	watching.Go(func() {
		for ctx.Err() == nil {
			p.reviveExcused(ctx)
			sleep.For(ctx, exitsEvery)
		}
	})

	return func() {
		cancel()
		watching.Wait()
	}
}

// reviveExcused starts each node that has exited late because of an error of its disk, or of its removal.
func (p *run) reviveExcused(ctx context.Context) {
	excusable := sets.Filter(harness.Names(p.Cluster), p.commands.MayExit)
	if len(excusable) == 0 {
		return
	}

	p.reviving <- struct{}{}
	defer func() { <-p.reviving }()
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), closeTimeout)
	defer cancel()

	for _, node := range excusable {
		process, err := p.Cluster.Probe(ctx, node)
		if err != nil || !p.commands.ExcusesExit(node, process) || p.belongsToFault(node) {
			continue
		}

		p.say("%s has exited after its removal or an error of its disk, and is started again", node)
		p.commands.NoteStart(node)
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
