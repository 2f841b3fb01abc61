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

const (
	searchWork = 100_000_000 // edges that the search for short cycles may follow
	lateWork   = 1_000_000   // edges that it may still follow after the time limit, if it has no cycle yet
	roundsMax  = 400         // orders of the free versions that are tried
	cyclesMax  = 1000        // cycles that one order contributes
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
	if rest != nil { // only for consistent view, which allows some of these cycles
		proven = newNodes(&graph{versions: v, clock: c, level: Level{ReadCommitted, level.Order}})
		order, _ = proven.peel()
	}
	position := make([]int32, len(v.h.txns))
	for i, node := range proven.schedule(order) {
		if t := node - proven.commits; t >= 0 && int(t) < len(position) {
			position[t] = int32(i)
		}
	}
	return newTrial(v, position, level).decide(ctx, c)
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

// trial tries orders of the free versions. Each cycle in the graph of an order excludes the pairs of versions that cause it. A SAT
// solver chooses the next order, until an order has no cycle, or all orders are excluded.
type trial struct {
	*versions
	orders [][]int32 // by group
	pairs
	level Level
	best  []link // the shortest cycle of the first order that has one; the first order is the most natural one
}

func newTrial(v *versions, position []int32, level Level) *trial {
	t := &trial{versions: v, orders: make([][]int32, len(v.groups)), level: level, pairs: pairs{variables: map[[2]int32]int{}}}
	v.next = make([]int32, len(v.writer))
	for version := range v.next {
		v.next[version] = int32(version) + 1
		if version+1 == len(v.writer) || v.writer[version+1] == none {
			v.next[version] = none
		}
	}
	for i, first := range v.groups {
		v.eachFree(first, func(version int32) { t.orders[i] = append(t.orders[i], version) })
		slices.SortStableFunc(t.orders[i], func(a, b int32) int { return cmp.Compare(position[v.writer[a]], position[v.writer[b]]) })
		t.link(i)
	}
	return t
}

// link enters the order of one group into next.
func (t *trial) link(group int) {
	before := t.groups[group] - 1
	for _, version := range t.orders[group] {
		t.next[before] = version
		before = version
	}
	t.next[before] = none
}

func (t *trial) decide(ctx context.Context, c *clock) answer {
	work := searchWork
	for round := range roundsMax {
		if ctx.Err() != nil {
			return answer{}
		}
		n := newNodes(&graph{versions: t.versions, clock: c, level: t.level, tried: true})
		_, rest := n.peel()
		if rest == nil {
			return answer{verdict: Pass}
		}
		s := newSearch(ctx, n, rest, work)
		cycles, proven := 0, []link(nil)
		s.find(func(cycle []link) int {
			cycles++
			if round == 0 && (t.best == nil || len(cycle) < len(t.best)) {
				t.best = cycle
			}
			if !t.forbid(t.causes(cycle)) {
				proven = cycle
				return 0
			}
			if cycles == cyclesMax {
				return 0
			}
			return len(t.h.txns)
		})
		work = s.work
		switch {
		case proven != nil:
			return answer{verdict: Fail, cycle: proven, proven: true}
		case cycles == 0 && s.complete: // consistent view allows these cycles
			return answer{verdict: Pass}
		case cycles == 0:
			return answer{}
		}
		if !t.reorder() {
			return answer{verdict: Fail, cycle: t.best, either: !t.implied(ctx, c, t.causes(t.best))}
		}
	}
	return answer{}
}

// causes returns the pairs of free versions whose order causes a cycle.
func (t *trial) causes(cycle []link) (pairs [][2]int32) {
	for _, l := range cycle {
		if (l.kind == ww || l.kind == rw) && t.free[l.older] && t.free[l.into] {
			pairs = append(pairs, [2]int32{l.older, l.into})
		}
	}
	return pairs
}

// implied reports whether the order of each pair follows from what the transactions saw and when they ran.
func (t *trial) implied(ctx context.Context, c *clock, pairs [][2]int32) bool {
	s := everything(ctx, newNodes(&graph{versions: t.versions, clock: c, level: Level{ReadCommitted, t.level.Order}}))
	return !slices.ContainsFunc(pairs, func(pair [2]int32) bool {
		return s.path(t.writer[pair[0]], t.writer[pair[1]], 0, len(t.h.txns)) == nil
	})
}

// reorder changes the orders to the next choice of the solver. It returns false if there is none.
func (t *trial) reorder() bool {
	for {
		chosen, ok := t.solve()
		if !ok {
			return false
		}
		earlier := map[int32][]int32{} // by version: the versions that must come before it
		for _, pair := range chosen {
			earlier[pair[1]] = append(earlier[pair[1]], pair[0])
		}
		consistent := true
		var changed []int
		for _, pair := range chosen {
			group, _ := slices.BinarySearch(t.groups, pair[0]+1)
			changed = append(changed, group-1)
		}
		slices.Sort(changed)
		for _, group := range slices.Compact(changed) {
			sorted, circle := arrange(t.orders[group], earlier)
			if circle != nil {
				consistent = false
				t.forbid(circle)
				continue
			}
			t.orders[group] = sorted
			t.link(group)
		}
		if consistent {
			return true
		}
	}
}
