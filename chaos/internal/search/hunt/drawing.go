package hunt

import (
	"slices"
	"time"

	"raftlab/chaos/fault"
	"raftlab/chaos/internal/search/swarm"
	"raftlab/chaos/schedule"
)

// drawing draws the runs of a cluster. It begins with the runs that even a short hunt must not miss, and then draws one for each seed.
// The caller of each method holds state.mu.
type drawing struct {
	*state
	calm     time.Duration // duration of the run without faults
	restarts restartTimes
	aimed    map[swarm.Pair]int // number of runs that were drawn for each pair

	fresh     int         // number of seeds that it has used or skipped
	heavy     int         // number of runs with a heavy load that execute now
	deferred  []swarm.Run // the opening, and runs with a heavy load for which there was no room
	recurring int         // number of drawn runs that would probably show a finding again
}

func newDrawing(s *state, calm *outcome) *drawing {
	s.summary.Pairs = newPairs(s.space)
	for _, kind := range s.space.Kinds() {
		s.summary.Faults[string(kind)] = Injections{}
	}

	opening := s.space.Opening(s.Seed)
	return &drawing{state: s, calm: calm.Took, aimed: map[swarm.Pair]int{}, fresh: len(opening), deferred: opening}
}

// shortest is the shortest planned time of a run that is worth starting a cluster.
const shortest = 3 * time.Second

func (s *drawing) next(left time.Duration) (run swarm.Run, ok bool) {
	space := *s.space
	if !space.Virtual {
		space.Length = min(space.Length, (left-s.calm)/2)
	}
	if space.Length < shortest && s.drawn > 0 {
		return run, false
	}

	// Several heavy loads would take the cores from each other, and none would be heavy.
	room := s.heavy < max(1, s.Parallel/3)
	if room && len(s.deferred) > 0 {
		run, s.deferred = s.deferred[0], s.deferred[1:]
	} else {
		for run = s.draw(space); !room && heavy(run.Schedule) && len(s.deferred) < space.Round(); run = s.draw(space) {
			s.deferred = append(s.deferred, run)
		}
	}

	s.aimed[run.Aim]++
	if heavy(run.Schedule) {
		s.heavy++
	}
	return run, true
}

func heavy(run schedule.Schedule) bool { return run.Load.Rate >= 1000 }

// draw returns the run of the next seed that is worth its time.
func (s *drawing) draw(space swarm.Space) swarm.Run {
	space.Done = s.done
	for skipped := 0; ; skipped++ {
		run := space.Draw(s.Seed + uint64(s.fresh))
		s.fresh++
		wouldRecurIn := func(f *Finding) bool { return f.wouldRecurIn(run.WithoutClosingRestart(), space.Workloads) }
		if skipped == space.Round() || !slices.ContainsFunc(s.summary.Findings, wouldRecurIn) {
			return run
		}
		s.recurring++
		if s.recurring%recurringShare == 0 {
			return run
		}
	}
}

// One of recurringShare runs that would probably show a finding again is still executed, because another bug may need the same faults.
const recurringShare = 3

// faultTimeMax ends a run whose faults take much longer than planned, so that the hunt tries other kinds of runs.
const faultTimeMax = 50 * time.Second

// bound puts the limit of a run in virtual time into its schedule, so that the run repeats exactly.
func (s *drawing) bound(o *outcome, left time.Duration) {
	if !s.space.Virtual {
		allowed := max(faultTimeMax, 2*o.run.End) + s.space.Extension // a long wait must not cost a run its closing restart
		o.within = max(shortest, min(allowed, left-2*s.calm))
	} else if o.run.Limit == 0 {
		o.run.Limit = swarm.LimitOf(o.run, s.space.Bound)
	}
}

func (s *drawing) add(o *outcome) {
	if !o.searches() {
		return
	}
	if heavy(o.run) {
		s.heavy--
	}

	s.restarts.add(o.Result)
	if s.restarts.count > 0 && !s.space.Virtual {
		s.space.Restart = s.restarts.mean()
	}
	s.summary.Pairs.add(pairsOf(o))
	if o.judged() {
		s.summary.addDrawn(o)
	}
	s.learn(o)
}

// addDrawn counts the workload and the faults of a judged run of a cluster.
func (s *Summary) addDrawn(o *outcome) {
	if name, _ := o.Options["workload"].(string); name != "" {
		s.Workloads[name]++
	}

	for _, f := range o.Faults {
		n, drawn := s.Faults[string(f.Fault.Kind)]
		if !drawn || f.Number < 1 || f.Number > len(o.run.Events) {
			continue
		}

		background := swarm.Background(o.run.Events[f.Number-1])
		proven := f.Evidence.Outcome == fault.Verified && o.recovered()
		switch {
		case background && proven:
			n.Background++
		case proven:
			n.Proven++
		case !background:
			n.Unproven++
		}
		s.Faults[string(f.Fault.Kind)] = n
	}
}
