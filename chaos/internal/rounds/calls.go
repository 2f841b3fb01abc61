package rounds

import (
	"math/rand/v2"
	"slices"

	"raftlab/chaos/internal/chain"
)

// calls learns how many disk calls a store makes at each moment, and goes through them.
type calls map[occasion]*sequence

// occasion is what decides which calls a fault counts.
type occasion struct{ moment, blow, tail, log *Value }

func occasionOf(c choice) occasion {
	o := occasion{moment: c[ofMoment], blow: c[ofBlow]}
	if o.moment.Name == "in a catch-up" { // it may append, truncate or install
		o.tail = c[ofTail]
		o.log = c[ofLog]
	}
	return o
}

type sequence struct {
	length   int  // the most calls that rounds have seen
	complete bool // a round has seen the end of the calls
	tried    []int
}

// callsAhead is how far a round looks beyond the known calls. To replace a file takes four: write, fsync, rename, and an fsync of the folder.
const callsAhead = 4

// piecesMax is the last part of a transfer that a run with large values surely has.
const piecesMax = 3

// next returns each number once before it repeats one.
func (all calls) next(random *rand.Rand, c choice) int {
	if c[ofMoment].Name == "in a snapshot's transfer" {
		return 1 + random.IntN(piecesMax)
	}

	o := occasionOf(c)
	if all[o] == nil {
		all[o] = &sequence{}
	}
	s := all[o]

	if len(s.untried()) == 0 {
		s.tried = nil
	}
	untried := s.untried()
	nth := untried[random.IntN(len(untried))]
	s.tried = append(s.tried, nth)
	return nth
}

func (s *sequence) untried() (numbers []int) {
	last := max(1, s.length)
	if !s.complete {
		last = max(callsAhead, s.length) + callsAhead
	}

	for nth := 1; nth <= last; nth++ {
		if !slices.Contains(s.tried, nth) {
			numbers = append(numbers, nth)
		}
	}
	return numbers
}

// sweepMax leaves the further calls of a store that makes very many to later rounds.
const sweepMax = 16

// learn reports whether the round has come to its moment, and should be repeated with another call.
func (all calls) learn(r Round, executed chain.Round) (goesOn bool) {
	s := all[occasionOf(r.values)]
	for _, e := range executed.Steps {
		isAtCall := e.When != "" || e.What == chain.Spared
		if s != nil && isAtCall && e.Count > 0 {
			s.length = max(s.length, e.Count)
			s.complete = s.complete || e.What == chain.Spared
			goesOn = len(s.untried()) > 0 && len(s.tried) < sweepMax
		}
	}
	return goesOn
}
