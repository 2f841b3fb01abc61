package lab

import (
	"io"
	"slices"
	"sync"

	"raftlab/node/internal/kv"
	"raftlab/raft"
)

// WriteRecorder is a Store that records the writes that it applied. raftlab compares these writes with the replies that
// clients received. raftlab cannot read the writes from the log, because a node deletes log entries after a snapshot.
type WriteRecorder struct {
	*kv.Store

	mu     sync.Mutex
	before raft.Index // entries up to this index are not recorded
	last   raft.Index
	writes []Write
	bytes  int

	memoryPeak int
}

// Write is a command that took effect.
type Write struct {
	Index raft.Index
	Term  raft.Term
	Op    kv.Op
	Key   string
	Value []byte // Put only
}

// RecordedBytesMax is the largest total size of the recorded keys and values in bytes.
const RecordedBytesMax = 16 << 20

// writeBytes is about the memory of a Write, and of the rounding of its key and value.
const writeBytes = 96

// NewWriteRecorder returns a WriteRecorder that applies entries to s.
func NewWriteRecorder(s *kv.Store) *WriteRecorder {
	return &WriteRecorder{Store: s, before: s.Applied(), last: s.Applied()}
}

// Apply applies the entry and records its command. It does not record commands without effect: the condition did not hold, or
// the idempotency key was used before.
func (r *WriteRecorder) Apply(e raft.Entry) any {
	applied := r.Store.Apply(e)
	result, ok := applied.(kv.Result)
	if !ok { // this build does not understand the entry
		return applied
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.last = e.Index
	if e.Type != raft.EntryCommand || !result.Done || result.Repeat {
		return applied
	}
	for _, w := range writesOf(e, result) {
		r.writes = append(r.writes, w)
		r.bytes += len(w.Key) + len(w.Value)
	}
	r.memoryPeak = max(r.memoryPeak, r.bytes+cap(r.writes)*writeBytes)
	for r.bytes > RecordedBytesMax {
		r.dropOldest()
	}
	return applied
}

// writesOf returns the writes of a command that took effect. A transaction can have several writes, all with the same index.
func writesOf(e raft.Entry, result kv.Result) (writes []Write) {
	if result.Txn == nil {
		c, err := kv.Decode(e.Data)
		if err != nil { // a tick of the leader is no write of a client
			return nil
		}
		return []Write{{Index: e.Index, Term: e.Term, Op: c.Op, Key: c.Key, Value: slices.Clone(c.Value)}}
	}
	t, err := kv.DecodeTxn(e.Data)
	if err != nil {
		return nil
	}
	for i, s := range t.Executed(result) {
		if s.Op == kv.Add {
			s.Op, s.Value = kv.Put, result.Txn.Steps[i].Value
		}
		if s.Op == kv.Put || s.Op == kv.Delete {
			writes = append(writes, Write{Index: e.Index, Term: e.Term, Op: s.Op, Key: s.Key, Value: s.Value})
		}
	}
	return writes
}

// dropOldest removes the older half of the recorded writes. It keeps or removes all writes of an entry.
func (r *WriteRecorder) dropOldest() {
	n := (len(r.writes) + 1) / 2
	for n < len(r.writes) && r.writes[n].Index == r.writes[n-1].Index {
		n++
	}
	r.before = r.writes[n-1].Index
	r.writes = slices.Clone(r.writes[n:])
	r.bytes = 0
	for _, w := range r.writes {
		r.bytes += len(w.Key) + len(w.Value)
	}
}

// Restore replaces the state of the store with a snapshot. Restore also deletes the recorded writes, because the snapshot does
// not list the writes that led to its state.
func (r *WriteRecorder) Restore(from io.Reader) error {
	if err := r.Store.Restore(from); err != nil {
		return err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.before, r.last = r.Applied(), r.Applied()
	r.writes, r.bytes = nil, 0
	return nil
}

// Writes returns the recorded writes in log order. The record covers the entries after index `before`, up to index `last`. The
// caller must not change the returned writes.
func (r *WriteRecorder) Writes() (writes []Write, before, last raft.Index) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clip(r.writes), r.before, r.last
}

// MemoryPeak returns the most memory that the record has needed, in bytes.
func (r *WriteRecorder) MemoryPeak() int64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	return int64(r.memoryPeak)
}
