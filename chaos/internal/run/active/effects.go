package active

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/internal/harness/control"
)

// This file says what the faults mean for the cluster and its clients. It changes nothing.

// None reports whether no fault is in force.
func (a *Faults) None() bool { return len(a.InForce()) == 0 }

// Any reports whether a fault in force meets a condition.
func (a *Faults) Any(meets func(fault.Record) bool) bool {
	return slices.ContainsFunc(a.InForce(), meets)
}

// Effect returns the nodes that are down and the links that are cut now.
func (a *Faults) Effect() fault.Effect { return effectOf(a.InForce()) }

func effectOf(faults []fault.Record) (e fault.Effect) {
	for _, f := range faults {
		e = e.And(f.Effect)
	}
	return e
}

// AtWorst is like Effect, but also counts the nodes that may be too slow to serve clients.
func (a *Faults) AtWorst() (e fault.Effect) {
	for _, f := range a.InForce() {
		e = e.And(f.AtWorst())
	}
	return e
}

// Hushes reports whether a fault can stop the traffic that another fault needs as evidence.
func Hushes(f fault.Record) bool {
	e := f.AtWorst()
	return f.Fault.Kind == fault.Idle || len(e.Down)+len(e.Cut) > 0
}

// Disturbs reports whether a fault may prevent a recovery. Every fault may, except a short delay of links or disks, which often lasts for a
// whole run.
func Disturbs(f fault.Record) bool {
	delays := f.Fault.Kind == fault.Delay || f.Fault.Kind.DiskHarm() == fault.SlowSyncs
	return !delays || Hushes(f)
}

// Disturbed reports whether a fault in force, other than the one with the number `except`, may prevent a recovery.
func (a *Faults) Disturbed(except int) bool {
	return a.Any(func(f fault.Record) bool { return f.Number != except && Disturbs(f) })
}

// Idle reports whether a fault keeps the clients from sending operations.
func (a *Faults) Idle() bool {
	return a.Any(func(f fault.Record) bool { return f.Fault.Kind == fault.Idle })
}

// Phase returns the name under which the history lists the current operations: "fault 2+3" if the faults 2 and 3 are in force, or "after
// fault 3" if `last` is 3 and none is. A fault that is still being injected doesn't count, because clients may not notice it yet.
func (a *Faults) Phase(last int) string {
	var numbers []string
	for _, f := range a.InForce() {
		if f.InForce > 0 {
			numbers = append(numbers, fmt.Sprint(f.Number))
		}
	}
	if len(numbers) == 0 {
		return fmt.Sprintf("after fault %d", last)
	}
	return "fault " + strings.Join(numbers, "+")
}

// ElectionDue reports whether an election should follow fault f: f hit the leader, this leader has no majority now, and the other
// nodes can elect a new one.
func (a *Faults) ElectionDue(f fault.Record) bool {
	all := a.Effect()
	return f.HitLeader && all.Loses(f.Leader, f.Voters()) && all.Quorum(f.Voters())
}

// MayLoseData reports whether the store may lose values when the targets of fault f restart. If a majority of the nodes does not
// restart, these nodes still have all values.
func (a *Faults) MayLoseData(f fault.Record) bool {
	stopped := a.Effect().And(fault.Effect{Down: f.Nodes})
	return f.Fault.MayRestart() && !stopped.Quorum(f.Voters())
}

// SinceLastChange returns the part of a wait after the last injection or heal. Its length is negative if there is none.
func (a *Faults) SinceLastChange(wait control.Interval) control.Interval {
	for _, f := range a.All() {
		wait.From = max(wait.From, f.InForce, f.HealedAt)
		if f.ResentAt < wait.To {
			wait.From = max(wait.From, f.ResentAt)
		}
	}
	return wait
}

// ReconnectedAt returns when the last partition of a node ended, or zero.
func (a *Faults) ReconnectedAt(node string) (last time.Duration) {
	for _, f := range a.All() {
		if len(f.Effect.Cut) > 0 && slices.Contains(f.Nodes, node) {
			last = max(last, f.HealedAt, f.ResentAt)
		}
	}
	return last
}
