package swarm

import (
	"slices"
	"time"

	"raftlab/chaos/fault"
	"raftlab/chaos/schedule"
	"raftlab/chaos/verdict"
	"raftlab/harness"
)

// Pair is a type of faults that strikes in a state.
type Pair struct {
	State  State
	Strike fault.Kind
}

// States returns the states that runs can aim at.
func (s *Space) States() (states []State) {
	for _, state := range AllStates() {
		has := func(c cluster) bool {
			return slices.ContainsFunc(c.deck, func(c card) bool { return c.state == state })
		}
		if slices.ContainsFunc(s.clusters, has) {
			states = append(states, state)
		}
	}
	return states
}

// AllStates returns the states in the order of the manual.
func AllStates() (states []State) {
	for _, c := range cards {
		states = append(states, c.state)
	}
	return states
}

// evidence is what a run has recorded about its states.
type evidence struct {
	faults    []fault.Record // proven, and no background
	elections []harness.Election
	samples   map[string][]harness.Sample // of each node, in the order of time
}

// Reached returns a pair for each proven fault of a run, and for each state that the cluster was in when this fault took effect. The
// schedule only tells which faults are background. All else comes from the records of the faults, and from what the nodes have reported.
func Reached(run schedule.Schedule, r verdict.Result, samples map[string][]harness.Sample) (pairs []Pair) {
	ev := evidence{elections: r.Observed.Elections, samples: samples}
	for _, f := range r.Faults {
		planned := f.Number >= 1 && f.Number <= len(run.Events)
		if planned && f.Evidence.Outcome == fault.Verified && !Background(run.Events[f.Number-1]) {
			ev.faults = append(ev.faults, f)
		}
	}
	for _, strike := range ev.faults {
		for _, state := range ev.statesAt(strike) {
			pairs = append(pairs, Pair{state, strike.Fault.Kind})
		}
	}
	return pairs
}

func (ev evidence) statesAt(strike fault.Record) (states []State) {
	now := strike.InForce
	note := func(state State, holds bool) {
		if holds {
			states = fault.Union(states, []State{state})
		}
	}
	for i, e := range ev.elections {
		note(Elected, i > 0 && e.At <= now && now-e.At < recent)
	}
	for _, f := range ev.faults {
		if f.Number == strike.Number || f.From > now || f.From == now && f.Number > strike.Number {
			continue
		}
		kind, inForce := f.Fault.Kind, now < f.HealedAt
		lately := !inForce && now-f.HealedAt < recent
		note(UnderFault, inForce && kind != fault.Command && !changesMembers(kind))
		note(Slowed, inForce && slows(kind))
		note(InCommand, now < f.To && kind == fault.Command)
		note(InHandover, now <= f.InForce && kind == fault.Transfer)
		note(InChange, changesMembers(kind) && (now <= f.InForce || f.To <= now && inForce))
		note(Restarted, lately && kills(kind))
		note(Damaged, !inForce && now-f.HealedAt < 2*recent && damages(kind))
		if hard(kind) && f.Quorum {
			for _, node := range f.Nodes {
				behind, catchesUp, receives := ev.lag(node, f, now)
				note(FarBehind, behind)
				note(CatchingUp, catchesUp)
				note(Receiving, receives)
			}
		}
	}
	note(Plain, len(states) == 0)
	return states
}

// A node is far behind if it lacks farEntries entries. If the system reports no index, it must have been away for farTime.
const (
	farEntries = 100
	farTime    = 2 * time.Second
)

// lag says how a node stands at the time `now`, which the fault `away` has taken out of the cluster. It catches up from the heal until it
// reports what the cluster had then. It receives a snapshot if its next progress comes with a snapshot that another node had first.
func (ev evidence) lag(node string, away fault.Record, now time.Duration) (behind, catchesUp, receives bool) {
	healed := now >= away.HealedAt
	own, wanted := ev.last(node, now), ev.highest(min(now, away.HealedAt))
	if wanted == 0 {
		return !healed && now-away.InForce >= farTime, healed && now-away.HealedAt < recent, false
	}
	if !healed {
		return wanted >= index(own)+farEntries, false, false
	}
	if index(own) >= wanted || now-away.HealedAt > catchUpMax {
		return false, false, false
	}
	for _, s := range ev.samples[node] {
		if s.At > now && s.Status != nil && index(*s.Status) > index(own) {
			return false, true, s.Status.Snapshot > index(own) && ev.reportedBefore(s.Status.Snapshot, s.At)
		}
	}
	return false, true, false
}

func (ev evidence) reportedBefore(snapshot uint64, at time.Duration) bool {
	has := func(s harness.Sample) bool { return s.At < at && s.Status != nil && s.Status.Snapshot == snapshot }
	for _, samples := range ev.samples {
		if slices.ContainsFunc(samples, has) {
			return true
		}
	}
	return false
}

// catchUpMax is the time after a heal in which a node that lacks entries counts as catching up, and not as stuck.
const catchUpMax = 15 * time.Second

func index(s harness.Status) uint64 {
	if s.Applied > 0 {
		return s.Applied
	}
	return s.Commit
}

// last returns the status that a node had reported last at a time.
func (ev evidence) last(node string, at time.Duration) (status harness.Status) {
	for _, s := range ev.samples[node] {
		if s.At <= at && s.Status != nil {
			status = *s.Status
		}
	}
	return status
}

func (ev evidence) highest(at time.Duration) (most uint64) {
	for node := range ev.samples {
		most = max(most, index(ev.last(node, at)))
	}
	return most
}
