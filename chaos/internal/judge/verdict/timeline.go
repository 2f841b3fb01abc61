package verdict

import (
	"math"
	"slices"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/record"
	"raftlab/chaos/internal/record/liveness"
	"raftlab/internal/harness/control"
	"raftlab/internal/harness/monitoring"
)

// This file reads from the timeline which nodes were down, cut off or slow, and when.

// timeline builds the timeline once for all checks.
func (j *judge) timeline() *record.Timeline {
	if j.built == nil {
		j.built = new(j.Timeline())
	}
	return j.built
}

func (j *judge) injections() []fault.Record { return j.timeline().Injections }

// statesOfFaults returns what the faults alone have left of the cluster.
func (j *judge) statesOfFaults() []record.State { return record.States(j.timeline().Effects) }

// statesWithExits also counts a node as down that has ended by itself. It fails the check "everything healed", and is no part of a majority
// that could have served clients.
func (j *judge) statesWithExits() []record.State {
	effects := slices.Clone(j.timeline().Effects)
	for _, exit := range j.result.Exits {
		effects = append(effects, record.Effect{Interval: j.timeOfDeath(exit), Voters: j.Nodes, Lost: fault.Effect{Down: []string{exit.Node}}})
	}
	return record.States(effects)
}

// statesAtWorst also counts the nodes as down that were very slow, or that clients could not reach.
func (j *judge) statesAtWorst() []record.State {
	effects := slices.Clone(j.timeline().Effects)
	for i, e := range effects {
		effects[i].Lost = e.AtWorst()
		if e.Lingers {
			effects[i].To = math.MaxInt64
		}
	}
	return record.States(effects)
}

// phase selects the part of each line of the schedule for which the coverage has expectations.
type phase int

const (
	injected phase = iota // from the start of the injection to the start of the heal
	inForce               // like injected, but without the time that the injection took
	// unreached is like injected. In addition, nodes that clients could not reach count as down, and with the leader all nodes do, because
	// the followers of many stores only redirect clients.
	unreached
	backingOff // like injected, but a cut lasts until TCP has noticed the heal
)

// statesIn returns the times in which at least one line was in a phase. A plan counts as one fault at all nodes.
func statesIn(p phase, lines []fault.Record) []record.State {
	var effects []record.Effect
	for _, f := range lines {
		e := record.EffectOf(f)
		e.To = f.To

		switch {
		case f.Evidence.Outcome == fault.Skipped:
			continue
		case p == inForce:
			e.From = f.Began()
		case p == backingOff:
			e.To = max(f.To, f.ResentAt)
		case p == unreached && (f.Fault.HitsClients() || f.Fault.Kind == fault.Command):
			e.Lost = e.AtWorst()
		}
		effects = append(effects, e)
	}
	return record.States(effects)
}

// replicates reports whether nothing kept a leader from bringing a node up to date. Over a bad link, a snapshot can take any time.
func replicates(s record.State, leader, node string) bool {
	hinders := func(e record.Effect) bool {
		f := e.Fault
		isThrottled := f != nil && throttles(f.Fault.Kind) && (slices.Contains(f.Nodes, leader) || slices.Contains(f.Nodes, node))
		return isThrottled || !liveness.Connects(e.AtWorst(), leader, node)
	}
	return !s.IsDirected && !s.Lost.Loses(leader, s.Voters) && !slices.ContainsFunc(s.Effects, hinders)
}

func throttles(kind fault.Kind) bool {
	return kind.Type().Impact.Limits || kind == fault.Bandwidth || kind == fault.Loss
}

// withoutMajority returns the intervals, in order, in which no node could lead.
func withoutMajority(states []record.State) (without []control.Interval) {
	for _, s := range states {
		if !s.Quorum() {
			without = append(without, s.Interval)
		}
	}
	return merged(without)
}

// The coverage check expects successful operations only if a majority was available for serviceMin without interruption. On a
// busy machine, an election takes 1.5 s, and clients need some time to find the new leader.
const serviceMin = 3 * time.Second

// couldServe reports whether the cluster had a majority for at least serviceMin without interruption while fault f was in force. The
// states are those of the phase `injected`.
func couldServe(f fault.Record, states []record.State) bool {
	return lasted(f, states, serviceMin, record.State.Quorum)
}

// The coverage check expects an election only if the leader had no majority for electionMin without interruption. This time is
// short enough for every scenario that isolates, kills or pauses only the leader.
const electionMin = 2500 * time.Millisecond

// expectsElection reports whether fault f must have caused an election: the leader had no majority for at least electionMin.
// The states are those of the phase `inForce`.
func expectsElection(f fault.Record, states []record.State) bool {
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

// overlapped reports whether another fault was in force at the same time as f.
func overlapped(f fault.Record, all []fault.Record) bool {
	return slices.ContainsFunc(all, func(o fault.Record) bool {
		return o.Number != f.Number && o.Evidence.Outcome != fault.Skipped && o.From < f.To && f.From < o.To
	})
}

// timesWithoutLeader returns the intervals, in order, in which no leader had a majority. The monitor does not notice the loss of
// an isolated leader, which still reports that it leads. timesWithoutLeader therefore adds an interval for each fault that must
// cause an election. The interval begins when the fault is completely in force. It ends with the next election, or with the heal if
// the old leader leads until then. A fault that ends nodes later adds no interval, because the monitor notices when the leader ends.
func timesWithoutLeader(t record.Timeline, seen monitoring.Observed) []control.Interval {
	gaps := slices.Concat(seen.Leaderless, leaderCutOff(t, seen.Elections), electionsOfPlans(t))
	for _, e := range t.Effects {
		gaps = append(gaps, e.Leaderless(seen)...)
	}

	states := statesIn(inForce, t.Scheduled)
	for _, f := range t.Scheduled {
		if f.Fault.Directs() || f.Fault.EndsNodesLater() || !expectsElection(f, states) || f.Evidence.Outcome != fault.Verified {
			continue
		}

		gap := control.Interval{From: max(f.From, f.InForce), To: max(f.To, f.HealedAt)}
		if i := slices.IndexFunc(seen.Elections, func(e monitoring.Election) bool { return e.Term > f.Term && e.At >= f.From }); i >= 0 {
			gap.To = min(gap.To, seen.Elections[i].At)
		}
		gaps = append(gaps, gap)
	}
	return merged(gaps)
}

// timesOf returns the times in which some of the faults may have had an effect.
func timesOf(faults []fault.Record, wanted func(fault.Record) bool) (times []control.Interval) {
	for _, f := range faults {
		if wanted(f) {
			times = append(times, control.Interval{From: f.From, To: max(f.To, f.HealedAt, f.ResentAt)})
		}
	}
	return times
}

func anyFault(fault.Record) bool { return true }
