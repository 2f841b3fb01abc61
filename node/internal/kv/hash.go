package kv

import (
	"encoding/binary"

	"github.com/cespare/xxhash/v2"

	"raftlab/raft"
)

// chain is a running hash over all applied entries. For each entry, the new sum is the hash of the previous sum, the entry and
// its result. If two nodes have equal sums at the same index, they applied the same entries with the same results, unless the
// 64-bit hashes collide.
type chain struct{ sum uint64 }

func (c *chain) add(e raft.Entry, r Result) {
	var head [8 + 8 + 8 + 1 + 8 + 1]byte
	binary.BigEndian.PutUint64(head[0:], c.sum)
	binary.BigEndian.PutUint64(head[8:], uint64(e.Index))
	binary.BigEndian.PutUint64(head[16:], uint64(e.Term))
	head[24] = byte(e.Type)
	binary.BigEndian.PutUint64(head[25:], uint64(r.Current))
	for i, is := range [...]bool{r.Done, r.Existed, r.Err != nil, r.Repeat, r.Err == ErrKeyReused, r.Err == ErrKeyForgotten} {
		if is {
			head[33] |= 1 << i
		}
	}
	var digest xxhash.Digest
	digest.Reset()
	digest.Write(head[:])
	digest.Write(e.Data)
	c.sum = digest.Sum64()
}

// setHash is the hash of a set: the sum of the hashes of its elements. When an element is added or removed, one addition or
// subtraction updates the hash. Restore computes the hash again, to detect a damaged snapshot.
type setHash uint64

// itemSum returns the hash of a key and its item. The input of the hash contains the lengths, so two different items never have
// the same input.
func itemSum(key string, item *Item) setHash {
	var head [8 + 2 + 1]byte
	binary.BigEndian.PutUint64(head[0:], uint64(item.ModIndex))
	binary.BigEndian.PutUint16(head[8:], uint16(len(key)))
	head[10] = byte(len(item.ContentType))
	var digest xxhash.Digest
	digest.Reset()
	digest.Write(head[:])
	digest.WriteString(key)
	digest.WriteString(item.ContentType)
	digest.Write(item.Value)
	return setHash(digest.Sum64()) + item.timer.sum()
}

// hash returns the hash of the whole state: the applied entries, the items, the clock, the sessions, the traces and the lock names.
func (s *state) hash() uint64 {
	var b [24]byte
	binary.BigEndian.PutUint64(b[0:], s.chain.sum)
	binary.BigEndian.PutUint64(b[8:], uint64(s.itemsSum)+uint64(s.timers.now))
	binary.BigEndian.PutUint64(b[16:], uint64(s.sessions.sum+s.sessions.traces.sum+s.lockNames.sum))
	return xxhash.Sum64(b[:])
}

// recentHashes has the hash of the state after each of the last 256 entries, and after every 256th of the last 65,536 entries.
// Nodes compare the hashes to detect that their states differ.
type recentHashes struct{ last, steps [recentMax]hashAfter }

const recentMax = 256

type hashAfter struct {
	index raft.Index
	hash  uint64
}

func (r *recentHashes) add(index raft.Index, hash uint64) {
	r.last[index%recentMax] = hashAfter{index, hash}
	if index%recentMax == 0 {
		r.steps[index/recentMax%recentMax] = hashAfter{index, hash}
	}
}

// HashAfter returns the hash of the state after the entry at index. ok is false if the store no longer has this hash.
func (s *Store) HashAfter(index raft.Index) (hash uint64, ok bool) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	for _, at := range [...]hashAfter{s.recent.last[index%recentMax], s.recent.steps[index/recentMax%recentMax]} {
		if at.index == index && index > 0 {
			return at.hash, true
		}
	}
	return 0, false
}
