package linearizability

import (
	"cmp"
	"slices"
	"sort"
	"time"
)

// proof says that the key had some content no later than `known`, and no earlier than `called`.
type proof struct {
	known, called time.Duration
	of            *valueUse // nil if the key was absent
}

// proofs lets the direct search skip the values that contradict nothing, which would otherwise take quadratic time.
type proofs struct {
	sorted []proof     // by `known`
	latest [][2]*proof // for each prefix of `sorted`, the two proofs with the highest `called`
}

func newProofs(list []proof) proofs {
	slices.SortFunc(list, func(a, b proof) int { return cmp.Compare(a.known, b.known) })
	p := proofs{sorted: list, latest: make([][2]*proof, len(list)+1)}
	for i := range list {
		top := p.latest[i]
		switch {
		case top[0] == nil || list[i].called > top[0].called:
			top = [2]*proof{&list[i], top[0]}
		case top[1] == nil || list[i].called > top[1].called:
			top[1] = &list[i]
		}
		p.latest[i+1] = top
	}
	return p
}

// between reports whether the key had another content after it first had the value, and before the value was last seen.
func (p proofs) between(l *valueUse) bool {
	n := sort.Search(len(p.sorted), func(i int) bool { return p.sorted[i].known >= l.last.Call })
	return slices.ContainsFunc(p.latest[n][:], func(other *proof) bool { return other != nil && other.of != l && other.called > l.first.Return })
}

// calledUntil returns the operations that were called no later than the given time. The list is in the order of the calls.
func calledUntil(ops []*Operation, at time.Duration) []*Operation {
	return ops[:sort.Search(len(ops), func(i int) bool { return ops[i].Call > at })]
}
