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

// This file decides which kind of run comes next. The list comes first, but generated rounds get a share of its time, so that a slow store
// has some too. After the list, they share the time with random runs. The caller of each method holds the lock.

// costs is what each kind of run has used.
type costs struct {
	list, rounds, random time.Duration
	// penalty lets rounds that get no verdict leave their time to the others, until one of them has a verdict again.
	penalty time.Duration
}

const (
	// scenariosFirst is the number of scenarios before the first round. They give a frequent bug a simple example.
	scenariosFirst = 12
	// listPerRounds is how many times as much as the rounds the list gets while it lasts.
	listPerRounds = 3
	// roundsPerRandom is the same for the rounds and the random runs, if these add only further faults, and no further workload.
	roundsPerRandom = 4
)

// sparesMax limits the random runs of a hunt that should end with its list, but whose scenarios have proven no fault.
const sparesMax = 3

// nextRun returns false if this worker should start no further run.
func (s *searcher) nextRun(left time.Duration) (swarm.Run, bool) {
	longest := time.Duration(math.MaxInt64)
	if !s.Space.Virtual {
		longest = left - s.drawing.calm - shortest
	}

	hasRounds := s.generating.generator != nil && s.Until == summary.UntilDeadline && (s.list.elects || !s.list.hopeless) && longest > shortest
	if hasRounds && len(s.list.rowOf) >= scenariosFirst && s.roundsLag(s.spent.list/listPerRounds) && !s.listDone {
		return s.generating.next(), true
	}
	if run, ok := s.list.next(longest); ok {
		return run, true
	}

	switch {
	case s.Until == summary.UntilList && !s.needsSpare():
		return swarm.Run{}, false
	case hasRounds && s.shortRoundsFirst(), hasRounds && s.roundsLag(s.spent.list/listPerRounds+s.spent.random*s.roundsShare()):
		return s.generating.next(), true
	}
	return s.drawing.next(left)
}

// shortRoundsFirst lets the random runs wait, unless that would take long, or leave a workload untested.
func (s *searcher) shortRoundsFirst() bool {
	areQuick := s.Space.Virtual && s.generating.fruitless == 0
	return areQuick && len(s.Space.Workloads) <= 1 && s.generating.generator.HasShortRounds()
}

// roundsLag reports whether the rounds have had less than their due. Those that still run count like the earlier ones.
func (s *searcher) roundsLag(due time.Duration) bool {
	begun := s.generating.begun
	ended := begun - len(s.generating.running)
	if ended == 0 {
		return begun == 0
	}
	return s.spent.rounds*time.Duration(begun)/time.Duration(ended)+s.spent.penalty <= due
}

func (s *searcher) roundsShare() time.Duration {
	if len(s.Space.Workloads) > 1 {
		return 1
	}
	return roundsPerRandom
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

// charge counts a run for the share of its kind.
func (s *searcher) charge(o *hunt.Outcome) {
	cost := o.Elapsed
	switch {
	case s.Runs > 0: // the speed of the machine must not decide which runs --count has
		cost = time.Second
	case s.Space.Virtual:
		cost = cmp.Or(o.CPU, cost)
	}

	switch {
	case s.generating.add(o):
		s.spent.rounds += cost
		s.spent.penalty = cost<<s.generating.fruitless - cost
	case s.list.entryOf(o) != known.Random:
		s.spent.list += cost
	case len(o.Run.Events) > 0:
		s.spent.random += cost
	}
}

// advance takes note of a run of the search, and says when the list is done.
func (s *searcher) advance(o *hunt.Outcome) {
	s.list.update(s.variants())
	s.charge(o)

	if !s.listDone && s.list.isDone() {
		s.listDone = true
		if extent := s.Summary.Scenarios.Extent(); extent != "" {
			s.Event("the hunt has been through its whole list: " + extent)
		}
	}
}
