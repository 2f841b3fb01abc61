package fault

import (
	"context"
	"slices"

	"raftlab/chaos/internal/chain"
	"raftlab/harness"
)

// This file says which faults can overlap in a storm.

// isLocal implements chain.Config.IsLocal.
func (s *stage) isLocal(step chain.Step) bool {
	f, _ := s.whole.Fault.faultOf(step)
	return f.Kind.isLocal()
}

func (k Kind) isLocal() bool {
	impact := k.Type().Impact
	return impact.Cut == nil && !impact.BadLinks && k != Command && k != DNS
}

// bars implements chain.Injection.Bars. A machine can die in any state, and a slow disk gives way to any other fault of a disk.
func (p *part) bars(step chain.Step) bool {
	next, _ := p.stage.whole.Fault.faultOf(step)
	diesAtOnce := (step.Does == chain.Kill || step.Does == chain.Power) && !step.AtDisk()

	switch {
	case p.healed.Load(), diesAtOnce:
		return false
	case p.Fault.Kind == next.Kind:
		return true
	case p.Fault.Kind == ClientCut || next.Kind == ClientCut:
		return p.Fault.Kind.asksNode() || next.Kind.asksNode()
	case outlastsProcess(p.Cluster, p.order.Step) || outlastsProcess(p.Cluster, step): // it would spoil the measurement of another change of the clock
		return p.Fault.Kind.setsClock() && next.Kind.setsClock()
	case p.Fault.Kind == DiskSlow:
		return false
	}
	return next.Kind.Excludes(p.Fault.Kind)
}

// asksNode reports whether the lab may need its connection to a node, to inject or to heal a fault.
func (k Kind) asksNode() bool { return k.setsClock() || k == Failpoint }

// hasLostTarget reports whether the process has ended by itself, as it may after its removal or an error of its disk. The chain judges
// that exit. It cannot if p is to end the process too, so p then accepts no exit code of a crash without such an error.
func (p *part) hasLostTarget(ctx context.Context) bool {
	if !p.order.Timed || !p.Fault.Kind.isLocal() {
		return false
	}
	node := p.Nodes[0]
	process, err := p.Cluster.Probe(ctx, node)
	if err != nil || process.State != harness.Exited || process.Exit == killedExit {
		return false
	}

	breaksDisk := func(other *part) bool { return other.Fault.Kind.setsDisk() && slices.Contains(other.Nodes, node) }
	isOrderly := process.Exit == 0 || process.Exit == 1
	return !p.Fault.MayRestart() || isOrderly || slices.ContainsFunc(p.stage.inForce(), breaksDisk)
}

// downDuring returns the nodes whose processes have ended, or were in the hands of another fault during a fault of links.
func (s *stage) downDuring(ctx context.Context, p *part) (down []string) {
	if p.Fault.Kind.isLocal() {
		return nil
	}
	for _, node := range p.Members {
		if process, err := p.Cluster.Probe(ctx, node); err == nil && process.State == harness.Exited {
			down = append(down, node)
		}
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	for _, other := range s.parts {
		overlaps := !other.healed.Load() || other.HealedAt > p.From
		if overlaps && other.Fault.MayRestart() {
			down = Union(down, other.Nodes)
		}
	}
	return down
}

// keepsRule reports whether the backend must show a rule for a link. A container loses its rules and their counters when it ends.
func (i *Injection) keepsRule(l harness.Link) bool {
	return !slices.Contains(i.down, l.From) && !slices.Contains(i.down, l.To)
}

func (k Kind) setsClock() bool { return k == ClockSkew || k.Type().Impact.Timers }

// setsDisk reports whether a fault replaces the settings of a simulated disk.
func (k Kind) setsDisk() bool {
	return slices.Contains([]Kind{DiskFull, DiskFilled, DiskHang, DiskError}, k)
}

// needsCalm reports whether a fault is a procedure that waits for the help of the cluster, so that it cannot be a timed step.
func (k Kind) needsCalm() bool {
	impact := k.Type().Impact
	return impact.Members != Unchanged || impact.Nodes == Restarting || impact.Nodes == Removed || impact.Forgets
}
