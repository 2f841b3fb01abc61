package judge

import (
	"cmp"
	"math"
	"slices"
	"sort"

	"raftlab/internal/history/calls"
)

// Positions grow with time. So each position in an answer is also a claim about time, which the other operations can refute: the feed
// had reached this position when the answer came.

// mark is a position with the operation that shows it.
type mark struct {
	op       *operation
	position calls.Number
}

// endless is beyond each position.
const endless = calls.Number(math.MaxUint64)

// floors are positions that the feed had reached when their operations returned. Both the times and the positions rise.
type floors []mark

func rising(marks []mark) (list floors) {
	for _, m := range slices.SortedStableFunc(slices.Values(marks), func(a, b mark) int { return cmp.Compare(a.op.Return, b.op.Return) }) {
		if len(list) == 0 || m.position > list[len(list)-1].position {
			list = append(list, m)
		}
	}
	return list
}

// before returns the highest position that an answer had shown before the operation began. Without such an answer, the mark is empty.
func (list floors) before(op *operation) mark {
	i := sort.Search(len(list), func(i int) bool { return !list[i].op.Before(op) })
	if i == 0 {
		return mark{}
	}
	return list[i-1]
}

// ceilings are positions that the feed had not passed when their operations began, in the order of these calls.
type ceilings []mark

func newCeilings(marks []mark) ceilings {
	list := slices.SortedStableFunc(slices.Values(marks), func(a, b mark) int { return cmp.Compare(a.op.Call, b.op.Call) })
	for i := len(list) - 2; i >= 0; i-- {
		list[i].position = min(list[i].position, list[i+1].position)
	}
	return list
}

// after returns a position that the feed had not passed when the operation returned.
func (list ceilings) after(op *operation) calls.Number {
	i := sort.Search(len(list), func(i int) bool { return op.Before(list[i].op) })
	if i == len(list) {
		return endless
	}
	return list[i].position
}

// checkClaims checks that no stream and no read has returned a position that a later change has got. A gap would hide this change.
func (f *feed) checkClaims() {
	reached := rising(f.claims)
	reported := map[*operation]bool{}
	for _, c := range f.changes {
		claim := reached.before(c.op)
		if c.entry == nil || claim.op == nil || claim.position < c.entry.position || reported[claim.op] {
			continue
		}
		reported[claim.op] = true
		f.add("future-position", c.op, []*operation{claim.op},
			"a position lay in the future: %s returned position %d, although %s began %s later, "+
				"and has position %d", brief(claim.op), claim.position, brief(c.op), claim.op.Gap(c.op), c.entry.position)
	}
}
