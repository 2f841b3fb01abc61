package clusterhunt

import (
	"cmp"
	"slices"
	"time"

	"raftlab/chaos/internal/generate/swarm"
	"raftlab/chaos/internal/hunt"
	"raftlab/chaos/internal/hunt/huntlist"
)

// This file takes the runs of the search from a swarm.Queue. The caller of each method holds the lock.

const (
	// The first scenarios give a frequent bug a simple example, and measure the failover.
	scenariosBeforeStorms = 5
	scenariosBeforeRounds = 12
	// sparesMax limits the random runs of a hunt that should end with its list, but whose scenarios have proven no fault.
	sparesMax = 3
)

// runKey identifies a run of the search. A finding of the last hunt may have the same seed.
type runKey struct {
	seed  uint64
	label string
}

// nextRun returns false if this worker should start no further run.
func (s *searcher) nextRun(left time.Duration) (swarm.Run, bool) {
	longest := anyLength
	if !s.Space.Virtual {
		longest = left - s.drawing.calm - shortest
	}

	hasTime := s.drawing.fits(left)
	if run, isDue := s.smoke.begin(func(t *smokeTest) bool { return hasTime && s.smoke.hasOnlyFailed(t) }); isDue {
		return run, true
	}

	scenario := s.list.waiting(longest)
	shares := s.Space.Shares(scenario != nil)
	for _, source := range s.queue.Order(shares) {
		if !s.isOpen(source, scenario != nil) {
			continue
		}

		var run swarm.Run
		switch {
		case source == swarm.Scenarios:
			run = s.list.begin(scenario)
		case source == swarm.Rounds && longest > shortest:
			run = s.generating.next()
		case source == swarm.Sweep:
			run = s.sweeping.next()
		case source != swarm.Rounds && hasTime:
			run = s.drawing.next(source, left)
		default:
			continue
		}

		s.turns[runKey{run.Schedule.Seed, run.About}] = s.queue.Begin(source, shares)
		return run, true
	}
	return s.smoke.begin(func(t *smokeTest) bool { return hasTime && s.list.isDone() && s.smoke.endsList(t) })
}

// isOpen reports whether the hunt takes runs from a source by now.
func (s *searcher) isOpen(source swarm.Source, scenariosWait bool) bool {
	isAfter := func(scenarios int) bool { return !scenariosWait || len(s.list.rowOf) >= scenarios }

	switch {
	case source == swarm.Scenarios:
		return true
	case scenariosWait && !s.UntilFail && slices.ContainsFunc(s.variants(), (*Variant).Confirmed):
		return false // the shrinking of that finding waits for the list, and random runs would mostly show its bug again
	case s.Until == huntlist.UntilList:
		return source == swarm.Timed && s.needsSpare()
	case source == swarm.Rounds:
		return s.generating.generator != nil && !s.Space.NoElections && isAfter(scenariosBeforeRounds)
	case source == swarm.Sweep:
		return s.sweeping.sweep != nil && !s.Space.NoElections && isAfter(scenariosBeforeRounds)
	case source == swarm.Storms, source == swarm.Extremes:
		return s.Space.DrawsStorms() && isAfter(scenariosBeforeStorms)
	}
	return true
}

// needsSpare reports whether the list has given no verdict, for example because no scenario fits.
func (s *searcher) needsSpare() bool {
	for _, n := range s.Summary.Faults {
		if n.Proven > 0 {
			return false
		}
	}
	random := s.Drawn - len(s.list.rowOf) - s.smoke.begun
	return len(s.list.running) == 0 && len(s.Summary.Findings) == 0 && random < sparesMax
}

// endTurn charges a run to its source.
func (s *searcher) endTurn(o *hunt.Outcome) {
	key := runKey{o.Run.Seed, o.Label}
	turn, isQueued := s.turns[key]
	if !isQueued {
		return
	}
	delete(s.turns, key)

	hasTested := true
	switch turn.Source {
	case swarm.Scenarios:
		s.storming.measure(o)
	case swarm.Rounds:
		s.storming.measure(o)
		hasTested = s.generating.add(o)
	case swarm.Sweep:
		hasTested = s.sweeping.add(o)
	case swarm.Storms:
		hasTested = s.storming.add(o)
	case swarm.Extremes:
		hasTested = o.Judged()
	}
	s.queue.End(turn, s.costOf(o), hasTested)
}

func (s *searcher) costOf(o *hunt.Outcome) time.Duration {
	switch {
	case s.Runs > 0: // the speed of the machine must not decide which runs --count has
		return time.Second
	case s.Space.Virtual:
		return cmp.Or(o.CPU, o.Elapsed)
	}
	return o.Elapsed
}

// advance takes note of a run of the search, and says when the list is done.
func (s *searcher) advance(o *hunt.Outcome) {
	s.list.update(s.variants())
	s.endTurn(o)

	if !s.listDone && s.list.isDone() {
		s.listDone = true
		if extent := s.Summary.Scenarios.Extent(); extent != "" {
			s.Event("finished the list: " + extent)
		}
	}
}
