package swarm

import (
	"slices"
	"time"

	"raftlab/chaos/fault"
	"raftlab/chaos/internal/liveness/pending"
	"raftlab/chaos/schedule"
	"raftlab/chaos/verdict"
	"raftlab/harness"
)

// Pair is a type of faults that strikes in a state.
type Pair struct {
	State  State
	Strike fault.Kind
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

// statesAt returns the states of the cluster at the moment at which a strike took effect.
func (ev evidence) statesAt(strike fault.Record) (states []State) {
	now := strike.InForce
	for i, e := range ev.elections {
		replacesLeader := i > 0
		if replacesLeader && e.At <= now && now-e.At < recent {
			states = []State{Elected}
		}
	}

	for _, f := range ev.faults {
		earlier := f.From < now || f.From == now && f.Number < strike.Number
		if earlier && f.Number != strike.Number {
			states = fault.Union(states, ev.statesFrom(f, now))
		}
	}

	if len(states) == 0 {
		return []State{Plain}
	}
	return states
}

// statesFrom returns the states that hold at the time `now` because of an earlier fault.
func (ev evidence) statesFrom(f fault.Record, now time.Duration) (states []State) {
	note := func(state State, holds bool) {
		if holds {
			states = fault.Union(states, []State{state})
		}
	}

	kind := f.Fault.Kind
	inForce := now < f.HealedAt
	beginning := now <= f.InForce
	healing := inForce && now >= f.To
	sinceHeal := now - f.HealedAt

	note(UnderFault, inForce && kind != fault.Command && !changesMembers(kind))
	note(Slowed, inForce && slows(kind))
	note(InCommand, now < f.To && kind == fault.Command)
	note(InHandover, beginning && kind == fault.Transfer)
	note(InChange, (beginning || healing) && changesMembers(kind))
	note(Restarted, !inForce && sinceHeal < recent && kills(kind))
	note(Damaged, !inForce && sinceHeal < 2*recent && damages(kind))

	if hard(kind) && f.Quorum {
		for _, node := range f.Nodes {
			states = fault.Union(states, ev.lag(node, f, now))
		}
	}
	return states
}

// A node is far behind if it lacks farEntries entries. If the system reports no index, it must have been away for farTime.
const (
	farEntries = 100
	farTime    = 2 * time.Second
)

// lag says how a node stands at the time `now`, which the fault `away` has taken out of the cluster. It catches up from the heal until it
// reports what the cluster had then. It receives a snapshot if its next progress comes with a snapshot that another node had first.
func (ev evidence) lag(node string, away fault.Record, now time.Duration) []State {
	only := func(state State, holds bool) []State {
		if !holds {
			return nil
		}
		return []State{state}
	}

	healed := now >= away.HealedAt
	status := ev.last(node, now)
	goal := ev.furthest(min(now, away.HealedAt))
	own := pending.Index(status, goal)
	wanted := pending.Index(goal, goal)
	reportsIndex := wanted > 0
	switch {
	case !reportsIndex && !healed:
		return only(FarBehind, now-away.InForce >= farTime)
	case !reportsIndex:
		return only(CatchingUp, now-away.HealedAt < recent)
	case !healed:
		return only(FarBehind, wanted >= own+farEntries)
	case !pending.IsBehind(status, goal) || now-away.HealedAt > catchUpMax:
		return nil
	}

	for _, s := range ev.samples[node] {
		progress := s.At > now && s.Status != nil && pending.Index(*s.Status, goal) > own
		if progress {
			received := s.Status.Snapshot > own && ev.reportedBefore(s.Status.Snapshot, s.At)
			return append([]State{CatchingUp}, only(Receiving, received)...)
		}
	}
	return []State{CatchingUp}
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

// last returns the status that a node had reported last at a time.
func (ev evidence) last(node string, at time.Duration) (status harness.Status) {
	for _, s := range ev.samples[node] {
		if s.At <= at && s.Status != nil {
			status = *s.Status
		}
	}
	return status
}

func (ev evidence) furthest(at time.Duration) harness.Status {
	statuses := map[string]harness.Status{}
	for node := range ev.samples {
		statuses[node] = ev.last(node, at)
	}
	return pending.Furthest(statuses)
}
