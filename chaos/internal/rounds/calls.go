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
	swept    bool // rounds have tried each call, or sweepMax of them
}

// callsAhead is how far a round looks beyond the known calls. To replace a file takes four: write, fsync, rename, and an fsync of the folder.
const callsAhead = 4

// piecesMax is the last part of a transfer that a run with large values surely has.
const piecesMax = 3

// next returns each number once before it repeats one.
func (all calls) next(random *rand.Rand, c choice) int {
	o := occasionOf(c)
	switch {
	case all[o] != nil:
	case o.moment.Name == "in a snapshot's transfer":
		all[o] = &sequence{length: piecesMax, complete: true}
	default:
		all[o] = &sequence{}
	}

	untried := all[o].untried()
	return untried[random.IntN(len(untried))]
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

// learn reports whether the round has come to its moment.
func (s *sequence) learn(nth int, executed chain.Round) bool {
	countsCalls := func(e chain.Event) bool { return (e.When != "" || e.What == chain.Spared) && e.Count > 0 }
	n := slices.IndexFunc(executed.Steps, countsCalls)
	if n < 0 {
		return false
	}

	s.length = max(s.length, executed.Steps[n].Count)
	s.complete = s.complete || executed.Steps[n].What == chain.Spared
	s.tried = append(s.tried, nth)

	isThrough := len(s.untried()) == 0
	s.swept = s.swept || isThrough || len(s.tried) >= sweepMax
	if isThrough {
		s.tried = nil
	}
	return true
}
