package fault

import (
	"context"
	"slices"

	"raftlab/chaos/internal/fault/chain"
	"raftlab/harness"
	"raftlab/internal/harness/control"
	"raftlab/internal/sets"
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
	case p.Fault.Kind.DiskHarm() == SlowSyncs:
		return false
	}
	return next.Kind.Excludes(p.Fault.Kind)
}

// asksNode reports whether the lab may need its connection to a node, to inject or to heal a fault.
func (k Kind) asksNode() bool { return k.setsClock() || k == Failpoint }

// hasLostTarget reports whether the process has ended by itself, so that the fault can have no evidence. The record of exits has that end.
func (p *part) hasLostTarget(ctx context.Context) bool {
	if !p.order.Timed || !p.Fault.Kind.isLocal() {
		return false
	}
	process, err := p.Cluster.Probe(ctx, p.Nodes[0])
	return err == nil && process.State == harness.Exited && process.Exit != killedExit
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
			down = sets.Union(down, other.Nodes)
		}
	}
	return down
}

// keepsRule reports whether the backend must show a rule for a link. A container loses its rules and their counters when it ends.
func (i *Injection) keepsRule(l control.Link) bool {
	return !slices.Contains(i.down, l.From) && !slices.Contains(i.down, l.To)
}

func (k Kind) setsClock() bool { return k == ClockSkew || k.Type().Impact.Timers }

// needsCalm reports whether a fault is a procedure that waits for the help of the cluster, so that it cannot be a timed step.
func (k Kind) needsCalm() bool {
	impact := k.Type().Impact
	return impact.Members != Unchanged || impact.Nodes == Restarting || impact.Nodes == Removed || impact.Forgets
}
