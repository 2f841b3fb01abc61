package anomaly

import (
	"slices"

	"raftlab/linearizability"
	"raftlab/linearizability/loss"
)

// A write that takes effect twice brings an old value back, which looks like a stale read or a lost write. This file tells it from those.

// DuplicateOf returns the write of a violation that has taken effect more than once, with its log indexes. It needs replies that tell
// the index of a value.
//
// A store that merely reports wrong indexes shows several too. So the client must have repeated the write, or its value must have come
// back with a later index than the write that had replaced it.
func (t *Trace) DuplicateOf(v Violation) (write operation, indexes []uint64, found bool) {
	m, isMiss := t.MissOf(v)
	for _, id := range v.Operations {
		write = t.WriteOf(t.ByID[id])
		if write.Kind != linearizability.Put && write.Kind != linearizability.CAS {
			continue
		}

		indexes = t.indexesOf(write)
		cameBack := isMiss && id == m.Wrong.ID && 0 < m.Write.Index && m.Write.Index < m.Wrong.Version
		if len(indexes) > 1 && (write.Attempts > 1 || cameBack) && t.Divergence() == nil {
			return write, indexes, true
		}
	}
	return operation{}, nil, false
}

// indexesOf returns each index that its reply or a read gives to a write, in order.
func (t *Trace) indexesOf(write operation) (indexes []uint64) {
	if loss.Wrote(write) && write.Index > 0 {
		indexes = append(indexes, write.Index)
	}
	for _, op := range t.ByKey[write.Key] {
		if isRead(op) && op.Version > 0 && loss.Saw(op, loss.Left(write)) {
			indexes = append(indexes, op.Version)
		}
	}

	slices.Sort(indexes)
	return slices.Compact(indexes)
}
