package processes

import (
	"context"
	"slices"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/observe/exits"
	"raftlab/chaos/internal/record/logs"
	"raftlab/harness"
	"raftlab/internal/backend/containers"
	"raftlab/internal/sets"
	"raftlab/internal/sleep"
)

// RecordExits creates Keeper.Exits. Until the call of `joined`, a node may exit because it has failed to join. `services` has the exits of
// an application, and is nil for a cluster.
func (k *Keeper) RecordExits(ctx context.Context, declared exits.Declarations, services containers.ExitRecorder) (joined func()) {
	k.Exits = exits.NewLog(ctx, exits.Config{
		Cluster: k.observer.Cluster, Zero: k.observer.Zero, Began: k.began, Early: k.early, Declarations: declared,
		LastWords: logs.LastWords, Services: services,
	})
	k.observer.Commands.SetExits(k.Exits)
	return k.Exits.Begin(exits.Cause{Kind: exits.Joining})
}

const (
	// reviveEvery has odd nanoseconds, so that nothing else happens at the same moment, and a seed repeats the run.
	reviveEvery   = 200*time.Millisecond + 719
	reviveTimeout = time.Minute
)

// Watch calls Revive until ctx ends.
func (k *Keeper) Watch(ctx context.Context) {
	for ctx.Err() == nil {
		k.Revive(ctx)
		sleep.For(ctx, reviveEvery)
	}
}

// Revive starts each node whose exit is expected or declared, unless a fault will do that.
func (k *Keeper) Revive(ctx context.Context) {
	mayBeDue := func(node string) bool {
		exit := k.Exits.Last(ctx, node)
		return exit.IsAllowed() && !k.belongsToFault(exit)
	}
	due := sets.Filter(k.observer.Nodes(), mayBeDue)
	if len(due) == 0 {
		return
	}

	k.reviving <- struct{}{}
	defer func() { <-k.reviving }()
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), reviveTimeout)
	defer cancel()

	for _, node := range due {
		probe, err := k.observer.Cluster.Probe(ctx, node)
		if err != nil || probe.State != harness.Exited || !mayBeDue(node) {
			continue
		}

		k.console.Say("%s; restarting it", k.Exits.Last(ctx, node))
		noteStarted := k.Exits.NoteStart(ctx, node)
		err = k.observer.Cluster.Start(ctx, node)
		noteStarted()
		if err == nil {
			_ = k.ProbeStarts(ctx, node) // after either error, the check "everything healed" reports the node
		}
	}
}

// belongsToFault reports whether a fault in force decides when the node of an exit runs again. The lab starts each other node at once,
// because the checks count it as up.
func (k *Keeper) belongsToFault(exit exits.Judged) bool {
	return k.faults.Any(func(f fault.Record) bool {
		isTarget := slices.Contains(f.Nodes, exit.Node)
		isNew := !slices.Contains(f.Members, exit.Node)

		switch {
		case f.From == 0: // it has not begun
			return false
		case isNew: // a fault with a plan looks after all nodes, and any other fault only while it adds or removes one
			return f.Fault.Directs() || k.Exits.IsOutside(exit.Node)
		case f.Fault.Kind.Type().Impact.Nodes == fault.Restarting: // until its heal, it starts only a node that it has stopped
			return isTarget && (exit.Cause.Kind == exits.Stop || exit.Cause.Kind == exits.OldBuild)
		}
		return isTarget && f.Fault.MayRestart()
	})
}
