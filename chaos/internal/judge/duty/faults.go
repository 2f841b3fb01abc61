package duty

import (
	"slices"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/record"
	"raftlab/chaos/internal/record/intervals"
	"raftlab/internal/harness/control"
)

// This file says what a single line of the schedule lets the lab expect: successful operations, or an election. The check "coverage" asks
// this, so it counts only what was certainly in force.

// Phase selects how much of a fault's duration and effect StatesIn counts.
type Phase int

const (
	UntilHeal Phase = iota // from the start of the injection to the start of the heal
	InForce                // like UntilHeal, but without the time that the injection took
	// Unreached is like UntilHeal. In addition, nodes that clients could not reach count as down, and with the leader all nodes do, because
	// the followers of many stores only redirect clients.
	Unreached
	BackingOff // like UntilHeal, but a cut lasts until TCP has noticed the heal
)

// StatesIn returns the times in which at least one line was in a phase. A plan counts as one fault at all nodes.
func StatesIn(p Phase, lines []fault.Record) []record.State {
	var effects []record.Effect
	for _, f := range lines {
		e := record.EffectOf(f)
		e.To = f.To

		switch {
		case f.Evidence.Outcome == fault.Skipped:
			continue
		case p == InForce:
			e.From = f.Began()
		case p == BackingOff:
			e.To = max(f.To, f.ResentAt)
		case p == Unreached && (f.Fault.HitsClients() || f.Fault.Kind == fault.Command):
			e.Lost = e.AtWorst()
		}
		effects = append(effects, e)
	}
	return record.States(effects)
}

// The coverage check expects successful operations only if a majority was available for ServiceMin without interruption. On a
// busy machine, an election takes 1.5 s, and clients need some time to find the new leader.
const ServiceMin = 3 * time.Second

// CouldServe reports whether the cluster had a majority for at least ServiceMin without interruption while fault f was in force. The
// states are those of the phase UntilHeal.
func CouldServe(f fault.Record, states []record.State) bool {
	return lasted(f, states, ServiceMin, record.State.Quorum)
}

// The coverage check expects an election only if the leader had no majority for electionMin without interruption. This time is
// short enough for every scenario that isolates, kills or pauses only the leader.
const electionMin = 2500 * time.Millisecond

// ExpectsElection reports whether fault f must have caused an election: the leader had no majority for at least electionMin.
// The states are those of the phase InForce.
func ExpectsElection(f fault.Record, states []record.State) bool {
	hit := f.HitLeader && f.Term > 0 // without terms, the lab cannot recognize an election
	f.From = max(f.From, f.InForce)
	return hit && lasted(f, states, electionMin, func(s record.State) bool { return s.Lost.Loses(f.Leader, s.Voters) })
}

// lasted reports whether a condition was true for the time `least` without interruption while fault f was in force. If f was
// shorter than `least`, the condition must have been true during the whole fault.
func lasted(f fault.Record, states []record.State, least time.Duration, holds func(record.State) bool) bool {
	var lasts, longest time.Duration
	for _, s := range states {
		if s.From >= f.To || s.To <= f.From {
			continue
		}
		lasts += min(s.To, f.To) - max(s.From, f.From)
		if !holds(s) {
			lasts = 0
		}
		longest = max(longest, lasts)
	}
	return longest >= min(least, f.To-f.From)
}

// Hurried reports whether the schedule gave the store no chance to serve clients during a fault. Either the fault was brief, or no part
// of it had a working majority and active clients for long enough, as when other faults overlap it. Pass the states from StatesAtWorst.
func (m *Model) Hurried(f fault.Record, states []record.State) bool {
	from := max(f.From, f.InForce)
	idle := m.Times(Idle)
	if f.Brief || f.To-from >= ServiceMin && !record.Overlapped(f, m.rec.Faults) {
		return f.Brief
	}

	return !slices.ContainsFunc(states, func(s record.State) bool {
		part := control.Interval{From: max(s.From, from), To: min(s.To, f.To)}
		return s.Quorum() && intervals.LongestOutside(part, idle) >= min(ServiceMin, f.To-from)
	})
}
