package active

import (
	"errors"
	"fmt"
	"slices"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/humanize"
	"raftlab/internal/sets"
)

// ErrNotNow means that a new fault must wait until one of the faults in force has ended.
var ErrNotNow = errors.New("blocked by active faults")

// Activate selects the targets of fault f, and adds f to the faults in force. It selects no node on which another fault makes f
// impossible. For example, a stopped process cannot be paused. The error wraps ErrNotNow if the end of another fault may help.
func (a *Faults) Activate(v fault.View, f *fault.Injection) (err error) {
	a.mu.Lock()
	defer a.mu.Unlock()

	leaving, removed := a.leaving(v.Members)
	all := sets.Except(v.Members, removed)
	others := effectOf(a.inForce)
	v.Members = sets.Except(all, leaving)
	for _, m := range v.Members {
		if others.Loses(m, all) {
			v.Lost = append(v.Lost, m)
		}
	}
	v.Barred = a.barred(f.Fault.Kind, leaving)
	v.Hits = a.hits(f.Fault.Target)

	var aimed fault.Fault
	aimed, f.Nodes, err = f.Fault.Aim(v, f.Random)
	if err == nil {
		f.Nodes, err = v.WithNeighbors(f.Nodes)
	}
	if err != nil {
		if len(a.inForce) > 0 {
			err = fmt.Errorf("%w: %w", ErrNotNow, err)
		}
		return err
	}

	f.Fault = aimed
	if v.LeaderHidden && aimed.Target.NeedsLeader() { // the name of the fault must not claim that it hit the leader
		aimed.Target = fault.Named(f.Nodes)
	}
	f.Text = aimed.String()
	f.SetEffects(all, others)
	a.markAllDown(&f.Record, v.LeaderHidden)

	changesMembers := f.Fault.Kind.Type().Impact.Members != fault.Unchanged
	if changesMembers && !f.Quorum && len(a.inForce) > 0 {
		return fmt.Errorf("%w: no quorum to commit the membership change", ErrNotNow)
	}
	a.inForce = append(a.inForce, f.Record)
	return nil
}

// leaving returns the nodes that are gone after the faults in force, and those of them that are no members now. The caller holds a.mu.
func (a *Faults) leaving(members []string) (leaving, removed []string) {
	for _, o := range a.inForce {
		switch o.Fault.Kind.Type().Impact.Members {
		case fault.Leaves:
			leaving = sets.Union(leaving, o.Nodes)
			removed = sets.Union(removed, o.Nodes)
		case fault.Joins: // when the fault `add` ends, it removes its new nodes
			leaving = sets.Union(leaving, sets.Except(members, o.Members))
		}
	}
	return leaving, removed
}

// barred returns the nodes that a new fault of this kind must not hit, each with the reason. The caller holds a.mu.
func (a *Faults) barred(kind fault.Kind, leaving []string) map[string]string {
	barred := map[string]string{}
	for _, o := range a.inForce {
		disturbsHeal := slices.Contains(a.reserved, o.Number) && kind.Excludes(o.Fault.Kind)
		if !o.Fault.Bars(kind) && !disturbsHeal {
			continue
		}
		for _, node := range o.Nodes {
			barred[node] = fmt.Sprintf("fault #%d (%s) is active", o.Number, humanize.Fault(o.Fault.String()))
		}
	}

	for _, node := range leaving {
		barred[node] = "an active fault will remove this node"
	}
	return barred
}

// hits counts for each node the faults with this target that have hit it, so that the nodes take turns. The caller holds a.mu.
func (a *Faults) hits(target fault.Target) map[string]int {
	hits := map[string]int{}
	for _, o := range slices.Concat(a.over, a.inForce) {
		if o.Fault.Target == target && o.Evidence.Outcome != fault.Skipped {
			for _, node := range o.Nodes {
				hits[node]++
			}
		}
	}
	return hits
}

// Combine computes the effect of a fault again, after its Action has found that more nodes are down.
func (a *Faults) Combine(i *fault.Injection, leaderHidden bool) {
	a.Change(i, func(f *fault.Record) {
		f.Combine(f.With)
		a.markAllDown(f, leaderHidden)
	})
}

// markAllDown changes the record of a fault that stops or isolates the leader. If the system has no failover, the record then says
// that all nodes are down.
func (a *Faults) markAllDown(f *fault.Record, leaderHidden bool) {
	impact := f.Fault.Kind.Type().Impact
	killedByLimit := impact.Limits && len(f.Effect.Down) > 0
	stops := impact.StopsProcess() || impact.Cut != nil || killedByLimit
	mayStopLeader := f.HitLeader || leaderHidden && stops

	if a.NoFailover && mayStopLeader {
		f.Effect.Down = f.Members
		f.With.Down = f.Members
		f.Quorum = false
	}
}

// ReserveForHeal reserves the nodes of a slow-disk fault for its heal, so that no conflicting fault hits them until f has ended. It returns
// false, and reserves nothing, while such a fault is in force there, because the heal would disturb it.
func (a *Faults) ReserveForHeal(f fault.Record) bool {
	a.mu.Lock()
	defer a.mu.Unlock()

	isShared := slices.ContainsFunc(a.inForce, func(o fault.Record) bool {
		return o.Number != f.Number && o.Fault.Kind.Excludes(f.Fault.Kind) && len(sets.Except(o.Nodes, f.Nodes)) < len(o.Nodes)
	})
	if !isShared {
		a.reserved = append(a.reserved, f.Number)
	}
	return !isShared
}
