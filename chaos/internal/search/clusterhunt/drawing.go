package clusterhunt

import (
	"slices"
	"time"

	"raftlab/chaos/fault"
	"raftlab/chaos/internal/search/findings"
	"raftlab/chaos/internal/search/hunt"
	"raftlab/chaos/internal/search/summary"
	"raftlab/chaos/internal/search/swarm"
	"raftlab/chaos/schedule"
	"raftlab/harness"
	"raftlab/internal/sets"
)

// drawing draws the random runs of a cluster, one for each seed, and learns from all runs of the search.
// The caller of each method holds the lock.
type drawing struct {
	*hunt.State
	calm     time.Duration // duration of the run without faults
	restarts restartTimes
	aimed    map[swarm.Pair]int // number of runs that were drawn for each pair

	fresh     int         // number of seeds that it has used or skipped
	heavy     int         // number of runs with a heavy load that execute now
	deferred  []swarm.Run // runs with a heavy load for which there was no room
	recurring int         // number of drawn runs that would probably show a finding again
}

func newDrawing(s *hunt.State, calm *hunt.Outcome) *drawing {
	s.Summary.Pairs = newPairs(s.Space)
	for _, kind := range s.Space.Kinds() {
		s.Summary.Expect(fault.Fault{Kind: kind}.Planned()...)
	}

	return &drawing{State: s, calm: calm.Took, aimed: map[swarm.Pair]int{}}
}

// shortest is the shortest planned time of a run that is worth starting a cluster.
const shortest = 3 * time.Second

func (s *drawing) next(left time.Duration) (run swarm.Run, ok bool) {
	space := *s.Space
	if !space.Virtual {
		space.Length = min(space.Length, (left-s.calm)/2)
	}
	if space.Length < shortest && s.Drawn > 0 {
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

	return run, true
}

// begin takes note of a run that the search starts.
func (s *drawing) begin(run swarm.Run) {
	s.aimed[run.Aim]++
	if heavy(run.Schedule) {
		s.heavy++
	}
}

func heavy(run schedule.Schedule) bool { return run.Load.Rate >= 1000 }

// draw returns the run of the next seed that is worth its time.
func (s *drawing) draw(space swarm.Space) swarm.Run {
	space.Done = s.done
	for skipped := 0; ; skipped++ {
		run := space.Draw(s.Seed + s.Shard.FirstSeed() + uint64(s.fresh))
		s.fresh++
		if skipped < space.Round() && s.roundsReplace(run) {
			continue
		}

		recurs := func(f *summary.Finding) bool { return wouldRecurIn(f, run.WithoutClosingRestart(), space.Workloads) }
		if skipped == space.Round() || !slices.ContainsFunc(s.Summary.Findings, recurs) {
			return run
		}
		s.recurring++
		if s.recurring%recurringShare == 0 {
			return run
		}
	}
}

// roundsReplace is false for other workloads, which have no rounds, and in real time, where rounds cannot aim at moments.
func (s *drawing) roundsReplace(run swarm.Run) bool {
	hasExactRounds := s.Space.Virtual && s.Summary.HasRounds()
	return hasExactRounds && run.Aim.State.InRounds() && unusual(run.Schedule, s.Space.Workloads) == ""
}

// One of recurringShare runs that would probably show a finding again is still executed, because another bug may need the same faults.
const recurringShare = 3

// faultTimeMax ends a run whose faults take much longer than planned, so that the hunt tries other kinds of runs.
const faultTimeMax = 50 * time.Second

// bound puts the limit of a run in virtual time into its schedule, so that the run repeats exactly.
func (s *drawing) bound(o *hunt.Outcome, left time.Duration) {
	if !s.Space.Virtual {
		allowed := max(faultTimeMax, 2*o.Run.End) + s.Space.Extension // a long wait must not cost a run its closing restart
		o.Within = max(shortest, min(allowed, left-2*s.calm))
	} else if o.Run.Limit == 0 {
		o.Run.Limit = swarm.LimitOf(o.Run, s.Space.Bound)
	}
}

func (s *drawing) add(o *hunt.Outcome) {
	if !o.Searches() {
		return
	}
	if heavy(o.Run) {
		s.heavy--
	}

	s.restarts.add(o.Result)
	if s.restarts.count > 0 && !s.Space.Virtual {
		s.Space.Restart = s.restarts.mean()
	}
	s.Summary.Pairs.Add(pairsOf(o))
	if o.Judged() {
		s.addDrawn(o)
	}
	s.learn(o)
}

// addDrawn counts the workload and the faults of a judged run of a cluster.
func (s *drawing) addDrawn(o *hunt.Outcome) {
	if name, _ := o.Options["workload"].(string); name != "" {
		s.Summary.Workloads[name]++
	}

	skipped := sets.Filter(o.Faults, func(f fault.Record) bool { return f.Evidence.Outcome == fault.Skipped })
	for _, f := range append(fault.Injections(o.Faults...), skipped...) {
		n, drawn := s.Summary.Faults[string(f.Fault.Kind)]
		if !drawn && !f.IsPart() || f.Number < 1 || f.Number > len(o.Run.Events) {
			continue
		}

		background := swarm.Background(o.Run.Events[f.Number-1])
		proven := f.Evidence.Outcome == fault.Verified && o.Recovered()
		switch {
		case background && proven:
			n.Background++
		case proven:
			n.Proven++
		case !background:
			n.Unproven++
		}
		s.Summary.Faults[string(f.Fault.Kind)] = n
	}
}

// frequentRuns is the number of runs after which the search has seen a variant often enough.
const frequentRuns = 3

// wouldRecurIn reports whether a run would probably only show a frequent variant of this finding again. A variant without faults says nothing
// about which run is worth its time.
func wouldRecurIn(f *summary.Finding, run schedule.Schedule, workloads []string) bool {
	drawn := findings.Conditions{Faults: hunt.FaultsOf(run), Settings: run.Settings, Workload: unusual(run, workloads)}

	return slices.ContainsFunc(f.AllVariants(), func(v *summary.Finding) bool {
		frequent := v.Confirmed() && v.Runs+v.Repeated >= frequentRuns
		return frequent && len(v.Faults) > 0 && v.Conditions().Within(drawn)
	})
}

func newPairs(space *swarm.Space) summary.Pairs {
	pairs := summary.Pairs{}
	for _, state := range space.States() {
		pairs[state] = map[string]int{}
	}
	return pairs
}

// pairsOf returns what a run has reached. Without a verdict or without its final reads, a run has tested nothing.
func pairsOf(o *hunt.Outcome) []swarm.Pair {
	if o.Dir == "" || !o.Judged() || !o.Recovered() {
		return nil
	}
	samples, _ := harness.ReadSamples(o.Dir) // a sample that cannot be read proves no state
	return swarm.Reached(o.Run, o.Result, samples)
}

// aimsMax is the number of runs that aim at a pair before the hunt turns to others. Some pairs leave no evidence in some systems.
const aimsMax = 2

// done implements swarm.Space.Done.
func (s *drawing) done(pair swarm.Pair) bool {
	return s.Summary.Pairs[pair.State][string(pair.Strike)] > 0 || s.aimed[pair] >= aimsMax
}
