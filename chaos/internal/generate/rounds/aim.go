package rounds

import (
	"math/rand/v2"
	"slices"

	"raftlab/chaos/internal/fault/chain"
	"raftlab/internal/backend/containers"
	"raftlab/internal/sets"
)

// This file chooses the next fault of the sweep. A plan can only count calls, and the number of a call varies between executions of
// its phase. So the sweep takes the number at which the latest traces promise most.

// target is one fault at one call of one phase.
type target struct {
	phase *phase
	call  call
	fault chain.Word
}

// aim is the step with which a trial tries to meet a target. Its call is zero for a guess or a survey.
type aim struct {
	target
	nth int
}

func (a aim) isAtKnownCall() bool { return a.call.Name != "" }

// class is a set of targets. They have each of its parts that is not zero.
type class struct {
	phase *phase
	code  code
	call  call
	kind  containers.DiskCall // a call, whatever came before it
	fault chain.Word
}

func (t target) alone() class { return class{phase: t.phase, call: t.call, fault: t.fault} }

// classes returns those in which one try makes a second one less likely to find a bug.
func (t target) classes() [4]class {
	similar := t.fault
	if similar == chain.Power {
		similar = chain.Kill
	}
	return [...]class{
		{phase: t.phase, call: t.call},
		{phase: t.phase, fault: similar},
		{code: t.phase.code, call: t.call, fault: t.fault},
		{code: t.phase.code, kind: t.call.DiskCall, fault: similar},
	}
}

// tally counts the tries in each class.
type tally map[class]int

func (all tally) add(t target, tries int) {
	all[t.alone()] += tries
	for _, c := range t.classes() {
		all[c] += tries
	}
}

// repeatWorth is so low that even a call that one trace in many has comes before any repetition.
const repeatWorth = 1e-3

// worth is highest for a target whose classes have had the fewest tries, because a short hunt cannot try all.
func (s *Sweep) worth(t target) float64 {
	tries := s.tries[t.alone()]
	if s.isOthers(t) {
		tries++
	}
	if tries > 0 {
		return repeatWorth / float64(tries)
	}

	worth := 0.0
	for _, c := range t.classes() {
		worth += 1 / float64(1+3*s.tries[c])
	}
	return worth * t.weight()
}

// weight says how much data is at stake.
func (t target) weight() float64 {
	weight := 1.0
	if t.phase.code == appending { // only here does the fault meet writes for which clients wait
		weight = 3
	}

	switch {
	case t.call.Name != "fsync":
		return weight
	case t.fault == chain.Kill, t.fault == chain.Power: // a crash before the fsync has more to lose
		return weight / 2
	}
	return weight * 1.5 // the store decides here that its data is durable
}

// tracesFor returns the traces of a phase with values of this size, or else all of them.
func (s *Sweep) tracesFor(p *phase, valueSize int) []trace {
	alike := sets.Filter(s.traces[p], func(t trace) bool { return t.valueSize == valueSize })
	if len(alike) == 0 {
		return s.traces[p]
	}
	return alike
}

// survey returns a step that lets a phase run to its end, unless the store makes more calls than a trace can have.
func (s *Sweep) survey(p *phase) aim {
	return aim{target{phase: p, fault: s.faults[0]}, containers.SeenMax}
}

func (s *Sweep) needsSurvey(p *phase) bool { return !slices.ContainsFunc(s.traces[p], isWhole) }

func isWhole(t trace) bool { return t.isWhole }

// guess is for a phase whose calls no run has shown yet.
func (s *Sweep) guess(random *rand.Rand, p *phase) aim {
	const firstCalls = 6
	a := aim{phase: p, fault: s.faults[random.IntN(len(s.faults))], nth: 1 + random.IntN(firstCalls)}
	if a.fault == chain.Hang {
		a.nth = 1 + a.nth/4
	}
	return a
}

// best returns the most promising aim in some phases, or else a guess.
func (s *Sweep) best(random *rand.Rand, among []*phase, valueSize int) aim {
	best := s.guess(random, among[random.IntN(len(among))])
	most := 0.0
	for _, p := range among {
		for _, fault := range s.faults {
			for _, c := range s.candidates(p, fault, s.tracesFor(p, valueSize)) {
				if worth := c.worth * (1 + random.Float64()/2); worth > most { // the seed decides among nearly equal ones
					best = c.aim
					most = worth
				}
			}
		}
	}
	return best
}

// candidate is an aim with the mean worth of the calls that have its number.
type candidate struct {
	aim
	worth float64
}

// candidates returns one for each number. A trace that a fault has ended before a number says nothing about it.
func (s *Sweep) candidates(p *phase, fault chain.Word, traces []trace) (all []candidate) {
	var lengths []int
	var likeliest []float64
	for _, t := range traces {
		calls := t.countedBy(fault)
		lengths = append(lengths, len(calls))

		for n, c := range calls {
			if n == len(all) {
				all = append(all, candidate{nth: n + 1})
				likeliest = append(likeliest, 0)
			}

			met := target{p, c, fault}
			worth := s.worth(met)
			all[n].worth += worth
			if worth >= likeliest[n] {
				all[n].target = met
				likeliest[n] = worth
			}
		}
	}

	for n := range all {
		informed := 0
		for i, t := range traces {
			if t.isWhole || lengths[i] > n {
				informed++
			}
		}
		all[n].worth /= float64(informed)
	}
	return all
}

// tracesMax lets the sweep forget a call that it cannot meet again.
const tracesMax = 8

// remember keeps the latest traces of a phase, and always the latest whole one.
func (s *Sweep) remember(p *phase, t trace) {
	traces := append(s.traces[p], t)
	if len(traces) > tracesMax {
		isOnlyWhole := traces[0].isWhole && !slices.ContainsFunc(traces[1:], isWhole)
		oldest := 0
		if isOnlyWhole {
			oldest = 1
		}
		traces = slices.Delete(traces, oldest, oldest+1)
	}
	s.traces[p] = traces
}
