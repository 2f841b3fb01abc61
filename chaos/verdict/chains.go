package verdict

import (
	"slices"

	"raftlab/chaos/fault"
	"raftlab/chaos/internal/observe/liveness"
	"raftlab/harness"
)

// This file has what a chain adds to its faults: the times in which it demanded no progress.

// directed returns the times of chains outside of their spans. A chain then passes single messages, holds the clients back or runs a
// storm, so it may itself keep the store from serving.
func (j *judge) directed() []harness.Interval {
	return merged(timesOf(effects(j.Faults), liveness.IsDirected))
}

// storms returns the times of all storms, in order.
func (j *judge) storms() (times []harness.Interval) {
	for _, f := range j.Faults {
		if f.Chain == nil {
			continue
		}
		for _, round := range f.Chain.Rounds {
			times = append(times, round.Storms...)
		}
	}
	return merged(times)
}

// stallInStorm warns of the longest wait of all clients that has exceeded its bound in a storm, while the faults left a majority.
func (p *progress) stallInStorm() string {
	exempt := merged(slices.Concat(outside(whole(true)[0], p.storms()), p.leaderless(), p.interrupted(), p.afterEnd()))
	ofAllClients := []liveness.Symptom{liveness.NoLeader, liveness.NoCommit, liveness.NoRead}

	var longest wait
	for _, w := range p.waits {
		w.exempt = nil
		for _, part := range w.parts(exempt) {
			if slices.Contains(ofAllClients, w.lack) && part.lasted() > max(w.bound, longest.lasted()) {
				longest = part
			}
		}
	}
	if longest.lack == "" {
		return ""
	}
	return "during a storm of faults, " + longest.String() + "; a storm demands no progress, so put serve:all after a fault to demand it"
}

// leaderCutOff returns the times between the spans of chains in which cuts kept the latest leader from a majority.
func leaderCutOff(faults []fault.Record, elections []harness.Election) (gaps []harness.Interval) {
	for _, s := range timeline(faults, possible) {
		leader, untilNext := liveness.LeaderAt(elections, s.Interval)
		cuts := fault.Effect{Cut: s.lost.Cut}
		if s.isDirected && slices.Contains(s.members, leader) && cuts.Loses(leader, s.members) {
			gaps = append(gaps, untilNext)
		}
	}
	return gaps
}
