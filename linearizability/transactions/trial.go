package transactions

import (
	"cmp"
	"context"
	"slices"

	"raftlab/internal/history/memory"
)

const (
	roundsMax  = 400  // orders of the free versions that are tried
	cyclesMax  = 1000 // cycles that one order contributes, besides one for every four transactions
	nearby     = 32   // how many calls away from a cycle the next order probably has its cycles
	roomCycles = 256  // cycles after which a search looks at the memory
)

// trial tries orders of the free versions. Each cycle in the graph of an order excludes the pairs of versions that cause it. A SAT
// solver chooses the next order, until an order has no cycle, or all orders are excluded.
type trial struct {
	*versions
	orders [][]int32 // by group
	pairs
	level  Level
	proven *nodes  // the graph of what the history proves
	order  []int32 // its nodes, sorted

	budget budget
	growth memory.Growth
	noRoom error
}

// newTrial begins with the given orders. If there are none, it begins with those that the times suggest.
func newTrial(proven *nodes, order []int32, level Level, first [][]int32, b budget) *trial {
	v := proven.versions
	t := &trial{versions: v, orders: make([][]int32, len(v.groups)), level: level, proven: proven, order: order, budget: b,
		pairs: pairs{variables: map[[2]int32]*variable{}, of: map[int32][]*variable{}}}
	v.next = make([]int32, len(v.writer))
	for version := range v.next {
		v.next[version] = int32(version) + 1
		if version+1 == len(v.writer) || v.writer[version+1] == none {
			v.next[version] = none
		}
	}
	if first != nil {
		copy(t.orders, first) // reorder replaces an order, and does not change it
		for group := range first {
			t.link(group)
		}
		return t
	}

	moments, position := proven.moments(order), proven.positions(order)
	for i, first := range v.groups {
		v.eachFree(first, func(version int32) { t.orders[i] = append(t.orders[i], version) })
		slices.SortFunc(t.orders[i], func(a, b int32) int {
			if moments[a] != moments[b] {
				return cmp.Compare(moments[a], moments[b])
			}
			return cmp.Compare(position[v.writer[a]], position[v.writer[b]])
		})
		t.link(i)
	}
	return t
}

// positions returns for each transaction the position of its commit in an order of the nodes.
func (n *nodes) positions(order []int32) []int32 {
	position := make([]int32, len(n.h.txns))
	for i, node := range order {
		if t := node - n.commits; t >= 0 && int(t) < len(position) {
			position[t] = int32(i)
		}
	}
	return position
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

// decide looks for the cycles of each order first near the cycles of the order before, so that a round takes little time in a long
// history. Only a look at the whole graph can pass the level.
func (t *trial) decide(ctx context.Context, c *clock) answer {
	n := newNodes(&graph{versions: t.versions, clock: c, level: t.level, tried: true, excused: t.proven.excused})
	var near []bool
	for range roundsMax {
		if ctx.Err() != nil || !t.hasBudget() {
			return answer{}
		}
		t.budget.steps -= len(t.h.txns) / 4 // even a search near a few cycles has arrays for all nodes
		rest := near
		if near == nil {
			t.budget.steps -= peelStepsEach * len(t.h.txns)
			if _, rest = n.peel(); rest == nil {
				return answer{verdict: Pass}
			}
		}
		s := newSearch(ctx, n, rest, t.budget.steps)
		involved, proven := t.exclude(s)
		t.budget.steps = s.work
		switch {
		case proven != nil:
			return answer{verdict: Fail, cycle: proven, proven: true}
		case involved == nil && near != nil:
			near = nil
			continue
		case involved == nil && s.complete: // consistent view allows these cycles
			return answer{verdict: Pass}
		case involved == nil:
			return answer{}
		}
		unsolvable := t.reorder(ctx)
		if unsolvable != nil {
			cycle := t.natural(unsolvable)
			return answer{verdict: Fail, cycle: cycle, either: !t.implied(ctx, c, t.causes(cycle))}
		}
		near = n.around(involved)
	}
	return answer{}
}

// hasBudget reports whether the search may go on.
func (t *trial) hasBudget() bool { return t.budget.steps > 0 && t.hasRoom() }

func (t *trial) hasRoom() bool {
	switch {
	case t.noRoom != nil:
	case t.bytes > t.budget.clauseBytes:
		t.noRoom = errClauses
	default:
		t.noRoom = t.growth.Room()
	}
	return t.noRoom == nil
}

// exclude forbids the causes of the cycles that the search finds, and marks their transactions. If a cycle has no causes, the history
// proves it, and exclude returns it.
func (t *trial) exclude(s *search) (involved []bool, proven []link) {
	cycles := 0
	s.find(func(cycle []link) int {
		causes := t.causes(cycle)
		if causes == nil && !t.excuse(cycle) {
			proven = cycle
			return 0
		}
		if involved == nil {
			involved = make([]bool, len(t.h.txns))
		}
		if !slices.ContainsFunc(cycle, func(l link) bool { return !involved[l.from] }) && causes != nil && t.forbidden(causes) {
			return len(t.h.txns)
		}
		for _, l := range cycle {
			involved[l.from] = true
		}
		if causes != nil {
			t.forbid(clause{causes, cycle})
		}
		cycles++
		if cycles == cyclesMax+len(t.h.txns)/4 || cycles%roomCycles == 0 && !t.hasRoom() {
			return 0
		}
		return len(t.h.txns)
	})
	return involved, proven
}

// around returns the nodes of the transactions that were called near the given ones.
func (n *nodes) around(involved []bool) []bool {
	near := make([]bool, n.total)
	done := 0
	for i, t := range n.byCall {
		if !involved[t] {
			continue
		}
		for done = max(done, i-nearby); done < min(i+nearby, len(n.byCall)); done++ {
			near[n.byCall[done]], near[n.commits+n.byCall[done]] = true, true
			if n.level.Order == RealTime {
				near[n.calls+int32(done)] = true
			}
		}
	}
	return near
}

// natural returns the cycle that best explains a problem without a solution: the shortest one if the versions are in about the order of
// the calls. This order violates a clause, as every order does.
func (t *trial) natural(unsolvable *problem) (best []link) {
	position := t.proven.positions(t.proven.schedule(t.order))
	for _, c := range unsolvable.clauses {
		if (best == nil || len(c.cycle) < len(best)) &&
			!slices.ContainsFunc(c.pairs, func(pair [2]int32) bool { return position[t.writer[pair[0]]] > position[t.writer[pair[1]]] }) {
			best = c.cycle
		}
	}
	return best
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

// reorder changes the orders to the next choice of the solver. If there is none, it returns the problem that has no solution.
func (t *trial) reorder(ctx context.Context) *problem {
	var pending []int // the groups whose order contradicts their pairs
	for len(t.changed) > 0 && ctx.Err() == nil && t.hasBudget() {
		swapped, unsolvable := t.solve(&t.budget.steps)
		if unsolvable != nil && !t.excuseProblem(unsolvable) {
			return unsolvable
		}
		for _, version := range swapped {
			group, _ := slices.BinarySearch(t.groups, version+1)
			pending = append(pending, group-1)
		}
		slices.Sort(pending)
		pending = slices.DeleteFunc(slices.Compact(pending), func(group int) bool {
			sorted, ok := t.arrange(t.orders[group], t.groups[group])
			if ok {
				t.orders[group] = sorted
				t.link(group)
			}
			return ok
		})
	}
	return nil
}
