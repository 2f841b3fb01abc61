package run

import (
	"context"
	"slices"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/record"
	"raftlab/harness"
	"raftlab/internal/backend/containers"
	"raftlab/internal/harness/control"
)

// survivors reads the state of each node after the last heal.
func (p *run) survivors(ctx context.Context) *record.Healed {
	p.reviveExcused(ctx)
	nodes := control.Names(p.Cluster)
	h := &record.Healed{Problems: p.active.unhealed}

	ctx, cancel := context.WithTimeout(ctx, fault.ProbeTimeout)
	defer cancel()
	found, err := fault.Probe(ctx, p.Cluster, nodes)
	if err != nil {
		p.active.blameLab(err, "reading the state of each node")
		h.Problems = append(h.Problems, "cannot read the state of at least one node: "+humanize.Error(err))
	}

	for _, node := range nodes {
		if process, probed := found[node]; probed {
			h.Nodes = append(h.Nodes, record.Survivor{Node: node, Process: process, Started: p.started(node)})
		}
	}
	return h
}

// started returns the time at which the lab last started the node, or zero if the lab did not start it. It shows a hidden restart in a
// backend that records no exits, and is zero in all others.
func (p *run) started(node string) time.Time {
	_, recordsExits := p.Cluster.(containers.ExitRecorder)
	if recordsExits {
		return time.Time{}
	}

	if c, ok := p.Cluster.(control.Replacer); ok && !c.Replaced(node).IsZero() {
		return c.Replaced(node)
	}
	p.active.mu.Lock()
	defer p.active.mu.Unlock()
	return p.active.started[node]
}

// checkStarts checks before an injection that no target has restarted by itself. Otherwise, it keeps the reason for the check "everything healed". It
// skips a target that another fault in force may have restarted.
func (p *run) checkStarts(i *fault.Injection) {
	inForce := p.active.now()
	for node, before := range i.Seen.Before {
		restarted := slices.ContainsFunc(inForce, func(o fault.Record) bool {
			return o.Number != i.Number && o.Fault.MayRestart() && slices.Contains(o.Nodes, node)
		})
		_, reason := verdict.Survived(record.Survivor{Node: node, Process: before, Started: p.started(node)})
		if before.State == harness.Running && !restarted && reason != "" {
			p.active.mu.Lock()
			p.active.unhealed = append(p.active.unhealed, reason)
			p.active.mu.Unlock()
		}
	}
}
