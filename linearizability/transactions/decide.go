package transactions

import (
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

const (
	searchWork = 100_000_000 // edges that the search for short cycles may follow
	lateWork   = 1_000_000   // edges that it may still follow after the time limit, if it has no cycle yet
)

// decide finds out whether the history keeps a level. For consistent view and above, it must already keep read committed.
//
// Read uncommitted and read committed need no search: if what the history proves has no cycle, then the free versions can follow any
// order that agrees with it. For lists, the same is true for serializable, because nobody read the free versions.
func decide(ctx context.Context, v *versions, c *clock, level Level) answer {
	proven := newNodes(&graph{versions: v, clock: c, level: level})
	order, rest := proven.peel()
	if rest != nil {
		s := newSearch(ctx, proven, rest, searchWork)
		if cycle := s.shortest(); cycle != nil {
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
	return newTrial(proven, order, level).decide(ctx, c)
}

func (s *search) shortest() (best []link) {
	s.find(func(cycle []link) int {
		best = cycle
		return len(cycle) - 1
	})
	return best
}

func (v *versions) freeVersionsWereRead() bool {
	return slices.ContainsFunc(v.groups, func(first int32) (read bool) {
		v.eachFree(first, func(version int32) { read = read || len(v.readersOf(version)) > 0 })
		return read
	})
}
