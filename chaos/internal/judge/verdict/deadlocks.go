package verdict

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"raftlab/chaos/internal/fault/chain"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/record"
	"raftlab/internal/harness/control"
	"raftlab/internal/harness/monitoring"
	"raftlab/internal/sets"
)

// This file excuses the stall that a correct store may have if a storm meets a change between two voters and one: see chain.Deadlock.

func timeOfDeadlock(d chain.Deadlock) control.Interval {
	return control.Interval{From: d.From, To: cmp.Or(d.To, always.To/2)}
}

// deadlocked leaves out a stall under a leader. In the deadlock of a correct store, no node can get the votes that it needs.
func (j *judge) deadlocked() (times []control.Interval) {
	for _, d := range j.timeline().Deadlocks {
		if !j.keptLeader(timeOfDeadlock(d)) {
			times = append(times, timeOfDeadlock(d))
		}
	}
	return times
}

// keptLeader reports whether one node has led the highest term, and could reach the others, in the whole second half of a time.
func (j *judge) keptLeader(during control.Interval) bool {
	var end time.Duration
	for _, samples := range j.Samples {
		for _, s := range samples {
			end = max(end, s.At)
		}
	}
	during.To = min(during.To, end)
	during.From = middle(during)

	var highest uint64
	for node := range j.Samples {
		for _, s := range j.answersIn(node, during) {
			highest = max(highest, s.Status.Term)
		}
	}

	states := j.statesWithExits()
	for node, samples := range j.Samples {
		late := sets.Filter(samples, func(s monitoring.Sample) bool { return during.From <= s.At && s.At <= during.To })
		doesNotLead := func(s monitoring.Sample) bool {
			return s.Status == nil || s.Status.Role != "leader" || s.Status.Term != highest
		}
		cutsOff := func(s record.State) bool {
			return overlap(s.Interval, during) && !s.IsDirected && s.Lost.Loses(node, s.Voters)
		}
		if len(late) > 1 && !slices.ContainsFunc(late, doesNotLead) && !slices.ContainsFunc(states, cutsOff) {
			return true
		}
	}
	return false
}

func (j *judge) warnOfDeadlock(s sighting) warning {
	for _, d := range j.timeline().Deadlocks {
		if overlap(timeOfDeadlock(d), s.Interval) {
			return warning{text: fmt.Sprintf("the stall after %v is expected: random faults hit during %s, a change between two voters and one, "+
				"which can deadlock a correct store; keep at least three voters", humanize.Duration(d.From), d.Command)}
		}
	}
	return warning{}
}
