package kv

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"github.com/cespare/xxhash/v2"
	"github.com/tidwall/btree"

	"raftlab/node/internal/format"
	"raftlab/raft"
)

// Other clients can push a session out of the store within a second, and nothing in a request without Since tells that it is a retry. So a
// strict request without Since also leaves a trace of 8 bytes. A retry that finds only its trace is refused.
//
// No load removes a trace. Only DropTraces does, which the leader proposes when a batch of traces is old enough. While all batches are
// full, the store refuses the requests that need a new trace.

// A batch has batchPerSession traces for each session, so the store has at most a million. A change needs a new format level.
const (
	batchPerSession = 5
	batchesMax      = 20
)

// ErrTracesFull is the result of a strict command without Since that was refused, because the store has no room for its trace.
var ErrTracesFull = errors.New("kv: too many recent idempotency keys without Since")

// requestID identifies a request with its idempotency key, whichever caller has sent it. It is never 0. A collision can only refuse a
// request.
type requestID uint64

func requestIDOf(key string, f fingerprint) requestID {
	var digest xxhash.Digest
	digest.Reset()
	digest.Write(f[:])
	digest.WriteString(key)
	return requestID(max(digest.Sum64(), 1))
}

// traces is a set of requests. Only the newest ones are in a tree, because a sorted slice needs half the memory.
type traces struct {
	open    *btree.Set[requestID]
	batches []batch // the oldest first; copies of the state share this slice, so it is never changed in place
	sum     setHash
}

// batch has the traces of the entries up to `last`. A batch never changes.
type batch struct {
	last   raft.Index
	sorted []requestID
}

func (b batch) sum() setHash {
	sum := setHash(b.last)
	for _, id := range b.sorted {
		sum += setHash(id)
	}
	return sum
}

func (t *traces) count() int {
	count := t.open.Len()
	for _, b := range t.batches {
		count += len(b.sorted)
	}
	return count
}

func (t *traces) full() bool { return len(t.batches) >= batchesMax }

func (t *traces) has(id requestID) bool {
	return t.open.Contains(id) || slices.ContainsFunc(t.batches, func(b batch) bool {
		_, found := slices.BinarySearch(b.sorted, id)
		return found
	})
}

// add adds the trace of the entry at `index`, which must be new.
func (t *traces) add(id requestID, index raft.Index, batchSize int) {
	t.open.Insert(id)
	t.sum += setHash(id)
	if t.open.Len() < batchSize {
		return
	}

	t.batches = append(slices.Clip(t.batches), batch{last: index, sorted: t.open.Keys()})
	t.sum += setHash(index)
	t.open = new(btree.Set[requestID])
}

func (t *traces) drop(upTo raft.Index) {
	for len(t.batches) > 0 && t.batches[0].last <= upTo {
		t.sum -= t.batches[0].sum()
		t.batches = slices.Clone(t.batches[1:])
	}
}

// write writes the traces into a snapshot. The open ones come last, as a batch with the index 0.
func (t *traces) write(w *snapshotWriter) {
	b := []byte{byte(len(t.batches))}
	w.write(b)
	for _, next := range append(slices.Clip(t.batches), batch{sorted: t.open.Keys()}) {
		b = binary.BigEndian.AppendUint64(b[:0], uint64(next.last))
		b = binary.BigEndian.AppendUint32(b, uint32(len(next.sorted)))
		for _, id := range next.sorted {
			b = binary.BigEndian.AppendUint64(b, uint64(id))
		}
		w.write(b)
	}
}

func (r *snapshotReader) traces(t *traces, end raft.Index) error {
	b, err := r.take(1)
	if err != nil {
		return err
	}
	batches := int(b[0])
	if batches > batchesMax {
		return r.damaged("the snapshot has %d batches of traces, must have at most %d", batches, batchesMax)
	}

	var previous raft.Index
	for range batches {
		next, err := r.batch()
		if err != nil {
			return err
		}
		if next.last <= previous || next.last > end || len(next.sorted) == 0 {
			return r.damaged("a batch of %d traces ends at entry %d, the previous one at entry %d, and the snapshot at entry %d",
				len(next.sorted), next.last, previous, end)
		}
		t.batches, previous = append(t.batches, next), next.last
		t.sum += next.sum()
	}

	open, err := r.batch()
	if err != nil {
		return err
	}
	if open.last != 0 {
		return r.damaged("the open batch of traces has the index %d, must have 0", open.last)
	}
	for _, id := range open.sorted {
		t.open.Load(id)
	}
	t.sum += open.sum()
	return nil
}

func (r *snapshotReader) batch() (batch, error) {
	b, err := r.take(8 + 4)
	if err != nil {
		return batch{}, err
	}
	last, size := raft.Index(binary.BigEndian.Uint64(b)), binary.BigEndian.Uint32(b[8:])
	if size > batchPerSession*SessionsMax {
		return batch{}, r.damaged("a batch has %d traces, must have at most %d", size, batchPerSession*SessionsMax)
	}

	sorted := make([]requestID, size)
	var previous requestID
	for i := range sorted {
		b, err = r.take(8)
		if err != nil {
			return batch{}, err
		}
		sorted[i] = requestID(binary.BigEndian.Uint64(b))
		if sorted[i] <= previous {
			return batch{}, r.damaged("traces out of order: %016x follows %016x", sorted[i], previous)
		}
		previous = sorted[i]
	}
	return batch{last, sorted}, nil
}

// DropTraces is the command with which a leader frees old traces. It requires format level format.Strict on every node.
type DropTraces struct {
	UpTo raft.Index // the batches that end at this entry or before it
}

// AppendBinary appends the encoding: format.Strict and kindDropTraces (1 byte each), then UpTo (8 bytes, big-endian).
func (d DropTraces) AppendBinary(b []byte) ([]byte, error) {
	return binary.BigEndian.AppendUint64(append(b, byte(format.Strict), kindDropTraces), uint64(d.UpTo)), nil
}

func decodeDropTraces(b []byte) (*DropTraces, error) {
	if len(b) != 2+8 || Level(b) != format.Strict {
		return nil, fmt.Errorf("%w: a command that drops traces must have 10 bytes and the format level %d", ErrMalformed, format.Strict)
	}
	return &DropTraces{UpTo: raft.Index(binary.BigEndian.Uint64(b[2:]))}, nil
}

// Traces returns the number of traces, its limit, and the last entry of each full batch, the oldest first.
func (s *Store) Traces() (count, limit int, batches []raft.Index) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	for _, b := range s.sessions.traces.batches {
		batches = append(batches, b.last)
	}
	return s.sessions.traces.count(), batchesMax * batchPerSession * s.sessions.max, batches
}
