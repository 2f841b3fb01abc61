package transactions

import (
	"math"
	"slices"
)

// Changed reports whether a write has certainly taken effect: its transaction committed, or a committed transaction read a value. Without
// such a write, a database that ignores every request keeps every level.
func (h *History) Changed() bool {
	for t := range int32(len(h.txns)) {
		if h.txns[t].outcome != Committed {
			continue
		}
		for _, o := range h.transaction(t).Operations {
			if o.Kind != ReadEmpty && (o.Kind != ReadList || len(o.List) > 0) {
				return true
			}
		}
	}
	return false
}

// Observed reports whether a read has tested a write of another transaction: it shows such a write, or it began after a write of its key
// had been acknowledged. Without such a read, a database that discards every transaction at its commit keeps every level.
func (h *History) Observed() bool {
	acknowledged := slices.Repeat([]int64{math.MaxInt64}, len(h.keys))
	lastRead := slices.Repeat([]int64{math.MinInt64}, len(h.keys))
	for t, x := range h.txns {
		if x.outcome != Committed {
			continue
		}
		ops, _ := h.operations(int32(t))
		own := map[int32]int{} // the number of writes to each key so far
		for _, o := range ops {
			switch {
			case o.kind == Append || o.kind == Write:
				own[o.key]++
				acknowledged[o.key] = min(acknowledged[o.key], x.end)
			case o.kind == ReadValue && own[o.key] == 0, len(h.list(o)) > own[o.key]:
				return true
			case o.kind != ReadValue: // a read of the own write to a register hides all others
				lastRead[o.key] = max(lastRead[o.key], x.call)
			}
			if acknowledged[o.key] < lastRead[o.key] {
				return true
			}
		}
	}
	return false
}
