package transactions

import (
	"cmp"
	"context"
	"slices"
)

// answer says whether a history keeps a level.
type answer struct {
	verdict Verdict
	cycle   []link // for Fail, a short cycle
	proven  bool   // the history proves the cycle; otherwise, it depends on an order of writes, and the other orders have other cycles
	either  bool   // that order does not even follow from the weaker levels that the history keeps
	mutual  bool   // the cycle is a lost update, and its two transactions could also be swapped
}

// Verdict says whether the history keeps an isolation level.
type Verdict uint8

const (
	Undecided Verdict = iota // the search reached its limit
	Pass                     // an order of the transactions explains all results
	Fail                     // no order does
)

func (v Verdict) String() string { return [...]string{"UNKNOWN", "PASS", "FAIL"}[v] }

// answer finds out whether the history keeps a level. For consistent view and above, it must already keep read committed.
//
// Read uncommitted and read committed need no search: if what the history proves has no cycle, then the free versions can follow any
// order that agrees with it. For lists, the same is true for serializable, because nobody read the free versions.
func (j *judge) answer(ctx context.Context, level Level) answer {
	if !j.hasRoom() {
		return answer{}
	}

	v, c, b := j.versions, j.clock, j.budgetOf(level)
	proven := newNodes(&graph{versions: v, clock: c, level: level})
	order, rest := proven.peel()
	if rest != nil {
		s := newSearch(ctx, proven, rest, b.cycleSteps)
		cycle := s.shortest()
		if cycle == nil && !s.complete {
			cycle = s.through(v.staleReaders(), b.steps)
		}
		if cycle != nil {
			return answer{verdict: Fail, cycle: cycle, proven: true}
		}
		if !s.complete {
			return answer{}
		}
	}
	if level.Isolation <= ReadCommitted || len(v.groups) == 0 || level.Isolation == Serializable && !v.freeVersionsWereRead() {
		return answer{verdict: Pass}
	}
	if level.Order == RealTime {
		if cycle := v.staleRead(); cycle != nil {
			return answer{verdict: Fail, cycle: cycle}
		}
	}
	if rest != nil { // only for consistent view, which allows some of these cycles
		proven = newNodes(&graph{versions: v, clock: c, level: Level{ReadCommitted, level.Order}})
		order, _ = proven.peel()
	}

	var first [][]int32
	if level != StrictSerializable {
		first = j.likelyOrders(ctx)
	}
	t := newTrial(proven, order, level, first, j.budgetOf(level))
	a := t.decide(ctx, c)
	if a.verdict == Undecided {
		j.r.noRoom = cmp.Or(j.r.noRoom, t.noRoom)
	}
	return a
}

func (s *search) shortest() (best []link) {
	s.find(func(cycle []link) int {
		best = cycle
		return len(cycle) - 1
	})
	return best
}

// through returns a cycle that begins at one of the suspects, or nil. The read of a very old version puts most of a history into one
// component, whose other transactions can use up the search.
func (s *search) through(suspects []bool, steps int) (found []link) {
	s.work, s.origins = steps, suspects
	s.find(func(cycle []link) int {
		found = cycle
		return 0
	})
	s.complete = false
	return found
}

func (v *versions) freeVersionsWereRead() bool {
	return slices.ContainsFunc(v.groups, func(first int32) (read bool) {
		v.eachFree(first, func(version int32) { read = read || len(v.readersOf(version)) > 0 })
		return read
	})
}
