package verdict

import (
	"slices"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/record"
	"raftlab/chaos/internal/record/liveness"
	"raftlab/internal/harness/control"
	"raftlab/internal/harness/monitoring"
)

// This file has what a chain adds to its faults: the times in which it demanded no progress.

// directed returns the times of chains outside of their spans. A chain then passes single messages, holds the clients back or runs a
// storm, so it may itself keep the store from serving.
func (j *judge) directed() (times []control.Interval) {
	for _, e := range j.timeline().Effects {
		if e.IsDirected {
			times = append(times, e.Interval)
		}
	}
	return merged(times)
}

// storms returns the times of all storms, in order.
func (j *judge) storms() []control.Interval { return merged(slices.Clone(j.timeline().Storms)) }

// staged returns the directed times outside of storms.
func (j *judge) staged() (times []control.Interval) {
	storms := j.storms()
	for _, directed := range j.directed() {
		times = append(times, outside(directed, storms)...)
	}
	return times
}

// stormy returns the other directed times.
func (j *judge) stormy() (times []control.Interval) {
	staged := j.staged()
	for _, directed := range j.directed() {
		times = append(times, outside(directed, staged)...)
	}
	return times
}

// warnOfStorm warns of a wait of all clients that has exceeded its bound within a storm, while the faults left a majority.
func (j *judge) warnOfStorm(s sighting) warning {
	ofAllClients := []symptom{liveness.NoLeader, liveness.NoCommit, liveness.NoRead}
	if s.wait == nil || !slices.Contains(ofAllClients, s.wait.lack) {
		return warning{}
	}

	for _, storm := range j.storms() {
		w := *s.wait
		w.Interval = control.Interval{From: max(w.From, storm.From), To: min(w.To, storm.To)}
		if w.lasted() > w.bound {
			return warning{text: "during random faults, " + w.String() + "; to require progress there, add serve:all after a fault"}
		}
	}
	return warning{}
}

// leaderCutOff returns the times between the spans of chains in which cuts kept the latest leader from a majority.
func leaderCutOff(t record.Timeline, elections []monitoring.Election) (gaps []control.Interval) {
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
