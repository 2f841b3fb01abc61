package race

import (
	"errors"
	"reflect"

	"raftlab/linearizability/internal/leaves"
	"raftlab/linearizability/internal/search"
)

// witness notices a model that modifies a state which it has returned before, for example by an append to a shared slice.
//
// Porcupine forbids this, but often gets away with it, because it seldom returns to an old state. The rivals do all the time. Only a state
// with references, such as a slice or a map, can be modified.
type witness struct {
	sawReferences bool
	steps         int64 // the witnessed calls of Step so far; no state can change between two of them

	lastType          reflect.Type
	lastHasReferences bool
}

// note reports whether a state has references.
func (w *witness) note(state any) (hasReferences bool) {
	t := reflect.TypeOf(state)
	if t != w.lastType {
		w.lastType = t
		w.lastHasReferences = t != nil && leaves.HasReferences(t)
		w.sawReferences = w.sawReferences || w.lastHasReferences
	}
	return w.lastHasReferences
}

// noted returns a problem that notes each state.
func (w *witness) noted(p search.Problem) search.Problem {
	w.note(p.Init)
	step := p.Step
	p.Step = func(state any, op int) (bool, any) {
		ok, next := step(state, op)
		if ok {
			w.note(next)
		}
		return ok, next
	}
	return p
}

// sealed is a state with references, and the digest that it had when the model returned it.
type sealed struct {
	state  any
	digest uint64
	readAt int64 // witness.steps when it last had this digest
}

func unsealed(state any) any {
	s, isSealed := state.(*sealed)
	if isSealed {
		return s.state
	}
	return state
}

// errModified makes a rival drop out.
var errModified = errors.New("the model has modified a state")

// witnessed returns a problem that panics instead of passing a modified state to Step, or of finding it equal to another one.
func (r *race) witnessed(p search.Problem) search.Problem {
	plain := p
	p.Init = r.seal(plain.Init)
	p.Step = func(state any, op int) (bool, any) {
		r.verify(state)
		ok, next := plain.Step(unsealed(state), op)
		r.steps++
		if !ok {
			return false, state
		}

		// A read usually returns its argument, which then needs one digest instead of two.
		_, isSealed := state.(*sealed)
		if isSealed && leaves.ShareMemory(unsealed(state), next) {
			r.verify(state)
			return true, state
		}
		return true, r.seal(next)
	}

	p.Equal = func(a, b any) bool {
		isEqual := plain.Equal(unsealed(a), unsealed(b))
		if isEqual { // states that are wrongly kept apart only cost time
			r.verify(a)
			r.verify(b)
		}
		return isEqual
	}
	if plain.Identical != nil {
		p.Identical = func(a, b any) bool { return plain.Identical(unsealed(a), unsealed(b)) }
	}
	if plain.Hash != nil {
		p.Hash = func(state any) uint64 { return plain.Hash(unsealed(state)) }
	}
	return p
}

func (r *race) seal(state any) any {
	if !r.note(state) {
		return state
	}
	return &sealed{state, r.digest(state), r.steps}
}

func (r *race) verify(state any) {
	s, isSealed := state.(*sealed)
	if !isSealed || s.readAt == r.steps {
		return
	}
	if r.digest(s.state) != s.digest {
		panic(errModified)
	}
	s.readAt = r.steps
}

// digest reads a whole state. In a set of possible states it ignores their order, because a model may sort them to compare them, as etcd's does.
func (r *race) digest(state any) uint64 {
	digest, read := leaves.Digest(state, r.initial > 0)
	r.rivals.work += int64(read) // a leaf of a digest takes about as long as a call of Equal
	return digest
}
