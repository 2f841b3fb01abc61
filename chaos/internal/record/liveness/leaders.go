package liveness

import (
	"cmp"
	"slices"

	"raftlab/chaos/internal/record"
	"raftlab/internal/harness/control"
	"raftlab/internal/harness/monitoring"
)

// Leaderless returns the times in which the majority of a span had no leader. They may overlap. The monitor alone misses some, because a
// leader that is cut off still reports that it leads.
func Leaderless(e record.Effect, seen monitoring.Observed) (gaps []control.Interval) {
	span := e.Span
	if span == nil || !e.Lost.Quorum(span.Voters) {
		return nil
	}

	for _, gap := range seen.Leaderless {
		gaps = append(gaps, control.Interval{From: max(gap.From, span.From), To: min(cmp.Or(gap.To, span.To), span.To)})
	}

	leader, untilNext := LeaderAt(seen.Elections, span.Interval)
	if leader != "" && e.Lost.Loses(leader, span.Voters) {
		gaps = append(gaps, untilNext)
	}
	return slices.DeleteFunc(gaps, func(gap control.Interval) bool { return gap.To <= gap.From })
}

// LeaderAt returns the latest leader at the start of a time, if there is one, and the part of this time before the next election.
func LeaderAt(elections []monitoring.Election, during control.Interval) (leader string, untilNext control.Interval) {
	var last monitoring.Election
	for _, e := range elections {
		switch {
		case e.Term <= last.Term:
		case e.At <= during.From:
			last = e
		default:
			during.To = min(during.To, e.At)
		}
	}
	return last.Node, during
}

// Campaigns counts how often the monitor saw a majority enter a new term. The difference of two terms says less, because a node that was
// cut off brings many terms at once.
func Campaigns(seen monitoring.Observed, during control.Interval) (n int) {
	for _, t := range seen.Terms {
		if during.From < t.At && t.At <= during.To {
			n++
		}
	}
	return n
}
