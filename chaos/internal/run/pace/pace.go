// Package pace knows how fast the system under test is, and derives the time limits of a run from that.
//
// The scenarios are written for a store that elects a leader within two seconds. A slower store gets longer faults and longer limits.
// Its times are either declared, in the test or by the adapter, or measured during the run.
//
// There are two sets of limits. [Pace.Bounds] are those by which the checks decide. [Pace.Patience] is how long the lab itself waits, and
// is never shorter. No wait that the checks look at may raise its own limit, so the lab measures only the first failover, and keeps it for
// the whole run.
package pace

import (
	"cmp"
	"sync"
	"time"

	"raftlab/chaos/internal/record"
	"raftlab/harness"
)

const (
	// UsualElection is the time for an election that the scenarios assume.
	UsualElection = 2 * time.Second
	// MeasureMax is how long the lab waits for a failover whose time it doesn't know yet.
	MeasureMax = 30 * time.Second
	// BeyondBound is added to a wait that must exceed a bound, because the record shows a wait only from its first try to its last.
	BeyondBound = 3 * time.Second
	// FirstAnswerMin is the shortest time that ready nodes get for their first answer.
	FirstAnswerMin = 10 * time.Second
)

// Pace has the declared and the measured times of one run. Its methods are safe for concurrent use.
type Pace struct {
	// These fields describe the test, and never change.
	Declared         harness.Pace
	Overrides        record.Bounds // the bounds that the user has set; the others are zero
	Interval         time.Duration // between two operations of one client
	OperationTimeout time.Duration
	Nodes            func() []string

	// The run measures these before the first fault.
	FirstStart    time.Duration // for which the nodes were not ready
	FirstElection time.Duration // from then until their first leader

	mu             sync.Mutex
	failover       time.Duration // the first one that was measured, or zero
	failoverFailed bool          // a wait for one has timed out
}

// Declared completes the pace that a test declares with that of its adapter.
func Declared(declared harness.Pace, system harness.System) harness.Pace {
	if s, ok := harness.Capability[harness.Pacer](system); ok {
		own := s.Pace()
		declared.Election = cmp.Or(declared.Election, own.Election)
		declared.Recovery = cmp.Or(declared.Recovery, own.Recovery)
		declared.NoFailover = declared.NoFailover || own.NoFailover
	}
	return declared
}

// Election returns the declared time for an election, or else the measured one. It is zero while neither is known.
func (p *Pace) Election() time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	return cmp.Or(p.Declared.Election, p.failover)
}

// NoteFailover takes the time that a failover took. It reports whether the limits follow it, which they do only for the first.
func (p *Pace) NoteFailover(took time.Duration) bool {
	p.mu.Lock()
	defer p.mu.Unlock()

	if p.Declared.Election > 0 || p.failover > 0 {
		return false
	}
	p.failover = took
	return true
}

// NoteFailedFailover records that no node was elected within ElectionMax. Later elections no longer get MeasureMax.
func (p *Pace) NoteFailedFailover() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.failoverFailed = true
}

// awaitsFailover reports whether the lab has yet to learn how long a failover takes.
func (p *Pace) awaitsFailover() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.Declared.Election == 0 && p.failover == 0 && !p.failoverFailed
}

// SlowStart returns the time from the first start of the nodes to their first leader. It is zero if that was quick, or if the time for
// a start is declared.
func (p *Pace) SlowStart() time.Duration {
	took := p.FirstStart + p.FirstElection
	if p.Declared.Recovery > 0 || took <= UsualElection {
		return 0
	}
	return took
}

// Restart returns the time that a node gets to start, on top of any other limit.
func (p *Pace) Restart() time.Duration { return cmp.Or(p.Declared.Recovery, p.SlowStart()) }

// Extension returns how much longer than scheduled a partition, a pause, or another fault at the leader lasts in a system that needs this
// time for an election.
func Extension(election time.Duration) time.Duration { return max(election-UsualElection, 0) }
