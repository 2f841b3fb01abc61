package clusterhunt

import (
	"slices"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/generate/swarm"
	"raftlab/chaos/internal/hunt"
	"raftlab/chaos/internal/hunt/findings"
	"raftlab/chaos/internal/hunt/summary"
	"raftlab/chaos/schedule"
	"raftlab/internal/sets"
)

// drawing draws the random runs of a cluster, one for each seed, and learns from all runs of the search.
// The caller of each method holds the lock.
type drawing struct {
	*hunt.State
	calm     time.Duration // duration of the run without faults
	restarts restartTimes
	aimed    map[aim]int // number of runs

	storms    int                 // number of runs with storms
	extremes  map[uint64][]string // by seed: swarm.Run.Extremes of each run that has some
	fresh     int                 // number of seeds that timed runs have used or skipped
	heavy     int                 // number of runs with a heavy load that execute now
	deferred  []swarm.Run         // runs with a heavy load for which there was no room
	recurring int                 // number of drawn runs that would probably show a finding again
}

func newDrawing(s *hunt.State, calm *hunt.Outcome) *drawing {
	for _, kind := range s.Space.Kinds() {
		s.Summary.Expect(fault.Fault{Kind: kind}.Planned()...)
	}

	s.Summary.Extremes = map[string]int{}
	for _, name := range s.Space.Extremes() {
		s.Summary.Extremes[name] = 0
	}

	return &drawing{State: s, calm: calm.Took, aimed: map[aim]int{}, extremes: map[uint64][]string{}}
}

// shortest is the shortest planned time of a run that is worth starting a cluster.
const shortest = 3 * time.Second

// lengthWithin returns the planned time of the faults of a run, if so much time is left.
func (s *drawing) lengthWithin(left time.Duration) time.Duration {
	if s.Space.Virtual {
		return s.Space.Length
	}
	return min(s.Space.Length, (left-s.calm)/2)
}

func (s *drawing) fits(left time.Duration) bool {
	return s.lengthWithin(left) >= shortest || s.Drawn == 0
}

// next returns a run with storms or extremes, or a timed one.
func (s *drawing) next(source swarm.Source, left time.Duration) (run swarm.Run) {
	space := *s.Space
	space.Length = s.lengthWithin(left)
	space.Unproven = s.unproven(source)

	switch source {
	case swarm.Storms:
		run = s.nextStorms(space)
	case swarm.Extremes:
		run = s.nextExtremes(space)
	default:
		run = s.nextTimed(space)
	}

	for _, kind := range run.Aims {
		s.aimed[aim{source, kind}]++
	}
	return run
}

// nextStorms skips no seed for a frequent finding, because most storms have the types of its faults.
func (s *drawing) nextStorms(space swarm.Space) swarm.Run {
	seed := s.Seed + s.Shard.FirstSeed() + uint64(s.storms)
	if seed%4 == 0 { // some bugs need a young cluster
		space.Age = 0
	}
	s.storms++
	return space.Draw(seed)
}

func (s *drawing) nextExtremes(space swarm.Space) swarm.Run {
	nth := len(s.extremes)
	run := space.DrawExtremes(swarm.ExtremesSeed(s.Seed+s.Shard.FirstSeed(), nth), nth)
	s.extremes[run.Schedule.Seed] = run.Extremes
	return run
}

func (s *drawing) nextTimed(space swarm.Space) (run swarm.Run) {
	// Several heavy loads would take the cores from each other, and none would be heavy.
	room := s.heavy < max(1, s.Parallel/3)
	if room && len(s.deferred) > 0 {
		run, s.deferred = s.deferred[0], s.deferred[1:]
	} else {
		for run = s.draw(space); !room && heavy(run.Schedule) && len(s.deferred) < space.Round(); run = s.draw(space) {
			s.deferred = append(s.deferred, run)
		}
	}
	return run
}

// begin takes note of a run that the search starts.
func (s *drawing) begin(run swarm.Run) {
	if heavy(run.Schedule) {
		s.heavy++
	}
}

func heavy(run schedule.Schedule) bool { return run.Load.Rate >= 1000 }

// draw returns the timed run of the next seed that is worth its time.
func (s *drawing) draw(space swarm.Space) swarm.Run {
	for skipped := 0; ; skipped++ {
		run := space.DrawTimed(s.Seed + s.Shard.FirstSeed() + uint64(s.fresh))
		s.fresh++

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
	s.Space.ShowsSnapshots = s.Space.ShowsSnapshots || showsSnapshot(o)
	if o.Judged() {
		s.addDrawn(o)
	}
	if o.Judged() || len(o.Symptoms) > 0 {
		s.addFaults(o)
	}
	s.learn(o)
}

// addDrawn counts the workload and the extremes of a judged run of a cluster.
func (s *drawing) addDrawn(o *hunt.Outcome) {
	if name, _ := o.Options["workload"].(string); name != "" {
		s.Summary.Workloads[name]++
	}

	names := s.extremes[o.Run.Seed]
	for _, f := range o.Faults {
		if hasReachedExtreme(f) && f.Number <= len(names) && names[f.Number-1] != "" {
			s.Summary.Extremes[names[f.Number-1]]++
		}
	}
}

// addFaults counts the faults of a run that was judged, or that a finding has.
func (s *drawing) addFaults(o *hunt.Outcome) {
	skipped := sets.Filter(o.Faults, func(f fault.Record) bool { return f.Evidence.Outcome == fault.Skipped })
	for _, f := range append(o.Timeline().Injections, skipped...) {
		n, drawn := s.Summary.Faults[string(f.Fault.Kind)]
		if !drawn && !f.IsPart() || f.Number < 1 || f.Number > len(o.Run.Events) {
			continue
		}

		background := swarm.Background(o.Run.Events[f.Number-1])
		verified := f.Evidence.Outcome == fault.Verified
		proven := verified && o.Judged() && o.Recovered()
		switch {
		case background && proven:
			n.Background++
		case proven:
			n.Proven++
		case !background:
			n.Unproven++
			if verified {
				n.Unrecovered++
			}
		}
		s.Summary.Faults[string(f.Fault.Kind)] = n
	}
}

// hasReachedExtreme reports whether a round has run to its end, and the actions before its storm have brought its condition about.
// A store may refuse to shrink, for example. In a storm, it is usual that some actions find their node dead or busy.
func hasReachedExtreme(f fault.Record) bool {
	plan := f.Fault.Plan()
	isComplete := f.Chain != nil && len(f.Chain.Rounds) > 0 && len(f.Chain.Rounds[0].Met) == len(plan)
	if !isComplete {
		return false
	}

	for n, item := range plan {
		if step, _ := item.Step(); step.Timed {
			break
		}
		if !f.Chain.Rounds[0].Met[n] {
			return false
		}
	}
	return true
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

// aim is a type of faults that a run from a source was drawn to have.
type aim struct {
	source swarm.Source
	kind   fault.Kind
}

// aimsMax is the number of runs after which a source turns to other types. Some leave no evidence in some systems.
const aimsMax = 3

// unproven returns the types of faults at which a source should aim. A proof counts whichever source it comes from.
func (s *drawing) unproven(source swarm.Source) []fault.Kind {
	return sets.Filter(s.Space.Kinds(), func(kind fault.Kind) bool {
		n, isExpected := s.Summary.Faults[string(kind)]
		return isExpected && n.Proven == 0 && s.aimed[aim{source, kind}] < aimsMax
	})
}
