package clusterhunt

import (
	"slices"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/hunt"
	"raftlab/chaos/internal/hunt/summary"
	"raftlab/internal/harness/monitoring"
	"raftlab/internal/sets"
)

// storming counts the storms, and sets their scale: swarm.Space.Failover, Age and Costly. The caller of each method holds the lock.
type storming struct {
	*hunt.State
	failovers []time.Duration // sorted
}

func newStorming(s *hunt.State, last summary.Summary) *storming {
	s.Summary.Storms.Earlier = last.Storms.Earlier + last.Storms.Executed
	return &storming{State: s}
}

// add takes in a run with storms, and reports whether one of them was judged.
func (s *storming) add(o *hunt.Outcome) bool {
	storms := 0
	for _, f := range o.Faults {
		if f.Chain == nil || !o.Judged() {
			continue
		}
		for _, round := range f.Chain.Rounds {
			storms += len(round.Storms)
		}
	}

	s.Summary.Storms.Executed += storms
	s.Space.Age = ageAfter(s.Summary.Storms)
	s.Space.Costly = s.Space.Costly || o.Expense != ""
	return storms > 0
}

// stormsForAge has the number of storms after which each further age begins.
var stormsForAge = []int{300, 1500, 6000}

// earlierPerOwn limits how many storms of earlier hunts count, because a short hunt cannot afford long runs.
const earlierPerOwn = 4

func ageAfter(storms summary.Storms) int {
	counted := storms.Executed + min(storms.Earlier, earlierPerOwn*storms.Executed)
	return len(sets.Filter(stormsForAge, func(least int) bool { return counted >= least }))
}

// failoversMax is the number of runs after which the median stays as it is.
const failoversMax = 15

// measure takes the first failover of a run without storms. The median ignores a split vote, and a node that had campaigned before.
func (s *storming) measure(o *hunt.Outcome) {
	if len(s.failovers) == failoversMax || len(o.Faults) == 0 {
		return
	}
	took := failoverIn(o.Faults[0], o.Observed.Elections).Round(10 * time.Millisecond)
	if took <= 0 {
		return
	}

	s.failovers = append(s.failovers, took)
	slices.Sort(s.failovers)
	s.Space.Failover = s.failovers[(len(s.failovers)-1)/2]
	s.Summary.Storms.Failover = s.Space.Failover
}

// failoverIn returns the time in which a majority has replaced the first leader that a fault has taken from it, or zero.
func failoverIn(f fault.Record, elections []monitoring.Election) time.Duration {
	if f.Chain == nil {
		next := slices.IndexFunc(elections, func(e monitoring.Election) bool { return e.Term > f.Term && e.At > f.InForce })
		if !f.HitLeader || !f.Quorum || next < 0 {
			return 0
		}
		return elections[next].At - f.InForce
	}

	if f.Chain.Election == 0 || len(f.Chain.Rounds) == 0 || len(f.Chain.Rounds[0].Reigns) < 2 {
		return f.Chain.Election
	}
	successor := f.Chain.Rounds[0].Reigns[1] // with several reigns, Election is the longest
	return max(0, successor.Elected-successor.From)
}
