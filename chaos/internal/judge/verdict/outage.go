package verdict

import (
	"slices"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/record/liveness"
	"raftlab/internal/harness/control"
)

// measureOutages sets the longest outage, which has two names in run.json, and the part of an outage that the store has to answer for.
func (j *judge) measureOutages() {
	s := &j.result
	j.outages = liveness.OutagesOf(j.History.Operations, liveness.Reported(s.Gaps, s.Observed))
	s.Served.LongestGap, s.Served.GapFrom = j.outages.Longest()
	if j.Application == nil {
		s.WithoutWrite = s.Served.LongestGap
	}

	// A plan holds clients and messages back, so after its faults only the latency of a write would remain.
	isOutsidePlan := func(f fault.Record) bool { return !f.IsPart() }
	if j.Application == nil && slices.ContainsFunc(j.timeline().Injections, isOutsidePlan) {
		s.FirstWrite = j.withoutWrite()
	}
}

// withoutWrite returns the longest part of an outage in which a connected majority owed a write, outside of some further times.
func (j *judge) withoutWrite(exempt ...control.Interval) (longest time.Duration) {
	warmUp := []control.Interval{{To: j.ScheduleFrom}}
	exempt = merged(slices.Concat(exempt, warmUp, withoutMajority(j.statesOfFaults()), j.directed(), j.idle(), j.interrupted()))
	for _, outage := range j.outages {
		longest = max(longest, longestOutside(outage, exempt))
	}
	return longest
}
