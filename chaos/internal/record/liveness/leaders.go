package liveness

import (
	"raftlab/internal/harness/control"
	"raftlab/internal/harness/monitoring"
)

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
