package sim

import (
	"errors"

	"raftlab/linearizability"
	"raftlab/node/internal/driver"
	"raftlab/raft"
)

func (p *Plan) memoryBudget() driver.MemoryBudget {
	b := driver.MemoryBudget{State: int64(p.Memory), DuringSnapshot: int64(p.Memory)}
	if p.CatchUp {
		b.CatchUp = 1 << 40 // no run reaches this
	}
	return b
}

// keyBytesMin is less than the memory that a key needs in addition to its text and its value.
const keyBytesMin = 100

// checkMemory checks that the data fits into the budget. It measures the data itself, and does not trust the estimate of the store.
func (w *world) checkMemory(m *simNode, e raft.Entry) {
	if w.plan.Memory == 0 {
		return
	}
	w.mark("memory-checked")
	size := 0
	all, _, _ := m.store.List("", "", numberMax)
	for _, entry := range all {
		size += keyBytesMin + len(entry.Key) + len(entry.Item.Value)
	}
	if size > w.plan.Memory {
		w.fail("memory", "%v has %d bytes of data after entry %d, but memory for only %d", m.id, size, e.Index, w.plan.Memory)
	}
}

// checkMemoryRefusal checks that deletes work although the memory is full.
func (w *world) checkMemoryRefusal(m *simNode, x *call, err error) {
	if !errors.Is(err, driver.ErrMemoryFull) {
		return
	}
	w.mark("memory-full")
	if x.kind == linearizability.Delete {
		w.fail("memory", "%v refused the delete #%d, because its memory is full", m.id, x.id)
	}
}

// checkCatchUp checks that a leader still has the entries after each snapshot that it sends. Only a full disk is a reason to drop them.
func (w *world) checkCatchUp(m *simNode) {
	r := m.raft()
	if !w.plan.CatchUp || r.Role() != raft.Leader || m.droppedTail {
		return
	}
	for _, other := range m.members.Members {
		p, _ := r.Progress(other.ID)
		if p.State != raft.StateSnapshot || p.Next > r.Snapshot().Index {
			continue
		}
		w.mark("snapshot-taken-during-a-transfer")
		if p.Next < r.FirstIndex() {
			w.fail("catch-up", "%v sends %v a snapshot up to entry %d, but its log begins only at entry %d", m.id, other.ID, p.Next-1, r.FirstIndex())
		}
	}
}
