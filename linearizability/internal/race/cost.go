package race

import (
	"reflect"

	"raftlab/linearizability/internal/search"
)

// cost is what a strategy has spent, in two measures that do not depend on the machine.
type cost struct {
	calls int64 // of Step and Equal
	work  int64 // an estimate of the time, in calls of Equal
}

// These are the work of a call of Step, of reading one leaf of a value, and of one step in the search by levels, besides its calls.
const (
	stepWork  = 8
	leafWork  = 2
	levelWork = 1
)

func (c *cost) add(steps, equals int64) {
	c.calls += steps + equals
	c.work += stepWork*steps + equals
}

// scale says how many states of the system a state of the model stands for.
//
// The state of a nondeterministic model is a slice of all possible states. Each timeout may double it, and with it the calls that are hidden
// in one Step, so a plain count would let one strategy take all the time. Such a slice is never empty, unlike a new queue or log.
// A log may begin with an entry too, so a slice of the model's own type counts as one state until a step has doubled it.
type scale struct {
	initial    int  // the length of the initial state, or zero if that is no slice
	merges     bool // it is the []any of NondeterministicModel.ToModel, which compares all pairs of states
	hasDoubled bool
}

func scaleOf(initial any) (s scale) {
	value := reflect.ValueOf(initial)
	if value.Kind() == reflect.Slice {
		s.initial = value.Len()
	}
	_, s.merges = initial.([]any)
	return s
}

// size returns the number of states that a state of the model stands for.
func (s *scale) size(state any) int64 {
	if !s.merges && !s.hasDoubled {
		return 1
	}
	return s.length(state)
}

// noteStep notices a step that doubles a slice of several states. One of the new states may be a duplicate.
func (s *scale) noteStep(state, next any) {
	const several = 4
	before := s.length(state)
	s.hasDoubled = s.hasDoubled || before >= several && s.length(next) >= 2*before-1
}

// length returns the length of a state as a multiple of the initial one.
func (s *scale) length(state any) int64 {
	if s.initial == 0 {
		return 1
	}
	value := reflect.ValueOf(state)
	if value.Kind() != reflect.Slice {
		return 1
	}
	return int64(max(1, value.Len()/s.initial))
}

// comparisons returns the calls of Equal that a set of states needs to be merged, or to be found equal to another.
func (s *scale) comparisons(states int64) int64 {
	if s.merges {
		return states * (states - 1) / 2
	}
	return states - 1
}

// metered returns a problem that adds its calls to `spent`. Before each, it calls `ask` with the number of states that the call may handle.
func (s *scale) metered(p search.Problem, spent *cost, ask func(states int64)) search.Problem {
	step := p.Step
	p.Step = func(state any, op int) (bool, any) {
		states := s.size(state)
		ask(states)
		ok, next := step(state, op)
		spent.add(states, 0)
		if ok {
			s.noteStep(state, next)
			spent.add(0, s.comparisons(s.size(next)))
		}
		return ok, next
	}

	if p.Identical == nil { // the model has no Equal, and == costs less than counting it
		return p
	}
	equal := p.Equal
	p.Equal = func(a, b any) bool {
		states := min(s.size(a), s.size(b))
		ask(states)
		isEqual := equal(a, b)
		spent.add(0, 1)
		if isEqual {
			spent.add(0, s.comparisons(states))
		}
		return isEqual
	}
	return p
}
