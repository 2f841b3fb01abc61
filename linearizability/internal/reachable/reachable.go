// Package reachable refutes a history without a search, if its object can be in only a few states at each time, as a register can.
//
// It goes through the history once, and asks the model about each open operation in each state that the object may have. It does not track
// which operations have taken effect together, and lets each take effect any number of times, so it finds the states of every order, and
// maybe more. When an operation returns, only the states remain that can follow it. If none does, no order exists.
//
// This assumes nothing about the model. Nor does the kind that it finds for an operation, which holds in every state that an order can reach.
package reachable

import (
	"cmp"
	"math/bits"
	"slices"

	"raftlab/linearizability/internal/search"
)

// Result is what the states show. It is empty if there are too many.
type Result struct {
	IsRefuted bool
	RefutedAt int64         // the return that leaves no state
	Kinds     []search.Kind // for each operation; after a refutation they hold up to that time
}

// state is a state that the object may have now.
type state struct {
	value  any
	hash   uint64
	madeBy *operation // the first to lead here

	follows uint64       // the bits of the open operations that may have taken effect on the way here
	changes []transition // by the open operations
	isGone  bool         // the object can no longer have it
}

type transition struct {
	by *operation
	to *state
}

// operation is what the model has said about an operation so far.
type operation struct {
	index int
	bit   uint64 // zero if its return is ignored, which only leaves more states

	last                       *state // its latest result
	hasChanged, dependsOnState bool
}

func (op *operation) kind() search.Kind {
	switch {
	case !op.hasChanged:
		return search.Read
	case !op.dependsOnState:
		return search.Overwrite
	}
	return search.Update
}

// explorer is one run of Explore.
type explorer struct {
	search.Problem
	spend func(work int64)

	states   []*state
	open     []*operation
	openMax  int
	usedBits uint64
	changed  []*state // whose bits have not been passed on
}

// A register has about one state for each open write. With many more, the search by levels is faster.
const (
	statesPerOpenOperation = 2
	spareStates            = 8
	statesMax              = 256
)

// transitionsPerWork is the number of transitions that are read in about the time of one comparison of states.
const transitionsPerWork = 8

// Explore goes through a history in which every operation must take effect. It reports its work besides the calls of the model to spend.
func Explore(p search.Problem, spend func(work int64)) Result {
	ops := make([]operation, len(p.Operations))
	byCall := make([]*operation, len(ops))
	for i := range ops {
		ops[i].index = i
		byCall[i] = &ops[i]
	}
	timeOf := func(op *operation) search.Operation { return p.Operations[op.index] }
	byReturn := slices.Clone(byCall)
	slices.SortFunc(byCall, func(a, b *operation) int { return cmp.Compare(timeOf(a).Call, timeOf(b).Call) })
	slices.SortFunc(byReturn, func(a, b *operation) int { return cmp.Compare(timeOf(a).Return, timeOf(b).Return) })
	spend(int64(len(ops)))

	e := &explorer{Problem: p, spend: spend}
	e.states = []*state{{value: p.Init, hash: e.hash(p.Init)}}
	var r Result
	for _, due := range byReturn {
		now := timeOf(due).Return
		for ; len(byCall) > 0 && timeOf(byCall[0]).Call <= now; byCall = byCall[1:] {
			returnsAtEnd := timeOf(byCall[0]).Return > timeOf(byCall[len(byCall)-1]).Call
			if !e.call(byCall[0], returnsAtEnd) {
				return Result{}
			}
		}

		e.finish(due)
		if len(e.states) == 0 {
			r = Result{IsRefuted: true, RefutedAt: now}
			break
		}
	}

	r.Kinds = make([]search.Kind, len(ops))
	for i := range ops {
		r.Kinds[i] = ops[i].kind()
	}
	return r
}

// call opens an operation, and adds all states to which it leads. It returns false if there are too many.
func (e *explorer) call(op *operation, returnsAtEnd bool) bool {
	if !returnsAtEnd { // timeouts would use up the bits
		op.bit = 1 << bits.TrailingZeros64(^e.usedBits) // zero if all are in use
		e.usedBits |= op.bit
	}
	e.open = append(e.open, op)
	e.openMax = max(e.openMax, len(e.open))

	known := len(e.states)
	for i := 0; i < len(e.states); i++ {
		unasked := e.open
		if i < known {
			unasked = e.open[len(e.open)-1:]
		}
		for _, op := range unasked {
			if !e.ask(e.states[i], op) {
				return false
			}
		}
	}

	e.passOnBits()
	return true
}

// ask notes the model's answer for an operation in a state. It returns false if there are too many states.
func (e *explorer) ask(from *state, op *operation) bool {
	ok, value := e.Step(from.value, op.index)
	if !ok {
		op.dependsOnState = true
		return true
	}

	to := e.find(value, op.last, from)
	if to == nil {
		isEndless := from.madeBy == op // like an append, which makes another state each time
		if isEndless || len(e.states) >= min(statesMax, spareStates+statesPerOpenOperation*e.openMax) {
			return false
		}
		to = &state{value: value, hash: e.hash(value), madeBy: op}
		e.states = append(e.states, to)
	}

	op.dependsOnState = op.dependsOnState || op.last != nil && op.last != to
	op.last = to
	if to != from {
		op.hasChanged = true
		from.changes = append(from.changes, transition{op, to})
	}
	e.mark(to, from.follows|op.bit)
	return true
}

// find returns the state with a value, or nil. It tries the likely ones first.
func (e *explorer) find(value any, likely ...*state) *state {
	hash := e.hash(value)
	for _, candidates := range [...][]*state{likely, e.states} {
		for _, s := range candidates {
			if s != nil && !s.isGone && s.hash == hash && e.AreInterchangeable(s.value, value) {
				return s
			}
		}
	}
	return nil
}

func (e *explorer) hash(value any) uint64 {
	if e.Hash == nil {
		return 0
	}
	return e.Hash(value)
}

// mark notes that a state can follow some operations.
func (e *explorer) mark(s *state, follows uint64) {
	if follows&^s.follows != 0 {
		s.follows |= follows
		e.changed = append(e.changed, s)
	}
}

// passOnBits makes each state follow the operations that a state before it follows.
func (e *explorer) passOnBits() {
	read := 0
	for i := 0; i < len(e.changed); i++ {
		s := e.changed[i]
		read += len(s.changes)
		for _, t := range s.changes {
			e.mark(t.to, s.follows)
		}
	}
	e.changed = e.changed[:0]
	e.spend(int64(read / transitionsPerWork))
}

// finish closes an operation, and keeps the states that can follow it. Their transitions lead only to such states.
func (e *explorer) finish(op *operation) {
	e.open = slices.DeleteFunc(e.open, func(other *operation) bool { return other == op })
	e.states = slices.DeleteFunc(e.states, func(s *state) bool {
		s.isGone = s.follows&op.bit != op.bit
		return s.isGone
	})
	e.usedBits &^= op.bit
	op.last = nil

	read := 0
	for _, s := range e.states {
		s.follows &^= op.bit
		if op.hasChanged {
			read += len(s.changes)
			s.changes = slices.DeleteFunc(s.changes, func(t transition) bool { return t.by == op })
		}
	}
	e.spend(int64(read / transitionsPerWork))
}
