package duty

import (
	"slices"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/record"
	"raftlab/chaos/internal/record/intervals"
	"raftlab/internal/harness/control"
)

// This file finds the periods in which the lab itself kept clients from being served.

// afterEnd returns the time after the lab began to stop the run early, if it did.
func afterEnd(rec *record.Record) []control.Interval {
	switch {
	case rec.Decided != nil:
		return []control.Interval{{From: rec.Decided.At, To: intervals.Always.To}}
	case rec.Halt != nil:
		return []control.Interval{{From: rec.Halt.At, To: intervals.Always.To}}
	}
	return nil
}

// addDirected adds the periods in which a plan was in control and required no progress. It then delivers messages one by one, holds the
// clients back, or injects random faults.
func (m *Model) addDirected() {
	var directed []control.Interval
	for _, e := range m.Timeline.Effects {
		if e.IsDirected {
			directed = append(directed, e.Interval)
		}
	}

	storms := m.Storms()
	for _, during := range intervals.Merged(directed) {
		staged := intervals.Outside(during, storms)
		m.add(Staged, staged...)
		m.add(Stormy, intervals.Outside(during, staged)...)
	}
}

// Storms returns the times of all storms, in order.
func (m *Model) Storms() []control.Interval { return intervals.Merged(slices.Clone(m.Timeline.Storms)) }

// idle returns the times in which the schedule stopped the clients, or their writes.
func idle(rec *record.Record) (times []control.Interval) {
	for _, f := range rec.Faults {
		if record.IsIdle(f) {
			times = append(times, control.Interval{From: f.From, To: f.To})
		}
	}
	return intervals.Merged(times)
}

// bursts returns the moments at which a fault hit before the store could recover from an earlier one. The timer of a wait restarts at
// each. A store that never recovers still exceeds its time limit after the last one.
func bursts(rec *record.Record) (moments []control.Interval) {
	for _, f := range rec.Faults {
		early := func(o fault.Record) bool {
			unawaited := o.Unsettled || o.Brief
			recovered := max(o.To, o.HealedAt, o.ResentAt) + rec.Bounds.Leader
			justBefore := o.Number != f.Number && o.To <= f.From && f.From < recovered
			return unawaited && justBefore && record.Disrupts(o)
		}
		if !record.Disrupts(f) || !slices.ContainsFunc(rec.Faults, early) {
			continue
		}

		struck := f.Began()
		if record.ChangesRoles(f) { // until such a fault is in force, the lab waits for the store
			struck = f.From
		}
		moments = append(moments, control.Interval{From: f.From, To: struck + 1})
	}
	return intervals.Merged(moments)
}

// pinnedTimes returns the times in which no client was free to try all nodes.
func pinnedTimes(rec *record.Record) []control.Interval {
	return append(record.TimesOf(rec.Faults, func(f fault.Record) bool { return f.Fault.Directs() }), rec.Audits...)
}
