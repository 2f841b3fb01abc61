package kv

import (
	"encoding/binary"
	"strings"

	"github.com/cespare/xxhash/v2"
	"github.com/tidwall/btree"
)

// lockNamesMax is the number of lock names that the store tells apart. A change needs a new format level.
const lockNamesMax = 1 << 16

// lockNames has the hash of each NAME that has had a contender NAME/RANDOM. It shows that an unmarked write with a token may come from a
// holder whose key is gone, and is no plain data. Such a write can come at any time, so no name is ever removed.
type lockNames struct {
	hashes *btree.Set[uint64]
	sum    setHash
}

func lockNameHash(key string) uint64 {
	name, _, _ := strings.CutLast(key, "/")
	return xxhash.Sum64String(name)
}

func (n *lockNames) isFull() bool { return n.hashes.Len() >= lockNamesMax }

// mayInclude reports whether a key may belong to a lock. A full set lacks the later names, so it rules out none.
func (n *lockNames) mayInclude(key string) bool {
	return n.isFull() || n.hashes.Contains(lockNameHash(key))
}

func (n *lockNames) add(hash uint64) {
	if !n.isFull() && !n.hashes.Contains(hash) {
		n.hashes.Insert(hash)
		n.sum += setHash(hash)
	}
}

// noteWrite adds the name of an item that a command with this head has stored, if it is a contender. The item may be nil.
func (n *lockNames) noteWrite(h Head, key string, item *Item) {
	if h.LockNames && item.role() == roleGuarded {
		n.add(lockNameHash(key))
	}
}

// noteEarlierLocks adds the names of the contenders from before format.LockNames. It walks the timers only once, because it then finds a name.
func (n *lockNames) noteEarlierLocks(t *timers) {
	if n.hashes.Len() > 0 || t.guarded == 0 {
		return
	}

	t.byEnd.Scan(func(next *timer) bool {
		if next.role == roleContender || next.role == roleGuarded {
			n.add(lockNameHash(next.key))
		}
		return true
	})
}

// write writes the names into a snapshot; see freeze.go.
func (n *lockNames) write(w *snapshotWriter) {
	b := binary.BigEndian.AppendUint32(make([]byte, 0, 8), uint32(n.hashes.Len()))
	w.write(b)
	n.hashes.Scan(func(hash uint64) bool {
		w.write(binary.BigEndian.AppendUint64(b[:0], hash))
		return w.err == nil
	})
}

// read reads the result of write into an empty set.
func (n *lockNames) read(r *snapshotReader) error {
	b, err := r.take(4)
	if err != nil {
		return err
	}
	count := binary.BigEndian.Uint32(b)
	if count > lockNamesMax {
		return r.damaged("the snapshot has %d lock names, must have at most %d", count, lockNamesMax)
	}

	for range count {
		b, err = r.take(8)
		if err != nil {
			return err
		}
		hash := binary.BigEndian.Uint64(b)
		if last, exists := n.hashes.Max(); exists && hash <= last {
			return r.damaged("lock names out of order: %016x follows %016x", hash, last)
		}
		n.add(hash)
	}
	return nil
}
