package race

import (
	"cmp"
	"slices"

	"raftlab/linearizability/internal/reveal"
	"raftlab/linearizability/internal/search"
)

// rivalProblem returns the problem for a rival, with a new initial state.
func (r *race) rivalProblem() search.Problem {
	p := r.metered(r.Problem, &r.rivals, r.ask)
	r.ask(1)
	r.rivals.add(1, 0)
	p.Init = r.Init()
	return p
}

// spend counts work of a rival that is no call of the model.
func (r *race) spend(work int64) {
	r.rivals.work += work
	r.ask(1)
}

// byOutputs tries the orders that the outputs reveal, once. It can only find a Pass.
func (r *race) byOutputs() {
	if r.hasProposed {
		return
	}
	r.hasProposed = true

	for proposal := range reveal.Orders(r.History, func(leaves int) { r.spend(leafWork * int64(leaves)) }) {
		r.enter(func() {
			order, ok := r.follow(proposal)
			if ok {
				r.passIfComplete(order)
			}
		})
		if r.isOver {
			return
		}
	}
}

// statesMax ends an order that has let too many timeouts pile up, so that the next rival gets its turn.
const statesMax = 1 << 10

// follow lets the operations take effect in a proposed order. One that the model refuses waits, and is tried again after each later one.
func (r *race) follow(proposal []int) (order []int, ok bool) {
	p := r.rivalProblem()
	state := p.Init
	var waiting []int
	for _, op := range proposal {
		isTooLate := slices.ContainsFunc(waiting, func(refused int) bool { return p.Operations[refused].Return < p.Operations[op].Call })
		if isTooLate || r.size(state) > statesMax {
			return nil, false
		}

		waiting = append(waiting, op)
		for at := len(waiting) - 1; at < len(waiting); {
			isAccepted, next := p.Step(state, waiting[at])
			if !isAccepted {
				at++
				continue
			}
			state = next
			order = append(order, waiting[at])
			waiting = slices.Delete(waiting, at, at+1)
			at = 0
		}
	}
	return order, len(waiting) == 0
}

// byLevels runs the search of package search.
//
// Users of porcupine let an operation of unknown outcome return at the end of the history, and have the model accept it in any state. The
// search is much faster if such operations are optional. That can only add orders, so a Fail stands. So does a Pass, if the unused operations
// fit into the order. Otherwise they were not of this kind, and the search starts over.
func (r *race) byLevels() {
	for _, hasOptionalEnd := range []bool{true, false} {
		states := witness{maySort: r.initial > 0}
		found := r.searchLevels(hasOptionalEnd, &states)
		switch {
		case found.Verdict == search.Pass:
			r.passIfComplete(found.Order)
		case states.isIntact():
			r.finish(found.Verdict, found.Order)
		}
		if r.isOver || states.sawChange() {
			return
		}
	}
}

// slowStepsPerOperation is the pace at which the search by levels lets the proposed orders go first.
const slowStepsPerOperation = 20

func (r *race) searchLevels(hasOptionalEnd bool, states *witness) search.Result {
	p := r.rivalProblem()
	states.note(p.Init)
	isReached := make([]bool, len(p.Operations))
	var reached int64
	step := p.Step
	p.Step = func(state any, op int) (bool, any) {
		if !isReached[op] {
			isReached[op] = true
			reached++
		}
		ok, next := step(state, op)
		if ok {
			states.note(next)
		}
		return ok, next
	}

	p = p.With(r.Hints, r.History)
	if hasOptionalEnd {
		p.Operations = r.withOptionalEnd(p.Operations)
	}

	var pairs skeptic
	equal := p.Equal
	p.Equal = func(a, b any) bool { return equal(a, b) && pairs.agrees(a, b) }

	var paid int64
	return search.Solve(p, func(steps, bytes int64) bool {
		if steps > slowStepsPerOperation*reached {
			r.enter(r.byOutputs)
		}
		work := levelWork*steps + leafWork*int64(states.leaves()+pairs.leaves)
		r.levelBytes = bytes
		r.spend(work - paid)
		paid = work
		return !states.sawChange()
	})
}

// withOptionalEnd makes the writes optional that return after the last call, if the model accepts them in its initial state.
func (r *race) withOptionalEnd(ops []search.Operation) []search.Operation {
	lastCall := slices.MaxFunc(ops, func(a, b search.Operation) int { return cmp.Compare(a.Call, b.Call) }).Call
	ops = slices.Clone(ops)
	for i, op := range ops {
		if op.Return >= lastCall && op.Kind != search.Read {
			r.enter(func() { // no order may lead to this call, so the model may panic
				p := r.rivalProblem()
				ops[i].Optional, _ = p.Step(p.Init, i)
			})
		}
	}
	return ops
}

// passIfComplete adds the operations that an order lacks, and ends the race if a replay accepts the result.
//
// They have timed out without an effect. A nondeterministic model needs each where it was called, so that the next read removes the states
// in which it took effect. Any other model needs them at the end, where they do no harm.
func (r *race) passIfComplete(order []int) {
	ops := r.Problem.Operations
	isUsed := make([]bool, len(ops))
	for _, op := range order {
		isUsed[op] = true
	}
	var unused []int
	for op := range ops {
		if !isUsed[op] {
			unused = append(unused, op)
		}
	}
	slices.SortStableFunc(unused, func(a, b int) int { return cmp.Compare(ops[a].Call, ops[b].Call) })

	candidates := [][]int{slices.Concat(order, unused)}
	if len(unused) > 0 {
		candidates = slices.Insert(candidates, 0, atTheirCalls(order, unused, ops))
	}
	for _, whole := range candidates {
		r.enter(func() {
			p := r.rivalProblem()
			if p.Accepts(whole) {
				r.finish(search.Pass, whole)
			}
		})
	}
}

// atTheirCalls inserts operations, which are sorted by their calls, into an order.
func atTheirCalls(order, unused []int, ops []search.Operation) (whole []int) {
	for _, op := range order {
		for ; len(unused) > 0 && ops[unused[0]].Call <= ops[op].Call; unused = unused[1:] {
			whole = append(whole, unused[0])
		}
		whole = append(whole, op)
	}
	return append(whole, unused...)
}
