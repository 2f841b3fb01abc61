package duty

import (
	"cmp"
	"math"
	"slices"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/record"
	"raftlab/chaos/internal/record/intervals"
	"raftlab/chaos/internal/record/liveness"
	"raftlab/internal/harness/control"
	"raftlab/internal/harness/monitoring"
	"raftlab/linearizability"
)

// This file reads from the states of the cluster when it had no majority, and when it had no leader.

// withoutMajority returns the intervals, in order, in which no node could lead.
func withoutMajority(states []record.State) (without []control.Interval) {
	for _, s := range states {
		if !s.Quorum() {
			without = append(without, s.Interval)
		}
	}
	return intervals.Merged(without)
}

// StatesAtWorst returns the states in which also those nodes count as down that were very slow, or that clients could not reach.
func (m *Model) StatesAtWorst() []record.State {
	effects := slices.Clone(m.Timeline.Effects)
	for i, e := range effects {
		effects[i].Lost = e.AtWorst()
		if e.Lingers {
			effects[i].To = math.MaxInt64
		}
	}
	return record.States(effects)
}

// lackedANode returns the times of the faults that may stop a store without failover.
func (m *Model) lackedANode() []control.Interval {
	mayNeedEachNode := m.rec.NoFailover || !m.rec.KnowsLeader() && !m.HoldsElections
	if !mayNeedEachNode {
		return nil
	}
	return record.TimesOf(m.rec.Faults, record.Disrupts)
}

// withoutStartedMajority returns the times without a majority if a node counts as down until it has started. A start may take the
// declared recovery, or else as long as the first one.
func (m *Model) withoutStartedMajority() []control.Interval {
	limit := cmp.Or(m.rec.Recovery, m.rec.SlowStart)
	if limit == 0 {
		return nil
	}

	effects := slices.Clone(m.Timeline.Effects)
	for _, e := range m.Timeline.Effects {
		if e.Fault == nil || !e.Fault.Fault.MayRestart() {
			continue
		}

		started := max(e.Fault.To, e.Fault.HealedAt)
		for _, node := range e.Lost.Down {
			starting := record.Effect{Voters: e.Voters, Learners: e.Learners, Lost: fault.Effect{Down: []string{node}}}
			starting.From = started
			starting.To = m.firstSignOfWork(node, control.Interval{From: started, To: started + limit})
			effects = append(effects, starting)
		}
	}
	return withoutMajority(record.States(effects))
}

// firstSignOfWork returns when a node first answered the lab or a client while the cluster had a leader, or else the end of the interval.
func (m *Model) firstSignOfWork(node string, during control.Interval) time.Duration {
	first := during.To
	note := func(at time.Duration) {
		isLeaderless := func(gap control.Interval) bool { return gap.From <= at && at < gap.To }
		if during.From < at && at < first && !slices.ContainsFunc(m.rec.Gaps, isLeaderless) {
			first = at
		}
	}

	for _, s := range m.rec.AnswersIn(node, during) {
		if !s.Status.Unready {
			note(s.At)
		}
	}
	for _, op := range m.Load {
		if op.Node == node && op.Outcome == linearizability.OK && op.Call > during.From && !Listened(*op) {
			note(op.Return)
		}
	}
	return first
}

// TimesWithoutLeader returns the intervals, in order, in which no leader had a majority. The monitor does not notice the loss of
// an isolated leader, which still reports that it leads. The function therefore adds an interval for each fault that must
// cause an election. The interval begins when the fault is completely in force. It ends with the next election, or with the heal if
// the old leader leads until then. A fault that ends nodes later adds no interval, because the monitor notices when the leader ends.
func TimesWithoutLeader(t record.Timeline, seen monitoring.Observed) []control.Interval {
	gaps := slices.Concat(seen.Leaderless, leaderIsolated(t, seen.Elections), electionsOfPlans(t))
	for _, e := range t.Effects {
		gaps = append(gaps, e.Leaderless(seen)...)
	}

	states := StatesIn(InForce, t.Scheduled)
	for _, f := range t.Scheduled {
		if f.Fault.Directs() || f.Fault.EndsNodesLater() || !ExpectsElection(f, states) || f.Evidence.Outcome != fault.Verified {
			continue
		}

		gap := control.Interval{From: max(f.From, f.InForce), To: max(f.To, f.HealedAt)}
		if i := slices.IndexFunc(seen.Elections, func(e monitoring.Election) bool { return e.Term > f.Term && e.At >= f.From }); i >= 0 {
			gap.To = min(gap.To, seen.Elections[i].At)
		}
		gaps = append(gaps, gap)
	}
	return intervals.Merged(gaps)
}

// leaderIsolated returns the times between the spans of chains in which cuts kept the latest leader from a majority.
func leaderIsolated(t record.Timeline, elections []monitoring.Election) (gaps []control.Interval) {
	for _, s := range record.States(t.Effects) {
		leader, untilNext := liveness.LeaderAt(elections, s.Interval)
		cuts := fault.Effect{Cut: s.Lost.Cut}
		if s.IsDirected && slices.Contains(s.Voters, leader) && cuts.Loses(leader, s.Voters) {
			gaps = append(gaps, untilNext)
		}
	}
	return gaps
}

// electionsOfPlans returns the times in which plans have waited for a leader.
func electionsOfPlans(t record.Timeline) (gaps []control.Interval) {
	for _, round := range t.Rounds {
		gaps = append(gaps, round.Leaderless()...)
	}
	return gaps
}
