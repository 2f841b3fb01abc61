package duty

import (
	"slices"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/record"
	"raftlab/chaos/internal/record/intervals"
	"raftlab/internal/harness/control"
	"raftlab/internal/sets"
)

// This file applies the strictest limits, those of control.Guarantees. Each node must serve always, except while a fault keeps it from a
// majority or can cause an election, and for Guarantees.ServesWithin afterwards.

// HadToServe reports whether the guarantees held for a node throughout a time.
func (m *Model) HadToServe(node string, during control.Interval) bool {
	during.To++ // an operation may take no time
	return !slices.ContainsFunc(m.relief[node], func(relief control.Interval) bool { return intervals.Overlap(relief, during) })
}

// MayElect reports whether a store with guarantees had a cause for an election at a time: no node had to serve, or the lab had asked for a
// new leader.
func (m *Model) MayElect(at time.Duration) bool {
	moment := control.Interval{From: at, To: at + 1}
	asked := m.Times(Commanded)
	for _, f := range m.Handovers {
		asked = append(asked, record.EffectOf(f).Interval)
	}

	wasAsked := slices.ContainsFunc(asked, func(during control.Interval) bool { return intervals.Overlap(m.withRecovery(during), moment) })
	hadToServe := slices.ContainsFunc(m.rec.Nodes, func(node string) bool { return m.HadToServe(node, moment) })
	return wasAsked || !hadToServe
}

// addGuarantees adds the causes that only guarantees have, and each node's time to recover from all causes.
func (m *Model) addGuarantees() {
	unsettled := []control.Interval{{From: intervals.Always.From}} // the warm-up
	for _, f := range m.Timeline.Injections {
		if isHandover(f) && m.isAlone(f) {
			m.Handovers = append(m.Handovers, f)
		}
		unsettled = append(unsettled, m.unsettledBy(f)...)
	}
	for _, during := range unsettled { // not merged, because an instant needs its recovery too
		m.periods = append(m.periods, period{Interval: during, cause: Unsettled})
	}
	for _, s := range m.States {
		m.periods = append(m.periods, period{s.Interval, Apart, servingIn(s)})
	}

	m.relief = map[string][]control.Interval{}
	for _, node := range sets.Union(m.rec.Nodes, m.Load.Nodes()) {
		var times []control.Interval
		for _, p := range m.periods {
			if p.cause&guaranteed != 0 && !slices.Contains(p.serving, node) {
				times = append(times, m.withRecovery(p.Interval))
			}
		}
		m.relief[node] = intervals.Merged(times)
	}
}

// withRecovery extends a period by the time that nodes have to recover from it. A vote can split any number of times, so each term that
// begins meanwhile leaves them half of that time again. The rule of progress limits such elections.
func (m *Model) withRecovery(during control.Interval) control.Interval {
	within := m.rec.Guarantees.ServesWithin
	during.To = min(during.To, intervals.Always.To-within) + within
	for _, term := range m.rec.Observed.Terms {
		if during.From <= term.At && term.At < during.To {
			during.To = max(during.To, term.At+within/2)
		}
	}
	return during
}

// clearCut has the faults that leave each node and link either working or not, so that the states of the cluster say who could serve.
var clearCut = []fault.Kind{fault.Partition, fault.OneWay, fault.Crash, fault.Pause, fault.PowerCut, fault.Transfer, fault.WrongVolume}

// unsettledBy returns the times in which a fault could cause an election: the start and the heal of a clear-cut one, and all of any other.
func (m *Model) unsettledBy(f fault.Record) (times []control.Interval) {
	whole := record.EffectOf(f).Interval
	endsSilently := f.CutsPower() || f.Fault.MayRestart() && len(f.With.Cut) > 0
	if endsSilently {
		times = append(times, control.Interval{From: whole.To, To: whole.To + m.rec.Guarantees.NoticesSilenceWithin})
	}

	switch {
	case f.Evidence.Waits || f.Fault.Kind.Type().Impact.Forgets: // its effects have no end
		return append(times, control.Interval{From: f.From, To: intervals.Always.To})
	case f.Fault.Kind == fault.Rotate: // it must disturb nothing
		return times
	case !slices.Contains(clearCut, f.Fault.Kind), f.Fault.RaisesTerm():
		return append(times, whole)
	case (isHandover(f) || f.SparesLeader()) && m.isAlone(f):
		return times
	}
	return append(times, control.Interval{From: f.From, To: f.Began()}, control.Interval{From: f.To, To: whole.To})
}

// isHandover reports whether a fault is a transfer, or the graceful stop of one node.
func isHandover(f fault.Record) bool {
	isPlanned := f.Fault.Kind == fault.Transfer || f.Fault.Kind == fault.Crash && f.Fault.Word("signal") == "TERM" && len(f.Nodes) == 1
	return isPlanned && !f.Evidence.Waits
}

// isAlone reports whether a fault began in a settled cluster, and met no other fault. A transfer leaves the cluster settled.
func (m *Model) isAlone(f fault.Record) bool {
	own := record.EffectOf(f).Interval
	own.From -= m.rec.Guarantees.ServesWithin

	return !f.IsPart() && !slices.ContainsFunc(m.rec.Faults, func(other fault.Record) bool {
		return other.Number != f.Number && other.Fault.Kind != fault.Transfer && intervals.Overlap(own, record.EffectOf(other).Interval)
	})
}

// servingIn returns the voters that form a majority in which each reaches all others. If a partition leaves a bridge, it returns none.
func servingIn(s record.State) []string {
	connected := s.Connected()
	isInternalCut := func(l control.Link) bool {
		return slices.Contains(connected, l.From) && slices.Contains(connected, l.To)
	}
	if !s.Quorum() || s.IsDirected || slices.ContainsFunc(s.Lost.Cut, isInternalCut) {
		return nil
	}
	return connected
}
