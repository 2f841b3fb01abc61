package liveness

import (
	"cmp"
	"slices"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/fault/chain"
	"raftlab/internal/harness/control"
	"raftlab/internal/harness/monitoring"
	"raftlab/internal/sets"
)

// Parts divides the record of a chain into one record for each span, with the effect of that span, and one without an effect for each time
// between them. Such a time precedes and follows each span, so that each majority gets the whole bound.
func Parts(f fault.Record) (parts []fault.Record) {
	if f.Fault.Directs() {
		f.Effect = fault.Effect{}
	}
	if f.Chain == nil {
		return []fault.Record{f}
	}

	spans := f.Chain.Spans
	if stall := f.Chain.Stall; stall != nil && len(spans) == 0 { // 94f2b095 recorded only this
		spans = []chain.Span{{Interval: *stall, Voters: f.Members}}
	}

	rest := f
	rest.Chain = nil
	for _, s := range spans {
		before := rest
		before.To = s.From + 1
		before.HealedAt = 0
		before.ResentAt = 0

		parts = append(parts, before, fault.Record{
			Number: f.Number, Fault: f.Fault, Evidence: f.Evidence, From: before.To, To: s.To,
			Members: sets.Union(s.Voters, s.Learners), Learners: s.Learners,
			Effect: fault.Effect{Down: sets.Union(s.Down, s.BadDisks), Cut: s.Cut},
			Chain:  &chain.Record{Spans: []chain.Span{s}},
		})
		rest.From = s.To
	}

	rest.To = max(rest.To, rest.From+1)
	return append(parts, rest)
}

// IsDirected reports whether a record of Parts stands for a time between the spans of a chain.
func IsDirected(part fault.Record) bool { return part.Fault.Directs() && part.Chain == nil }

// SpanOf returns the span for which a record of Parts stands.
func SpanOf(part fault.Record) (s chain.Span, isSpan bool) {
	if part.Chain == nil || len(part.Chain.Spans) != 1 {
		return s, false
	}
	return part.Chain.Spans[0], true
}

// Leaderless returns the times in which the majority of a record of Parts had no leader. They may overlap. The monitor alone misses some,
// because a leader that is cut off still reports that it leads.
func Leaderless(part fault.Record, seen monitoring.Observed) (gaps []control.Interval) {
	span, isSpan := SpanOf(part)
	if !isSpan || !part.Effect.Quorum(span.Voters) {
		return nil
	}

	for _, gap := range seen.Leaderless {
		gaps = append(gaps, control.Interval{From: max(gap.From, span.From), To: min(cmp.Or(gap.To, span.To), span.To)})
	}

	leader, untilNext := LeaderAt(seen.Elections, span.Interval)
	if leader != "" && part.Effect.Loses(leader, span.Voters) {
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
