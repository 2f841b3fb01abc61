package race

import (
	"cmp"
	"slices"

	"raftlab/linearizability/internal/leaves"
	"raftlab/linearizability/internal/reachable"
	"raftlab/linearizability/internal/reveal"
	"raftlab/linearizability/internal/search"
)

// rivalProblem returns the problem for a rival, with a new initial state.
func (r *race) rivalProblem() search.Problem {
	p := r.metered(r.Problem, &r.rivals, r.ask)
	r.ask(1)
	r.rivals.add(1, 0)
	p.Init = r.Init()
	if p.Identical != nil {
		p.Identical = func(a, b any) bool {
			areIdentical, read := leaves.Identical(a, b)
			r.rivals.work += leafWork * int64(read-1) // the first is part of the call of Equal
			return areIdentical
		}
	}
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
func (r *race) byLevels() { r.byLevelsWith(nil) }

// byLevelsWith runs that search with the kinds of the operations, if they are known.
//
// Users of porcupine let an operation of unknown outcome return at the end of the history, and have the model accept it in any state. The
// search is much faster if such operations are optional. That can only add orders, so a Fail stands. So does a Pass, if the unused operations
// fit into the order. Otherwise they were not of this kind, and the search starts over.
func (r *race) byLevelsWith(kinds []search.Kind) {
	for _, hasOptionalEnd := range []bool{true, false} {
		p := r.described(r.noted(r.rivalProblem()), kinds, hasOptionalEnd)
		found := r.searchLevels(p)

		// A witness for each call takes much time, so only the proof of a Fail is repeated with one.
		if found.Verdict == search.Fail && r.sawReferences {
			found = search.Exhaust(r.described(r.witnessed(r.rivalProblem()), kinds, hasOptionalEnd), r.payingForLevels())
		}

		if found.Verdict == search.Fail {
			r.finish(search.Fail, found.Order)
			return
		}
		r.passIfComplete(found.Order)
	}
}

// described adds what is known about the operations to a problem.
func (r *race) described(p search.Problem, kinds []search.Kind, hasOptionalEnd bool) search.Problem {
	p.Operations = slices.Clone(p.Operations)
	for op, kind := range kinds {
		p.Operations[op].Kind = kind
	}

	p = p.With(r.Hints, r.History)
	if hasOptionalEnd {
		p.Operations = r.withOptionalEnd(p.Operations)
	}
	return p
}

// These are the steps for each operation at which the search by levels lets the proposed orders go first, and then the reachable states.
const (
	slowStepsPerOperation     = 30
	verySlowStepsPerOperation = 100
)

func (r *race) searchLevels(p search.Problem) search.Result {
	isReached := make([]bool, len(p.Operations))
	var reached int64
	step := p.Step
	p.Step = func(state any, op int) (bool, any) {
		if !isReached[op] {
			isReached[op] = true
			reached++
		}
		return step(state, op)
	}

	pay := r.payingForLevels()
	var lastReached, advancedAt int64
	return search.Solve(p, func(steps, bytes int64) bool {
		if reached > lastReached {
			lastReached = reached
			advancedAt = steps
		}

		// Each of the others reads the whole history, so a shorter delay is no reason to start it.
		counted := steps - int64(len(p.Operations))
		isStuck := counted > advancedAt
		if isStuck || counted > slowStepsPerOperation*reached {
			r.enter(r.byOutputs)
		}
		if counted > verySlowStepsPerOperation*reached {
			r.enter(r.byReachableStates)
		}
		return pay(steps, bytes)
	})
}

// payingForLevels returns a function that counts the work of one search by levels, and lets it proceed until the race ends.
func (r *race) payingForLevels() func(steps, bytes int64) bool {
	var paid int64
	return func(steps, bytes int64) bool {
		r.levelBytes = bytes
		r.spend(levelWork * (steps - paid))
		paid = steps
		return true
	}
}

// byReachableStates explores the states of an object that has few at each time, once. That refutes the history, or it shows the search by
// levels which operations only read, and which overwrite the state.
func (r *race) byReachableStates() {
	if r.hasExplored {
		return
	}
	r.hasExplored = true

	found := reachable.Explore(r.witnessed(r.rivalProblem()), r.spend)
	switch {
	case found.IsRefuted:
		r.finish(search.Fail, r.orderBefore(found))
	case found.Kinds != nil:
		r.byLevelsWith(found.Kinds)
	}
}

// drawingStepsPerOperation limits the search for an order that only the drawing needs.
const drawingStepsPerOperation = 200

// orderBefore returns the beginning of an order that leads up to a refutation, so that the drawing shows the place.
func (r *race) orderBefore(found reachable.Result) []int {
	p := r.described(r.rivalProblem(), found.Kinds, true)
	calledBefore := 0
	for i, op := range p.Operations {
		if op.Return >= found.RefutedAt {
			p.Operations[i].Optional = true
		}
		if op.Call <= found.RefutedAt {
			calledBefore++
		}
	}

	pay := r.payingForLevels()
	return search.Solve(p, func(steps, bytes int64) bool {
		return pay(steps, bytes) && steps < drawingStepsPerOperation*int64(calledBefore)
	}).Order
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
