package client

import (
	"errors"
	"slices"
)

// round keeps one address from ending a call. Another program may listen there, or its node may not know a new token yet. Such a refusal is
// final only when the call has tried each address.
type round struct {
	addresses int
	tries     []try // the last one at each address; nil until an attempt fails
}

// try is an attempt that has not ended its call.
type try struct {
	answer  *answer // nil if there was none
	err     error
	current bool // it belongs to this round, and not to an earlier one
}

func (t try) refused() bool { return t.answer != nil && t.answer.isFinal(t.err) }

func (t try) fromOwnNode() bool {
	return t.answer != nil && t.answer.fromNode() && !t.answer.fromOtherCluster
}

// promises reports whether the address can serve the call later, although another node refuses the token.
func (t try) promises() bool {
	return t.fromOwnNode() && !t.refused() || errors.Is(t.err, errTokensUnread)
}

// pick returns the address for the next attempt. After a refusal, this is one that the round has not tried yet.
func (r *round) pick(preferred uint32) uint32 {
	if !r.isAfterRefusal() {
		return preferred
	}

	for r.tries[preferred].current { // judge begins a new round after the last address
		preferred = (preferred + 1) % uint32(r.addresses)
	}
	return preferred
}

func (r *round) isAfterRefusal() bool {
	return slices.ContainsFunc(r.tries, func(t try) bool { return t.current && t.refused() })
}

// judge records an attempt. If the call is over, judge returns the attempt that decides it.
func (r *round) judge(address uint32, a *answer, err error) (last try, over bool) {
	last = try{answer: a, err: err, current: true}
	if a != nil && a.isFinal(err) && a.speaksForCluster() {
		return last, true
	}

	if r.tries == nil {
		r.tries = make([]try, r.addresses)
	}
	r.tries[address] = last
	if slices.ContainsFunc(r.tries, func(t try) bool { return !t.current }) {
		return last, false
	}
	for i := range r.tries {
		r.tries[i].current = false
	}

	// A wrong token must show although a node is down. But the refusal of another program says nothing about a node that is down.
	byNode := slices.IndexFunc(r.tries, func(t try) bool { return t.refused() && t.fromOwnNode() })
	if byNode >= 0 {
		return r.tries[byNode], !slices.ContainsFunc(r.tries, try.promises)
	}
	return last, !slices.ContainsFunc(r.tries, func(t try) bool { return !t.refused() })
}

// mostTelling returns the attempt that best explains why the call has run out of time: the answer of a node, else any answer.
func (r *round) mostTelling(last try) try {
	tries := append([]try{last}, r.tries...)
	for _, tells := range []func(try) bool{try.promises, try.fromOwnNode, func(t try) bool { return t.answer != nil }} {
		if i := slices.IndexFunc(tries, tells); i >= 0 {
			return tries[i]
		}
	}
	return last
}
