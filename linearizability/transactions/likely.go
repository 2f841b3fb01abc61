package transactions

import (
	"context"
	"math"
	"slices"
)

// Without real time, a wrong order of two versions causes cycles that reach far, and the solver gets one large problem. With real time,
// the cycles and the problems are small. So the trials of the weaker levels begin with an order that is strictly serializable, but for the
// reads of a few excused transactions. They then have cycles only near those. The first order of a trial never decides its verdict.

// likelyOrders returns such an order for each group, or nil if the times alone are as good a guess.
func (j *judge) likelyOrders(ctx context.Context) [][]int32 {
	if j.guessed {
		return j.guess
	}
	j.guessed = true
	if !j.freeVersionsWereRead() {
		return nil
	}

	g := &graph{versions: j.versions, clock: j.clock, level: StrictSerializable, excused: j.staleReaders()}
	for _, isStale := range g.excused {
		if isStale {
			j.staleReads++
		}
	}
	proven := newNodes(g)
	order, rest := proven.peel()
	if rest != nil {
		return nil
	}

	b := j.budgetOf(Level{Serializable, Plain})
	b.steps = extraSteps + likelyStepsEach*len(j.h.txns)
	t := newTrial(proven, order, StrictSerializable, nil, b)
	t.decide(ctx, j.clock)
	j.guess = t.orders
	return j.guess
}

// staleReaders marks each transaction that read a version although an acknowledged write had replaced it before the transaction began.
func (v *versions) staleReaders() []bool {
	stale := make([]bool, len(v.h.txns))
	replaced := v.replacements()
	firstEnd := int64(math.MaxInt64) // of the writers of the key's later versions
	for version, writer := range slices.Backward(v.writer) {
		for _, r := range v.readersOf(int32(version)) {
			isReplaced := !v.free[version] && firstEnd < v.h.txns[r.txn()].call
			if isReplaced || v.stale(r.txn(), replaced[version]) {
				stale[r.txn()] = true
			}
		}

		switch {
		case writer == none:
			firstEnd = math.MaxInt64
		case v.h.txns[writer].outcome == Committed:
			firstEnd = min(firstEnd, v.h.txns[writer].end)
		}
	}
	return stale
}

// excuse leaves out the anti-dependencies of the readers in a cycle. It returns false if the trial decides a level, or if the cycle has no
// anti-dependency.
func (t *trial) excuse(cycle []link) (excused bool) {
	for _, l := range cycle {
		if l.kind == rw && t.proven.excused != nil {
			t.proven.excused[l.from] = true
			excused = true
		}
	}
	return excused
}

// excuseProblem excuses the cycles of a problem without a solution, and forgets its clauses.
func (t *trial) excuseProblem(q *problem) (excused bool) {
	for _, c := range q.clauses {
		excused = t.excuse(c.cycle) || excused
	}
	if excused {
		q.clauses = nil
	}
	return excused
}
