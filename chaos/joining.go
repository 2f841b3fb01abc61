package chaos

import (
	"context"

	"raftlab/chaos/fault"
	"raftlab/chaos/internal/humanize"
	"raftlab/harness"
	"raftlab/harness/cluster/joining"
)

// joiningSystem is the system of a run while its cluster forms.
type joiningSystem struct {
	harness.System
	run *run
}

func (s joiningSystem) Unwrap() harness.System { return s.System }

// StartsAgain implements joining.Witness. No check searches the log so far, because some stores panic if they cannot join.
func (s joiningSystem) StartsAgain(node string, exit int, log string) {
	if _, said := s.run.record.LoggedBefore[node]; !said {
		lastLine := humanize.Printable(joining.LastWords(log))
		s.run.say("%s ended with code %d while the cluster formed, so the lab starts it again: %s", node, exit, lastLine)
	}
	s.run.markLog(node, len(log))
}

// awaitJoined is for nodes that had opened their ports before they failed to join.
func (p *run) awaitJoined(ctx context.Context) error {
	if !joining.Refused(ctx, p.Cluster) {
		return nil
	}
	if err := joining.AwaitReady(ctx, p.Cluster, joiningSystem{p.System, p}); err != nil {
		return err
	}

	found, err := fault.Probe(ctx, p.Cluster, harness.Names(p.Cluster))
	p.active.recordStarts(found)
	return err
}
