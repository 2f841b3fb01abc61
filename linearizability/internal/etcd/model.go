package etcd

import (
	"slices"
	"strings"

	"github.com/anishathalye/porcupine"

	"raftlab/linearizability"
)

// Report is all operations of a test. That with the index i belongs to the linearizability.Operation with the ID i+1.
type Report []*Operation

func (r Report) at(input any) *Operation { return r[input.(linearizability.Operation).ID-1] }

// store is the state of etcd. It never changes.
type store struct {
	*snapshot
	visible   *visible
	compacted int64
	leases    []int64 // sorted
}

// snapshot is the keys at one revision.
type snapshot struct {
	revision int64
	entries  []*entry // sorted by key
	before   *snapshot

	digest       digest // of all that is visible in this snapshot and the earlier ones
	refusedReads digest // of the reads that ask for one of these revisions, and do not show it
}

type entry struct {
	keyValue
	lease  int64
	digest digest
}

const firstRevision = 1

// Model returns the specification of the whole store, for linearizability.CheckModel.
func (r Report) Model() porcupine.Model {
	empty := store{snapshot: &snapshot{revision: firstRevision}, visible: r.visible(), compacted: -1} // etcd can compact revision 0
	return porcupine.Model{
		Init: func() any { return empty },
		Hash: func(state any) uint64 { return state.(store).digest[0] + uint64(state.(store).revision) },
		Equal: func(a, b any) bool {
			s, t := a.(store), b.(store)
			return s.revision == t.revision && s.digest == t.digest && s.compacted == t.compacted && slices.Equal(s.leases, t.leases)
		},
		Step: func(state, input, output any) (bool, any) {
			op := r.at(input)
			var out *response
			if output.(linearizability.Result).Outcome == linearizability.OK {
				out = &op.Output
			}

			s := state.(store)
			isNear := out == nil || !op.hasRevision() || out.Revision == s.revision || out.Revision == s.revision+1
			if !isNear || !s.apply(&op.Input, out) {
				return false, state
			}
			return out == nil || !op.hasRevision() || out.Revision == s.revision, s
		},
	}
}

// apply changes a copy of the state, and reports whether the response is possible, apart from its revision. A nil response is unknown.
func (s *store) apply(in *request, out *response) bool {
	switch in.Type {
	case rangeType:
		past, exists := s.at(in.Range.Revision)
		return exists && (out == nil || out.Range.shows(past.entries, in.Range))
	case txnType:
		return s.transact(in.Txn, out)
	case grantType:
		at, exists := slices.BinarySearch(s.leases, in.LeaseGrant.LeaseID)
		if !exists && in.LeaseGrant.LeaseID != 0 { // a client without a response has no ID
			s.leases = slices.Insert(slices.Clone(s.leases), at, in.LeaseGrant.LeaseID)
		}
	case revokeType:
		revoked := in.LeaseRevoke.LeaseID
		s.leases = slices.DeleteFunc(slices.Clone(s.leases), func(lease int64) bool { return lease == revoked })
		left := slices.DeleteFunc(slices.Clone(s.entries), func(e *entry) bool { return e.lease == revoked && revoked != 0 })
		if len(left) < len(s.entries) {
			s.snapshot = s.visible.newSnapshot(s.snapshot, left)
		}
	case compactType:
		return s.compact(in.Compact.Revision, out)
	}
	return true
}

// at returns the keys at a revision, which is the present one unless it is positive.
func (s *store) at(revision int64) (past *snapshot, exists bool) {
	past = s.snapshot
	if revision <= 0 {
		return past, true
	}
	if revision > s.revision || revision < s.compacted {
		return nil, false
	}
	for past.revision > revision {
		past = past.before
	}
	return past, true
}

func (s *store) compact(revision int64, out *response) bool {
	switch {
	case revision <= s.compacted:
		return out == nil || strings.Contains(out.ClientError, "compacted")
	case revision > s.revision:
		return out == nil || strings.Contains(out.ClientError, "future")
	}
	s.compacted = revision
	return out == nil || out.ClientError == ""
}

// find returns the place of a key, and its entry. That of an absent key is empty.
func find(entries []*entry, key string) (at int, e entry, exists bool) {
	at, exists = slices.BinarySearchFunc(entries, key, func(e *entry, key string) int { return strings.Compare(e.Key, key) })
	if exists {
		e = *entries[at]
	}
	return at, e, exists
}

func (c condition) holds(entries []*entry) bool {
	_, e, _ := find(entries, c.Key)
	if c.ExpectedVersion > 0 {
		return e.Version == c.ExpectedVersion
	}
	return e.ModRevision == c.ExpectedRevision
}

// transact executes the steps of a transaction. All its writes get one revision, and each step sees the earlier ones.
func (s *store) transact(t transaction, out *response) bool {
	hasFailed := slices.ContainsFunc(t.Conditions, func(c condition) bool { return !c.holds(s.entries) })
	if out != nil && out.Txn.Failure != hasFailed {
		return false
	}

	entries := slices.Clone(s.entries)
	hasWritten := false
	for i, step := range t.branch(hasFailed) {
		switch step.Type {
		case rangeStep:
			if out != nil && !out.result(i).shows(entries, step.Range) {
				return false
			}
		case putStep:
			if step.Put.LeaseID != 0 && !slices.Contains(s.leases, step.Put.LeaseID) {
				return false
			}
			at, old, exists := find(entries, step.Put.Key)
			if !exists {
				entries = slices.Insert(entries, at, nil)
			}
			entries[at] = s.visible.newEntry(keyValue{step.Put.Key, step.Put.Value, s.revision + 1, old.Version + 1}, step.Put.LeaseID)
			hasWritten = true
		case deleteStep:
			at, _, exists := find(entries, step.Delete.Key)
			if out != nil && (out.result(i).Deleted > 0) != exists {
				return false
			}
			if exists {
				entries = slices.Delete(entries, at, at+1)
				hasWritten = true
			}
		}
	}

	if hasWritten {
		s.snapshot = s.visible.newSnapshot(s.snapshot, entries)
	}
	return true
}

// result returns the result of a step, or an empty one if the response lacks it.
func (out *response) result(step int) result {
	if step >= len(out.Txn.Results) {
		return result{}
	}
	return out.Txn.Results[step]
}

// shows reports whether the result is that of a range of the entries.
func (r result) shows(entries []*entry, keys keyRange) bool {
	found, count := keys.of(entries)
	return r.Count == count && slices.EqualFunc(r.KVs, found, func(got keyValue, e *entry) bool { return got.shows(e, keys) })
}

// of returns the entries in the range up to its limit, and the number of all.
func (keys keyRange) of(entries []*entry) (found []*entry, count int64) {
	from, _, exists := find(entries, keys.Start)
	to := from
	switch {
	case keys.End == "\x00":
		to = len(entries)
	case keys.End != "":
		to, _, _ = find(entries, keys.End)
	case exists:
		to++
	}

	found = entries[from:max(from, to)]
	count = int64(len(found))
	if keys.Limit > 0 {
		found = found[:min(keys.Limit, count)]
	}
	return found, count
}

func (kv keyValue) shows(e *entry, keys keyRange) bool {
	want := e.keyValue
	if keys.KeysOnly {
		want.Value = value{}
	}
	if kv.Version == 0 { // older reports have none
		want.Version = 0
	}
	return kv == want
}
