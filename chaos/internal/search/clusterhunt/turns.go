package clusterhunt

import (
	"cmp"
	"math"
	"time"

	"raftlab/chaos/internal/search/hunt"
	"raftlab/chaos/internal/search/known"
	"raftlab/chaos/internal/search/summary"
	"raftlab/chaos/internal/search/swarm"
)

// This file decides which kind of run comes next: first the list, and then repeated scenarios and random runs in equal shares. The caller
// of each method holds the lock.

// sparesMax limits the random runs of a hunt that should end with its list, but whose scenarios have proven no fault.
const sparesMax = 3

// nextRun returns false if this worker should start no further run.
func (s *searcher) nextRun(left time.Duration) (swarm.Run, bool) {
	longest := time.Duration(math.MaxInt64)
	if !s.Space.Virtual {
		longest = left - s.drawing.calm - shortest
	}

	if run, ok := s.list.next(longest); ok {
		return run, true
	}

	switch {
	case s.Until == summary.UntilList && !s.needsSpare():
		return swarm.Run{}, false
	case s.Until == summary.UntilDeadline && s.randomLead > 0:
		if run, ok := s.list.repeat(longest); ok {
			return run, true
		}
	}
	return s.drawing.next(left)
}

// needsSpare reports whether the list has given no verdict, for example because no scenario fits.
func (s *searcher) needsSpare() bool {
	for _, n := range s.Summary.Faults {
		if n.Proven > 0 {
			return false
		}
	}
	random := s.Drawn - len(s.list.rowOf)
	return len(s.list.running) == 0 && len(s.Summary.Findings) == 0 && random < sparesMax
}

// charge counts a run that has followed the list for its share.
func (s *searcher) charge(o *hunt.Outcome) {
	cost := o.Elapsed
	switch {
	case s.Runs > 0: // the speed of the machine must not decide which runs --count has
		cost = time.Second
	case s.Space.Virtual:
		cost = cmp.Or(o.CPU, cost)
	}

	if s.list.entryOf(o) == known.Random {
		s.randomLead += cost
	} else {
		s.randomLead -= cost
	}
}

// advance takes note of a run of the search, and says when the list is done.
func (s *searcher) advance(o *hunt.Outcome) {
	s.list.update(s.variants())

	switch {
	case s.listDone:
		s.charge(o)
	case s.list.isDone():
		s.listDone = true
		if extent := s.Summary.Scenarios.Extent(); extent != "" {
			s.Event("the hunt has been through its whole list: " + extent)
		}
	}
}
