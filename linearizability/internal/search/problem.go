// Package search decides whether a history is linearizable, for any model.
//
// It follows just-in-time linearization (Lowe, "Testing for linearizability", 2017). The returns of the operations divide a history into
// levels, and the operation that returns next is due. A configuration is a state of the model and the set of open operations that have taken
// effect, so its size does not depend on the length of the history. These rules keep the number of configurations small:
//
//   - A write takes effect only when the due operation may need it.
//   - A read takes effect as soon as the model accepts it. Any other operation that leaves the state as it is only gets a mark.
//   - Of equivalent writes, the one that returns first takes effect first. Optional ones are counted instead of listed.
//   - An overwrite that comes too late hides just before the last one.
//   - A configuration is dropped if another one can continue in every way in which it can.
//
// The search follows only the most promising configuration of each level, and leaves the others pending. At a dead end it goes back and
// follows more of them, twice as many each time. It remembers only the last few hundred levels. So to prove a violation, it also explores all
// configurations from the start, level by level, with a share of its steps. The history is not linearizable once none is left.
package search

import (
	"math"
	"slices"

	"github.com/anishathalye/porcupine"
)

// Kind is what a model guarantees about an operation in every state.
type Kind uint8

const (
	Update    Kind = iota // no guarantee
	Read                  // never changes the state
	Overwrite             // is always accepted, and always leaves the same state
)

// Operation is the place of an operation in a history. A call and a return at the same time overlap.
type Operation struct {
	Call, Return int64
	// Class is the same for writes that can replace each other. Zero means that there is no such write.
	Class int32
	Kind  Kind
	// Optional means that the operation takes effect at any time after its call, or never. Its Return is not used.
	Optional bool
	// Endless lets an optional write take effect any number of times, for a relaxation. It must be the same in a whole class.
	Endless bool
}

// Problem is a history with its model.
type Problem struct {
	Operations []Operation

	Init any
	// Step applies the operation with the given index. It must not modify the state.
	Step  func(state any, op int) (ok bool, next any)
	Equal func(a, b any) bool
	Hash  func(state any) uint64 // optional

	// Identical is optional. With it, Equal alone counts only for states that follow the same operations, which is all that porcupine
	// compares. Such an Equal may ignore whatever these operations determine, such as the length of a log or a counter of writes.
	Identical func(a, b any) bool

	// FillsGaps means that Step accepts an optional write only where the history cannot go on without one, such as at a revision that no
	// reply has. The search then follows these writes depth first, instead of trying to spend few. It never changes the verdict.
	FillsGaps bool

	// Relaxations is optional. It returns easier problems that are linearizable if the history is, so that one of them can prove
	// a violation at the operation `stuck`. They should reach back about `distance` operations.
	Relaxations func(stuck, distance int) []Problem
}

// Hint changes the problem for a history into one that is easier to search and has the same verdict. It keeps the index of each operation,
// and replaces Step instead of changing what the present one refers to.
type Hint func(p *Problem, history []porcupine.Operation)

// With returns a copy of the problem for a history with the hints applied.
func (p Problem) With(hints []Hint, history []porcupine.Operation) Problem {
	if len(hints) > 0 {
		p.Operations = slices.Clone(p.Operations)
	}
	for _, hint := range hints {
		hint(&p, history)
	}
	return p
}

// AreInterchangeable reports whether two states allow the same futures, whichever operations they follow.
func (p *Problem) AreInterchangeable(a, b any) bool {
	return p.Equal(a, b) && (p.Identical == nil || p.Identical(a, b))
}

// Verdict says whether a history is linearizable.
type Verdict int

const (
	Undecided Verdict = iota
	Pass
	Fail
)

// Result is a verdict with its evidence. Operations are indexes in Problem.Operations.
type Result struct {
	Verdict Verdict
	Order   []int // for Pass a linearization, and otherwise the beginning of one that gets furthest
	StuckAt int64 // for Fail, the first return that no order has got past
	Steps   int64 // calls of Step, and comparisons of configurations
}

// Accepts replays an order. It reports whether the order has each required operation once, respects real time, and is accepted by the model.
// It shares no code with the search, so a bug there cannot cause a wrong PASS.
func (p *Problem) Accepts(order []int) bool {
	state := p.Init
	done := make([]bool, len(p.Operations))
	now := int64(math.MinInt64)
	for _, i := range order {
		op := p.Operations[i]
		now = max(now, op.Call)
		isLate := !op.Optional && op.Return < now
		ok, next := p.Step(state, i)
		if !ok || isLate || done[i] {
			return false
		}
		state = next
		done[i] = true
	}

	for i, op := range p.Operations {
		if !done[i] && !op.Optional {
			return false
		}
	}
	return true
}
