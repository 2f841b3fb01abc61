package run

import (
	"context"
	"slices"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/humanize"
	"raftlab/harness"
	"raftlab/harness/cluster/joining"
	"raftlab/internal/backend/containers"
	"raftlab/internal/harness/control"
)

// joiningSystem is the system of a run while its cluster forms.
type joiningSystem struct {
	harness.System
	run *run
}

func (s joiningSystem) Unwrap() harness.System { return s.System }

// StartsAgain implements joining.Witness. It keeps the exit, because a backend may record none before the load.
func (s joiningSystem) StartsAgain(node string, exit int, log string) {
	p := s.run
	p.active.mu.Lock()
	isFirst := !slices.ContainsFunc(p.earlyExits, func(e containers.Exit) bool { return e.Node == node })
	p.earlyExits = append(p.earlyExits, containers.Exit{Node: node, At: time.Now(), Code: exit, Log: log})
	p.active.mu.Unlock()

	if isFirst {
		lastLine := humanize.Printable(joining.LastWords(log))
		p.say("%s exited with code %d during bootstrap; restarting it: %s", node, exit, lastLine)
	}
}

// awaitJoined is for nodes that had opened their ports before they failed to join.
func (p *run) awaitJoined(ctx context.Context) error {
	if !joining.Refused(ctx, p.Cluster) {
		return nil
	}
	if err := joining.AwaitReady(ctx, p.Cluster, joiningSystem{p.System, p}); err != nil {
		return err
	}

	found, err := fault.Probe(ctx, p.Cluster, control.Names(p.Cluster))
	p.active.recordStarts(found)
	return err
}
