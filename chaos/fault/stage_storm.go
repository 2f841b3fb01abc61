package fault

import (
	"slices"

	"raftlab/chaos/internal/chain"
)

// This file says which faults can overlap in a storm.

// isLocal implements chain.Config.IsLocal.
func (s *stage) isLocal(step chain.Step) bool {
	f, _ := s.whole.Fault.faultOf(step)
	return f.Kind.isLocal()
}

func (k Kind) isLocal() bool {
	impact := k.Type().Impact
	return impact.Cut == nil && !impact.BadLinks && !impact.Clients && k != Command && k != DNS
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
	case p.order.Does == chain.Fast || step.Does == chain.Fast: // it would spoil the measurement of another change of the clock
		return p.Fault.Kind.setsClock() && next.Kind.setsClock()
	case p.Fault.Kind == DiskSlow:
		return false
	}
	return next.Kind.Excludes(p.Fault.Kind)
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
