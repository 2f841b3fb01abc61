package liveness

import (
	"time"

	"raftlab/harness"
)

// Lag is a time in which a node was behind the leader, and applied nothing.
type Lag struct {
	harness.Interval
	Node, Leader  string
	Applied, Goal uint64 // the last applied indexes of the two
}

// UnseenMax is the longest time for which a status stands for a node that gives no other.
const UnseenMax = 3 * time.Second

// Lags finds the lags in the samples of all nodes. The zero value is ready for use.
//
// Only the leader sets the goal. Without a no-op, a new leader does not know what is committed, so a follower may be ahead of all others.
type Lags struct {
	leader harness.Sample
	open   map[string]Lag
}

// Take needs the samples in the order of their times. If the node of the sample is behind, Take returns its lag so far.
func (l *Lags) Take(s harness.Sample) (lag Lag, behind bool) {
	if s.Status == nil {
		return lag, false
	}

	isLed := l.leader.Status != nil && s.At-l.leader.At <= UnseenMax
	if s.Status.Role == "leader" && (!isLed || s.Status.Term >= l.leader.Status.Term) {
		l.leader = s
		isLed = true
	}
	if !isLed || s.Node == l.leader.Node || s.Status.Applied >= l.leader.Status.Applied {
		delete(l.open, s.Node)
		return lag, false
	}

	lag, wasBehind := l.open[s.Node]
	if !wasBehind || s.Status.Applied > lag.Applied || s.At-lag.To > UnseenMax {
		lag.From = s.At
	}
	lag.To = s.At
	lag.Node = s.Node
	lag.Leader = l.leader.Node
	lag.Applied = s.Status.Applied
	lag.Goal = l.leader.Status.Applied

	if l.open == nil {
		l.open = map[string]Lag{}
	}
	l.open[s.Node] = lag
	return lag, true
}

// Of returns the lag of a node at its last status.
func (l *Lags) Of(node string) (lag Lag, behind bool) {
	lag, behind = l.open[node]
	return lag, behind
}

// Forget lets the lag of a node begin anew.
func (l *Lags) Forget(node string) { delete(l.open, node) }
