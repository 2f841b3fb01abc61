package etcd

import (
	"crypto/sha256"
	"encoding/binary"
)

// digest identifies a part of the store. That of several parts is the sum of theirs.
type digest [2]uint64

func (d *digest) add(other digest) {
	d[0] += other[0]
	d[1] += other[1]
}

func digestOf(key, text string, numbers ...int64) digest {
	data := make([]byte, 0, 128)
	for _, n := range numbers {
		data = binary.AppendVarint(data, n)
	}
	data = binary.AppendVarint(data, int64(len(key)))
	sum := sha256.Sum256(append(append(data, key...), text...))
	return digest{binary.BigEndian.Uint64(sum[:]), binary.BigEndian.Uint64(sum[8:])}
}

// visible is what the requests of a report can tell about the store. Two stores that agree in it give the same answer to each of them.
//
// After a stall, dozens of writes without a response have taken effect in an unknown order, and most are overwritten before a read. If
// the state had their values, their revisions or the past, each order would be another state.
type visible struct {
	values    map[write]bool
	revisions map[keyAt]bool         // that a read returns or a condition expects as the ModRevision
	readsAt   map[int64][]*Operation // the reads that ask for a revision
}

// keyAt is a key at a revision.
type keyAt struct {
	key      string
	revision int64
}

func (r Report) visible() *visible {
	v := &visible{values: map[write]bool{}, revisions: map[keyAt]bool{}, readsAt: map[int64][]*Operation{}}
	for _, op := range r {
		for _, c := range op.Input.Txn.Conditions {
			v.revisions[keyAt{c.Key, c.ExpectedRevision}] = true
		}
		if !op.IsAnswered() {
			continue
		}

		asked := op.Input.Range.Revision
		if op.Input.Type == rangeType && asked > 0 {
			v.readsAt[asked] = append(v.readsAt[asked], op)
		}
		for _, found := range append([]result{op.Output.Range}, op.Output.Txn.Results...) {
			for _, kv := range found.KVs {
				v.values[write{kv.Key, kv.Value}] = true
				v.revisions[keyAt{kv.Key, kv.ModRevision}] = true
			}
		}
	}
	return v
}

func (v *visible) newEntry(kv keyValue, lease int64) *entry {
	e := &entry{keyValue: kv, lease: lease}
	if !v.values[write{kv.Key, kv.Value}] {
		kv.Value = unread
	}
	if !v.revisions[keyAt{kv.Key, kv.ModRevision}] {
		kv.ModRevision = 0
	}
	e.digest = digestOf(kv.Key, kv.Value.Value, int64(kv.Value.Hash), kv.ModRevision, kv.Version, lease)
	return e
}

// unread stands for each value that no read returns. No real value has both fields.
var unread = value{Value: "unread", Hash: 1}

// newSnapshot returns the revision after a snapshot.
func (v *visible) newSnapshot(before *snapshot, entries []*entry) *snapshot {
	s := &snapshot{revision: before.revision + 1, entries: entries, before: before, refusedReads: before.refusedReads}
	for i, read := range v.readsAt[s.revision] {
		if !read.Output.Range.shows(entries, read.Input.Range) {
			s.refusedReads.add(digestOf("", "", s.revision, int64(i)))
		}
	}

	s.digest = s.refusedReads
	for _, e := range entries {
		s.digest.add(e.digest)
	}
	return s
}
