package jit

// refutes reports whether a relaxation of the history has no order for the operation that returns after `returned` others.
//
// Most violations need only the operations shortly before the wrong result, and only the difference between its value and all others.
func (s *sweep) refutes(ops []Operation, returned int, e effort) bool {
	culprit := s.ops[s.returns[returned]].Operation
	near := s.excerpt(ops, returned, e.distance())
	far := s.excerpt(ops, returned, e.distance()*e.width()) // two values make a sweep so much cheaper
	counted := 1 << e

	return s.diesExactly(twoValued(near, culprit.Expect), culprit.Return, 0) ||
		s.diesExactly(twoValued(far, culprit.Expect), culprit.Return, counted) ||
		s.diesExactly(near, culprit.Return, 0) ||
		s.diesExactly(near, culprit.Return, counted)
}

// diesExactly reports whether a sweep that loses nothing finds no order for the operations that return until `end`. Pools with more than
// `counted` writes are endless.
func (s *sweep) diesExactly(ops []Operation, end int64, counted int) bool {
	h := newHistory(ops)
	for i := range h.pools {
		h.pools[i].endless = len(h.pools[i].calls) > counted
	}
	goal := len(h.returns)
	for goal > 0 && h.ops[h.returns[goal-1]].Return > end {
		goal--
	}

	s.steps += int64(4*len(ops) + len(h.values))
	relaxed := newSweep(h, s.meter)
	relaxed.width, relaxed.exact = 4*s.width, true
	return !relaxed.runTo(goal) && !relaxed.lossy && !relaxed.stopped
}

// excerpt returns a relaxation that ends with the return after `returned` others, and begins with a write at least `distance` returns earlier.
//
// The operations that had returned before this write was called are left out. Those that overlap it may have seen their values, so their
// reads are left out too, and their swaps become puts.
func (s *sweep) excerpt(ops []Operation, returned, distance int) []Operation {
	end := s.ops[s.returns[returned]].Return
	var first *certain
	for i := returned - distance; i >= 0 && first == nil; i-- {
		if op := &s.ops[s.returns[i]]; op.writes() {
			first = op
		}
	}

	var kept []Operation
	s.steps += int64(returned / 4)
	for _, op := range ops {
		switch {
		case op.Call > end:
			return kept
		case first == nil || op.Call > first.Return || op.Return == Never:
			kept = append(kept, op)
		case op.Return >= first.Call && op.writes():
			op.Kind = Put
			kept = append(kept, op)
		}
	}
	return kept
}

// twoValued returns a relaxation in which all values but one are the same.
func twoValued(ops []Operation, value int32) []Operation {
	side := func(v int32) int32 { // the register still begins with 0
		if (v == value) == (value == 0) {
			return 0
		}
		return 1
	}

	kept := make([]Operation, 0, len(ops))
	for _, op := range ops {
		if op.Kind == Refusal && op.Expect != value {
			continue
		}
		op.Expect, op.Value = side(op.Expect), side(op.Value)
		if op.Kind == Swap && op.Return == Never && op.Expect != op.Value {
			op.Kind = Put // with two values, both have the same effect
		}
		kept = append(kept, op)
	}
	return kept
}
