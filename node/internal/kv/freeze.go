package kv

import (
	"bufio"
	"encoding/binary"
	"hash/crc32"
	"io"

	"raftlab/node/internal/format"
	"raftlab/raft"
)

// The snapshot of a store, all numbers big-endian:
//
//	magic     8  "raftlkv" and the version, 1, or 3 to 10
//	index     8  last applied entry
//	term      8  of that entry
//	chain     8  running hash over all applied entries
//	items     8  number of items
//	sessions  4  number of sessions, which are the remembered idempotency keys
//	clock     8  from version 4 on; see Tick
//	item:     key length 2, key, content type length 1, content type, index of the last write 8, value length 4, value
//	          in the order of the keys. From version 4 on, TTL 8 follows, and if it is not 0 also its end 8, which is 0 before its start,
//	          and from version 5 on the index 8 of the entry that made the timer, and from version 8 on the role 1
//	session:  index 8, term 8, flags 1, ModIndex of the written key 8, fingerprint 16, idempotency key length 1,
//	          idempotency key, in the order of the indexes. From version 3 on, length 4 and the TxnResult follow; the length is 0
//	          if the request was no transaction. From version 7 on, the request 8 follows, which is 0 without a ClientKey
//	traces:   from version 7 on: the number of full batches 1, these batches, and the open one. A batch has its last entry 8, which
//	          is 0 for the open one, the number of its traces 4, and the traces, 8 each and in order. From version 8 on, the
//	          number of batches has 4 bytes, and each batch ends with the number of its shares 4, and each owner 8 with its traces 4
//	locks:    from version 10 on: the number of lock names 4, and their hashes, 8 each and in order
//	hash      8  of the state; Restore computes the hash again and compares
//	crc       4  CRC32C of everything before it
//
// The version is the format level that a node needs to read the snapshot. It is 3 only if the state has a session of a transaction,
// 4 only if it has a key that expires, or a session with TxnResult.NotANumber, 5 only if a key was renewed or has kept its TTL,
// 6 only if it has a session with StepResult.Deleted, 7 only if it has a trace, or a session with a ClientKey or StepResult.Kept,
// 8 only if it has a key with a role, a trace with an owner, or a session with StepResult.TTL, 9 only if it has a key with roleGuarded,
// or a session with Result.Refusal or StepResult.Lock, and 10 only if it has a lock name.
// Each state has exactly one encoding, so all nodes write identical snapshots at the same index.
const (
	snapshotMagic = "raftlkv"

	snapshotHeadBytes = len(snapshotMagic) + 1 + 8 + 8 + 8 + 8 + 4
	sessionHeadBytes  = 8 + 8 + 1 + 8 + len(fingerprint{}) + 1
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Freeze returns a function that writes a snapshot of the current state. Later changes of the store do not affect this
// snapshot. Freeze is fast for any number of keys, because the snapshot and the store share their memory until the store
// changes. Any goroutine may call the returned function.
func (s *Store) Freeze() func(io.Writer) error {
	frozen := s.freeze()
	return func(to io.Writer) error { return frozen.write(to) }
}

// FreezeAt is like Freeze, for a caller that runs beside Apply: it also returns the last entry of the snapshot.
func (s *Store) FreezeAt() (Position, func(io.Writer) error) {
	frozen := s.freeze()
	return frozen.at, frozen.write
}

func (s *Store) freeze() *state {
	s.mu.Lock()
	defer s.mu.Unlock()
	frozen := s.copy()
	return &frozen
}

// level returns the lowest format level that can express the state.
func (f *state) level() format.Level {
	switch {
	case f.lockNames.hashes.Len() > 0:
		return format.LockNames
	case f.timers.guarded > 0, f.sessions.locks > 0:
		return format.Guarded
	case f.timers.stated > 0, f.sessions.ttls > 0, f.sessions.traces.haveOwners():
		return format.Explicit
	case f.sessions.named.Len() > 0, f.sessions.keeps > 0, f.sessions.traces.open.Len() > 0, len(f.sessions.traces.batches) > 0:
		return format.Strict
	case f.sessions.deletes > 0:
		return format.Prefixes
	case f.timers.apart > 0:
		return format.Renewals
	case f.timers.count > 0, f.sessions.badAdds > 0:
		return format.Expiry
	case f.sessions.txns > 0:
		return format.Transactions
	}
	return format.First
}

func (f *state) write(to io.Writer) error {
	level := f.level()
	w := snapshotWriter{out: bufio.NewWriterSize(to, 8<<10)}
	b := append(make([]byte, 0, 1<<10), snapshotMagic...)
	b = append(b, byte(level))
	b = binary.BigEndian.AppendUint64(b, uint64(f.at.Index))
	b = binary.BigEndian.AppendUint64(b, uint64(f.at.Term))
	b = binary.BigEndian.AppendUint64(b, f.chain.sum)
	b = binary.BigEndian.AppendUint64(b, uint64(f.items.Len()))
	b = binary.BigEndian.AppendUint32(b, uint32(f.sessions.byIndex.Len()))
	if level >= format.Expiry {
		b = binary.BigEndian.AppendUint64(b, uint64(f.timers.now))
	}
	w.write(b)
	f.items.Scan(func(key string, item *Item) bool {
		b = binary.BigEndian.AppendUint16(b[:0], uint16(len(key)))
		b = append(b, key...)
		b = append(b, byte(len(item.ContentType)))
		b = append(b, item.ContentType...)
		b = binary.BigEndian.AppendUint64(b, uint64(item.ModIndex))
		b = binary.BigEndian.AppendUint32(b, uint32(len(item.Value)))
		w.write(b)
		w.write(item.Value)
		if level >= format.Expiry {
			if b = binary.BigEndian.AppendUint64(b[:0], uint64(item.TTL())); item.timer != nil {
				b = binary.BigEndian.AppendUint64(b, uint64(item.timer.ends))
			}
			if item.timer != nil && level >= format.Renewals {
				b = binary.BigEndian.AppendUint64(b, uint64(item.timer.written))
			}
			if item.timer != nil && level >= format.Explicit {
				b = append(b, byte(item.timer.role))
			}
			w.write(b)
		}
		return w.err == nil
	})
	f.sessions.byIndex.Scan(func(_ raft.Index, s *session) bool {
		b = binary.BigEndian.AppendUint64(b[:0], uint64(s.first.Index))
		b = binary.BigEndian.AppendUint64(b, uint64(s.first.Term))
		b = append(b, s.first.flags())
		b = binary.BigEndian.AppendUint64(b, uint64(s.first.Current))
		b = append(b, s.fingerprint[:]...)
		b = append(b, byte(len(s.key)))
		b = append(b, s.key...)
		if level >= format.Transactions {
			var txn []byte
			if s.first.Txn != nil {
				txn = s.first.Txn.append(nil)
			}
			b = append(binary.BigEndian.AppendUint32(b, uint32(len(txn))), txn...)
		}
		if level >= format.Strict {
			b = binary.BigEndian.AppendUint64(b, uint64(s.request))
		}
		w.write(b)
		return w.err == nil
	})
	if level >= format.Strict {
		f.sessions.traces.write(&w, level)
	}
	if level >= format.LockNames {
		f.lockNames.write(&w)
	}
	w.write(binary.BigEndian.AppendUint64(b[:0], f.hash()))
	w.write(binary.BigEndian.AppendUint32(b[:0], w.crc))
	if w.err == nil {
		w.err = w.out.Flush()
	}
	return w.err
}

// snapshotWriter writes bytes and computes their checksum. snapshotWriter writes nothing more after an error.
type snapshotWriter struct {
	out *bufio.Writer
	crc uint32
	err error
}

func (w *snapshotWriter) write(b []byte) {
	if w.err == nil {
		w.crc = crc32.Update(w.crc, castagnoli, b)
		_, w.err = w.out.Write(b)
	}
}
