package progress

import (
	"slices"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/judge/duty"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/record/intervals"
	"raftlab/internal/harness/control"
)

// This file measures how long no write succeeded. These figures change no verdict.

// Measure stores the longest outage, which has two names in run.json, and the part of an outage that the store has to answer for.
func (ws *Waits) Measure(r *verdict.Result) {
	r.Served.LongestGap, r.Served.GapFrom = ws.outages.Longest()
	if r.Application != nil {
		return
	}
	r.WithoutWrite = r.Served.LongestGap

	// A plan holds clients and messages back, so after its faults only the latency of a write would remain.
	if slices.ContainsFunc(ws.rec.Injections(), func(f fault.Record) bool { return !f.IsPart() }) {
		r.FirstWrite = ws.withoutWrite()
	}
}

// withoutWrite returns the longest part of an outage in which a connected majority owed a write, outside of some further times.
func (ws *Waits) withoutWrite(exempt ...control.Interval) (longest time.Duration) {
	warmUp := []control.Interval{{To: ws.rec.ScheduleFrom}}
	exempt = intervals.Merged(slices.Concat(exempt, warmUp, ws.model.Times(duty.Outages)))
	for _, outage := range ws.outages {
		longest = max(longest, intervals.LongestOutside(outage, exempt))
	}
	return longest
}
