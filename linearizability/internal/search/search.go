package search

import (
	"container/heap"
	"math"
)

// search is one run of Solve.
type search struct {
	*Problem
	*history
	cursor
	policy

	levels   []level
	first    int32 // the levels before it are forgotten
	isLossy  bool  // some of them had pending configurations
	furthest int32 // the highest level that a configuration has reached
	best     *move // the last move of that configuration
	pending  int   // the configurations in all queues
	arrivals int   // how many configurations have got past a due operation so far

	answers []answer // the last one for each pool, and then for each slot of an update

	// The draft is the configuration that is being built. Most drafts are dropped, so its new moves wait in a buffer.
	draft    config
	moves    []move
	hasSpent bool // the draft has a spending of its own

	proceed             func(steps, bytes int64) bool
	steps, asked, bytes int64
	stopped             bool
}

// Solve decides a problem. Every few hundred steps it calls proceed with their number so far and an estimate of its memory, and stops
// if that returns false. The result and these numbers depend only on the problem.
func Solve(p Problem, proceed func(steps, bytes int64) bool) Result {
	s := newSearch(&p, proceed)
	return s.result(s.run())
}

// Exhaust is Solve for a problem that probably has no order. It only explores all configurations, level by level.
func Exhaust(p Problem, proceed func(steps, bytes int64) bool) Result {
	s := newSearch(&p, proceed)
	switch {
	case s.exhaust(math.MaxInt64 / 2):
		return s.result(Fail)
	case s.isSolved():
		return s.result(Pass)
	}
	return s.result(Undecided)
}

func (s *search) result(verdict Verdict) Result {
	r := Result{Verdict: verdict, Order: s.order(s.best), Steps: s.steps}
	if r.Verdict == Fail {
		r.StuckAt = s.Operations[s.ops[s.furthest].index].Return
	}
	return r
}

func newSearch(p *Problem, proceed func(steps, bytes int64) bool) *search {
	s := &search{Problem: p, history: newHistory(p.Operations), cursor: cursor{level: -1}, proceed: proceed}
	switch {
	case s.hasOverwrites:
		s.policy = withOverwrites
	case p.FillsGaps:
		s.policy = withGaps
	default:
		s.policy = withoutOverwrites
	}

	s.answers = make([]answer, len(s.pools)+int(s.idleOffset))
	s.levels = make([]level, len(s.ops))
	if len(s.ops) > 0 {
		s.start()
	}
	return s
}

// start admits the initial configuration.
func (s *search) start() {
	s.first = 0
	s.isLossy = false
	s.moves = s.moves[:0]

	none := make([]int32, len(s.pools))
	s.draft = config{state: s.Init, stateID: initialState, done: make(slots, len(s.readSlots)), spent: &spending{all: none, early: none}, overwrittenAt: -1}
	s.seek(&s.cursor, 0)
	s.takeReads(s.opening(0), 0)
	s.settle()
}

// The effort is the number of configurations that a sweep follows at a dead end.
const (
	firstEffort = 2
	proofEffort = 32 // from here on, the search also tries to prove that the dead end is a violation
	effortMax   = math.MaxInt32 / 4
)

func (s *search) run() Verdict {
	var stuck int32 // the level of the last dead end
	effort := 0
	for {
		before := s.steps
		s.sweep(stuck, effort)
		isStillStuck := effort > 0 && s.furthest == stuck
		isWorthAProof := isStillStuck && effort >= proofEffort && (s.pending > 0 || s.isLossy)
		if isWorthAProof && s.refute(effort, max(s.steps-before, 4*int64(effort))) {
			return Fail
		}

		switch {
		case s.isSolved():
			return Pass
		case s.pending == 0 && !s.isLossy:
			return Fail
		case s.stopped:
			return Undecided
		case isStillStuck:
			effort = min(2*effort, effortMax)
		default:
			stuck = s.furthest
			effort = firstEffort
		}
	}
}

func (s *search) isSolved() bool { return int(s.furthest) == len(s.ops) }

// reach is the number of levels that a sweep goes back at most. It forgets the earlier ones.
const reach = 256

// sweep goes back from a dead end, and then forward as far as it can. The further a level is from the dead end, the fewer configurations
// it follows there.
func (s *search) sweep(stuck int32, effort int) {
	from := max(s.first, stuck-int32(min(effort, reach)))
	for at := from; at <= s.furthest && !s.isSolved() && !s.stopped; at++ {
		if at <= stuck {
			s.visit(at, max(1, effort/int(1+stuck-at)))
			continue
		}

		s.visit(at, 1)
		s.forgetBefore(at - reach)
	}
}

// refute tries to prove that a dead end is a violation, with a number of steps for each relaxation, and fewer for the history itself.
func (s *search) refute(effort int, steps int64) bool {
	if s.Relaxations != nil && !s.stopped {
		distance := int(math.Sqrt(proofEffort * float64(effort))) // so the steps for each operation grow too
		for _, p := range s.Relaxations(int(s.ops[s.furthest].index), distance) {
			relaxed := newSearch(&p, func(steps, bytes int64) bool {
				s.stopped = s.stopped || !s.proceed(s.steps+steps, s.bytes+bytes)
				return !s.stopped
			})
			isRefuted := relaxed.exhaust(steps)
			s.steps += relaxed.steps + int64(len(p.Operations))
			if isRefuted {
				return true
			}
		}
	}

	steps /= 4
	if s.isLossy && steps < int64(s.furthest) { // too few to come back from the start
		return false
	}
	if s.isLossy {
		s.start()
	}
	return s.exhaust(steps)
}

// exhaust explores all configurations, level by level, for about the given number of steps. It reports whether none is left.
func (s *search) exhaust(steps int64) bool {
	end := s.steps + steps
	for s.pending > 0 && s.steps < end && !s.isSolved() && !s.stopped {
		s.visit(s.first, 1)
		if len(s.levels[s.first].pending) == 0 {
			s.forgetBefore(s.first + 1)
		}
	}
	return s.pending == 0 && !s.isSolved()
}

// visit makes attempts with the most promising configurations of a level, until `width` new ones have got past it, or it has made the
// attempts for as many.
func (s *search) visit(at int32, width int) {
	pending := &s.levels[at].pending
	before := s.arrivals
	for attempts := 0; len(*pending) > 0 && s.arrivals-before < width && attempts/s.attemptsPerArrival < width; {
		c := heap.Pop(pending).(*config)
		if !c.beaten {
			s.seek(&s.cursor, at)
			s.expand(c)
			attempts++
		}
		if c.beaten || c.attempt == exhausted {
			s.pending--
		} else {
			heap.Push(pending, c)
		}
		if s.isSolved() || !s.mayProceed() {
			return
		}
	}
}

func (s *search) mayProceed() bool {
	if s.steps-s.asked >= 256 && !s.stopped {
		s.asked = s.steps
		s.stopped = !s.proceed(s.steps, s.bytes)
	}
	return !s.stopped
}
