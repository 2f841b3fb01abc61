package etcd

import (
	"cmp"
	"slices"
	"sort"
)

// outlook tells early whether the writes without a response can still lead to what later reads show.
//
// A read shows how often a key has been written and when last, so it says how many such writes the key needs by which revision. Each of
// them takes a revision that no response has. Without this count, the search would learn of a wrong choice only at the end of a stall.
type outlook struct {
	keys  map[string]*uncertainKey
	taken []int64 // the revisions of the writes with a response, sorted

	// A transaction writes several keys at one revision.
	extraWrites, extraWritesMax int64
}

// uncertainKey is a key that a request without a response may have written.
type uncertainKey struct {
	sightings []sighting // by revision
	changes   []change   // by requests with a response, by revision

	mayBeDeleted, mayBeLeased bool // by a request without a response
}

// sighting is what a read shows of a key at a revision. An absent key has no ModRevision.
type sighting struct {
	revision int64
	keyValue
	keys keyRange
}

type change struct {
	revision           int64
	isDelete, isLeased bool
}

func newOutlook(answered, unanswered []*Operation) *outlook {
	o := &outlook{keys: map[string]*uncertainKey{}}
	for _, op := range unanswered {
		o.noteUnanswered(op.Input.Txn)
	}
	for _, op := range answered {
		o.noteAnswered(op)
	}

	slices.Sort(o.taken)
	o.taken = slices.Compact(o.taken)
	for _, k := range o.keys {
		slices.SortStableFunc(k.sightings, func(a, b sighting) int { return cmp.Compare(a.revision, b.revision) })
		slices.SortStableFunc(k.changes, func(a, b change) int { return cmp.Compare(a.revision, b.revision) })
	}
	return o
}

func (s step) writtenKey() string {
	if s.Type == deleteStep {
		return s.Delete.Key
	}
	return s.Put.Key
}

func (o *outlook) noteUnanswered(t transaction) {
	extra := int64(-1)
	for _, s := range t.steps() {
		if s.Type == rangeStep {
			continue
		}
		extra++

		k := cmp.Or(o.keys[s.writtenKey()], &uncertainKey{})
		o.keys[s.writtenKey()] = k
		k.mayBeDeleted = k.mayBeDeleted || s.Type == deleteStep
		k.mayBeLeased = k.mayBeLeased || s.Put.LeaseID != 0
	}
	o.extraWrites += max(0, extra)
	o.extraWritesMax = max(o.extraWritesMax, extra)
}

func (o *outlook) noteAnswered(op *Operation) {
	in, out := &op.Input, &op.Output
	if in.Type == rangeType {
		o.noteRead(cmp.Or(max(0, in.Range.Revision), out.Revision), in.Range, out.Range)
		return
	}

	before := out.Revision
	if op.HasWritten() {
		before--
		o.taken = append(o.taken, out.Revision)
	}

	var written []string // a read of these keys shows no revision of the store
	for i, s := range in.Txn.branch(out.Txn.Failure) {
		k := o.keys[s.writtenKey()]
		switch {
		case s.Type == rangeStep:
			if s.Range.End == "" && !slices.Contains(written, s.Range.Start) {
				o.noteRead(before, s.Range, out.result(i))
			}
			continue
		case k == nil:
		case s.Type == putStep || out.result(i).Deleted > 0:
			k.changes = append(k.changes, change{out.Revision, s.Type == deleteStep, s.Put.LeaseID != 0})
		case !slices.Contains(written, s.Delete.Key):
			k.sightings = append(k.sightings, sighting{revision: before})
		}
		written = append(written, s.writtenKey())
	}
}

func (o *outlook) noteRead(revision int64, keys keyRange, r result) {
	isWhole := int64(len(r.KVs)) == r.Count
	for key, k := range o.keys {
		at := slices.IndexFunc(r.KVs, func(kv keyValue) bool { return kv.Key == key })
		switch {
		case at >= 0:
			k.sightings = append(k.sightings, sighting{revision, r.KVs[at], keys})
		case isWhole && keys.has(key):
			k.sightings = append(k.sightings, sighting{revision: revision})
		}
	}
}

func (keys keyRange) has(key string) bool {
	if keys.End == "" {
		return key == keys.Start
	}
	return keys.Start <= key && (keys.End == "\x00" || key < keys.End)
}

// need is the least number of writes without a response that a key must still get, up to a revision.
type need struct{ writes, by int64 }

// allows reports whether the needs of all keys after a snapshot fit into the revisions that no response has.
func (o *outlook) allows(s *snapshot) bool {
	var needs []need
	for key, k := range o.keys {
		_, held, _ := find(s.entries, key)
		n, isPossible := o.needOf(k, &held, s.revision)
		if !isPossible || n.writes > 0 && o.gaps(s.revision, n.by) == 0 {
			return false
		}
		if n.writes > 0 {
			needs = append(needs, n)
		}
	}

	slices.SortFunc(needs, func(a, b need) int { return cmp.Compare(a.by, b.by) })
	var writes int64
	for _, n := range needs {
		writes += n.writes
		gaps := o.gaps(s.revision, n.by)
		if writes > gaps+min(o.extraWrites, gaps*o.extraWritesMax) {
			return false
		}
	}
	return true
}

// gaps returns the number of revisions after one and up to another that no response has.
func (o *outlook) gaps(after, upTo int64) int64 {
	first, _ := slices.BinarySearch(o.taken, after+1)
	end, _ := slices.BinarySearch(o.taken, upTo+1)
	return upTo - after - int64(end-first)
}

// needOf compares the entry that a key has now, which is empty if it is absent, with its next sighting.
func (o *outlook) needOf(k *uncertainKey, held *entry, now int64) (n need, isPossible bool) {
	next := sort.Search(len(k.sightings), func(i int) bool { return k.sightings[i].revision >= now })
	if next == len(k.sightings) {
		return n, true
	}
	seen := k.sightings[next]
	n.by = cmp.Or(seen.ModRevision, seen.revision)
	if n.by <= now {
		return n, seen.shows(held, seen.keys)
	}

	// The requests with a response alone would leave this version.
	version := held.Version
	var puts int64 // since the last delete
	mayBeRevoked := k.mayBeLeased || held.lease != 0
	first := sort.Search(len(k.changes), func(i int) bool { return k.changes[i].revision > now })
	for _, c := range k.changes[first:] {
		if c.revision > n.by {
			break
		}
		version++
		puts++
		mayBeRevoked = mayBeRevoked || c.isLeased
		if c.isDelete {
			version, puts = 0, 0
		}
	}

	isPresent := seen.ModRevision != 0
	if isPresent {
		n.writes = o.gaps(n.by-1, n.by) // the last put
	}
	switch {
	case isPresent && seen.Version == 0: // older reports have no versions
		return n, true
	case seen.Version-version >= n.writes:
		n.writes = seen.Version - version
		return n, true
	}

	// The version is too high, so the key must be deleted first. One revocation can delete many keys, so it does not count.
	n.writes = max(n.writes, seen.Version-puts)
	if !mayBeRevoked {
		n.writes++
	}
	return n, k.mayBeDeleted || mayBeRevoked
}
