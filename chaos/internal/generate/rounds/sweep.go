package rounds

import (
	"math/rand/v2"
	"slices"

	"raftlab/chaos/internal/fault/chain"
	"raftlab/internal/sets"
)

// Sweep draws the rounds that try each fault at each disk call of a store. Such a round is a trial. It is not safe for concurrent use.
type Sweep struct {
	script
	isOwn func(name string) bool

	phases []*phase // those that are possible, and that the sweep has not given up
	faults []chain.Word

	traces   map[*phase][]trace
	failures map[*phase]int // trials in a row that have not come to the phase
	tries    tally          // with those of the runs that have not ended
	misses   map[target]int // trials that have met another call

	known, tried map[target]bool
	own          map[target]bool // the answers of isOwn
	earlier      *DiskCoverage
	done         map[string]bool // the names of the targets that earlier hunts have tried

	runs, trials int
}

// NewSweep returns nil if no fault can wait for a disk call. The sweep first tries the targets for which `isOwn` is true, and which
// the `earlier` coverage lacks. That may be nil.
func NewSweep(c Cluster, isOwn func(name string) bool, earlier *DiskCoverage) *Sweep {
	s := &Sweep{
		script: script{c, slices.Min(c.Sizes)}, isOwn: isOwn, earlier: earlier, done: earlier.done(),
		traces: map[*phase][]trace{}, failures: map[*phase]int{}, tries: tally{}, misses: map[target]int{},
		known: map[target]bool{}, tried: map[target]bool{}, own: map[target]bool{},
	}
	if clusterOf(s.nodes) == nil {
		return nil
	}

	s.faults = sets.Filter(faults, func(fault chain.Word) bool { return s.allows(string(fault) + ":X@call-1") })
	s.phases = sets.Filter(phases, func(p *phase) bool { return s.setupOf(p) != "" && s.newcomers(s.setupOf(p)) <= s.Spares })
	if len(s.faults) == 0 || len(s.phases) == 0 {
		return nil
	}
	return s
}

func (s *Sweep) setupOf(p *phase) string { return s.first(p.setups...) }

// isOthers reports whether a target belongs to another shard, or an earlier hunt has tried it.
func (s *Sweep) isOthers(t target) bool {
	isOwn, isKnown := s.own[t]
	if !isKnown {
		name := nameOf(t.phase.name, t.call.String(), string(t.fault))
		isOwn = s.isOwn(name) && !s.done[name]
		s.own[t] = isOwn
	}
	return !isOwn
}

// Next returns a run with so many rounds. They begin with a survey of each phase whose calls are not known, and this has no fault.
// The caller must pass the run to Add when it has ended.
func (s *Sweep) Next(random *rand.Rand, rounds int) Run {
	d := s.newDraft(random, valueSizes[s.runs%len(valueSizes)])
	s.runs++

	for _, p := range sets.Filter(s.phases, s.needsSurvey) {
		d.begin(p)
		d.inject(s.survey(p))
		d.end()
	}
	d.surveysRepair = s.needsSurvey(repair)
	return d.fill(rounds)
}

// Guess is like Next, for a test whose only run can learn nothing beforehand.
func (s *Sweep) Guess(random *rand.Rand, rounds int) Run {
	return s.newDraft(random, valueSizes[random.IntN(len(valueSizes))]).fill(rounds)
}

// Add takes in a run that has ended. It has one record for each trial, which is nil unless the trial was executed and judged.
func (s *Sweep) Add(run Run, records []*chain.Record) {
	for n, r := range run.Rounds {
		var executed chain.Round
		if records[n] != nil && len(records[n].Rounds) > 0 {
			executed = records[n].Rounds[0]
		}
		if len(executed.Met) > 0 {
			s.trials++
		}

		showsDamage := len(executed.Met) == len(r.Plan)
		for _, i := range r.injections {
			s.learn(i, executed, showsDamage, run.Load.ValueSize)
		}

		if records[n] != nil && records[n].NoSnapshots {
			s.giveUp((*phase).needsSnapshots)
		}
	}
}

const (
	// missesMax is how often the sweep aims at a target again after a trial has met another call.
	missesMax = 2
	// failuresMax ends the trials of a phase that does not arise in this store.
	failuresMax = 4
)

// learn takes the trace of an injection. Its call counts as tried only if the rest of the plan has shown the damage.
func (s *Sweep) learn(i injection, executed chain.Round, showsDamage bool, valueSize int) {
	recorded, came := i.traceIn(executed)
	var met target
	if came {
		t := newTrace(recorded, valueSize)
		s.failures[i.phase] = 0
		s.remember(i.phase, t)
		s.noteCalls(i.phase, t)
		if showsDamage && !t.isWhole && len(t.calls) > 0 {
			met = target{i.phase, t.calls[len(t.calls)-1], i.fault}
			s.tried[met] = true
			s.tries.add(met, 1)
		}
	} else if len(executed.Met) > i.setup {
		s.failures[i.phase]++
		s.giveUp(func(p *phase) bool { return s.failures[p] >= failuresMax && s.needsSurvey(p) })
	}

	if !i.isAtKnownCall() {
		return
	}
	if met != i.target && len(executed.Met) > 0 {
		s.misses[i.target]++
	}
	if met == i.target || s.misses[i.target] <= missesMax { // otherwise, the aim keeps counting as a try
		s.tries.add(i.target, -1)
	}
}

// traceIn reports whether the setup has met its conditions, and the node has done the work of the phase.
func (i injection) traceIn(executed chain.Round) (_ chain.Trace, came bool) {
	n := slices.IndexFunc(executed.Traces, func(t chain.Trace) bool { return t.Item == i.item })
	if n < 0 || slices.Contains(executed.Met[i.setup:i.item], false) {
		return chain.Trace{}, false
	}
	return executed.Traces[n], true
}

func (s *Sweep) noteCalls(p *phase, t trace) {
	for _, fault := range s.faults {
		for _, c := range t.countedBy(fault) {
			s.known[target{p, c, fault}] = true
		}
	}
}

// giveUp keeps the first phase, which needs nothing but writes.
func (s *Sweep) giveUp(isHopeless func(*phase) bool) {
	first := s.phases[0]
	s.phases = slices.DeleteFunc(s.phases, func(p *phase) bool { return p != first && isHopeless(p) })
}

// IsThrough reports whether the sweep could only repeat itself.
func (s *Sweep) IsThrough() bool {
	for t := range s.known {
		isInReach := slices.ContainsFunc(s.traces[t.phase], func(latest trace) bool { return slices.Contains(latest.calls, t.call) })
		if isInReach && s.tries[t.alone()] == 0 && !s.isOthers(t) {
			return false
		}
	}
	return len(s.known) > 0 && !slices.ContainsFunc(s.phases, s.needsSurvey)
}
