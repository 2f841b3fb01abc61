package anomaly

import (
	"cmp"
	"slices"
	"sort"
	"time"

	"raftlab/linearizability"
	"raftlab/linearizability/loss"
)

// The checker stops at one violation per key. This file compares every read with the last write before it, to tell which nodes return old
// values and which never do.

// readAfterWrite is a successful read, and the last write to its key that had been acknowledged when the read began.
type readAfterWrite struct {
	read, write *operation
	isStale     bool // the read returned something that the write had replaced
}

func (r readAfterWrite) miss() loss.Miss {
	return loss.Miss{Wrong: *r.read, Proof: *r.write, Write: *r.write}
}

func (r readAfterWrite) gap() time.Duration { return r.read.Call - r.write.Return }

// readsAfterWrites returns those of all keys, in the order of their replies.
func (t *Trace) readsAfterWrites() []readAfterWrite {
	if t.reads != nil {
		return t.reads
	}

	t.reads = []readAfterWrite{}
	for _, ofKey := range t.ByKey {
		t.reads = append(t.reads, writesOf(ofKey).pairWithReads(ofKey)...)
	}
	slices.SortFunc(t.reads, func(a, b readAfterWrite) int {
		return cmp.Or(cmp.Compare(a.read.Return, b.read.Return), cmp.Compare(a.read.ID, b.read.ID))
	})
	return t.reads
}

// ReadsThatMissAWrite returns each read of a value that an acknowledged write had replaced before the read began, the earliest first. The
// write may be lost, or the read stale.
func (t *Trace) ReadsThatMissAWrite() (misses []loss.Miss) {
	for _, r := range t.readsAfterWrites() {
		if r.isStale {
			misses = append(misses, r.miss())
		}
	}
	return misses
}

// chanceMax is the significance level of OnlyFollowersAreStale.
const chanceMax = 0.01

// OnlyFollowersAreStale reports whether the history rules out that the leader has served the stale reads.
//
// The lab knows only which node it asked. A follower may forward a read, and a client may follow a redirect. But if the leader served all
// reads, it wouldn't matter which node was asked. So no read at the leader may be stale, and so many at followers must be that chance
// doesn't explain it. A stale read is compared only with the reads that followed their writes at least as closely.
func (t *Trace) OnlyFollowersAreStale() bool {
	reads := slices.SortedStableFunc(slices.Values(t.readsAfterWrites()), func(a, b readAfterWrite) int {
		return cmp.Compare(a.gap(), b.gap())
	})

	chance := 1.0
	var atLeader, atFollowers float64
	for _, r := range reads {
		before := t.StatusBefore(*r.read)
		isInOneTerm := t.StatusBefore(*r.write).Term == before.Term && !t.Outdated(*r.read)

		switch {
		case !isInOneTerm: // an election gives stale reads other causes
		case before.Role == leaderRole && r.isStale:
			return false
		case before.Role == leaderRole:
			atLeader++
		case before.Role == followerRole:
			atFollowers++
			if r.isStale {
				chance *= atFollowers / (atFollowers + atLeader)
			}
		}
	}
	return chance < chanceMax
}

// keyWrites has the writes to one key that may have taken effect.
type keyWrites struct {
	acknowledged []*operation // in the order of their replies
	latest       []*operation // of the acknowledged writes up to each position, the one that took effect last, as far as that is known
	byContent    map[loss.Content][]*operation
}

func writesOf(ofKey []operation) keyWrites {
	w := keyWrites{byContent: map[loss.Content][]*operation{}}
	for i := range ofKey {
		op := &ofKey[i]
		if loss.Wrote(*op) {
			w.acknowledged = append(w.acknowledged, op)
		}
		if mayHaveWritten(*op) {
			w.byContent[loss.Left(*op)] = append(w.byContent[loss.Left(*op)], op)
		}
	}
	slices.SortStableFunc(w.acknowledged, func(a, b *operation) int { return cmp.Compare(a.Return, b.Return) })

	var latest *operation
	for _, op := range w.acknowledged {
		if latest == nil || cmp.Or(cmp.Compare(op.Index, latest.Index), cmp.Compare(op.Call, latest.Call)) > 0 {
			latest = op
		}
		w.latest = append(w.latest, latest)
	}
	return w
}

func mayHaveWritten(op operation) bool {
	return loss.Wrote(op) || !isRead(op) && !succeeded(op) && op.Outcome != linearizability.Failed
}

func (w keyWrites) pairWithReads(ofKey []operation) (reads []readAfterWrite) {
	for i := range ofKey {
		read := &ofKey[i]
		earlier := sort.Search(len(w.acknowledged), func(j int) bool { return !w.acknowledged[j].Before(read) })
		if isRead(*read) && succeeded(*read) && earlier > 0 {
			write := w.latest[earlier-1]
			reads = append(reads, readAfterWrite{read, write, w.hasReplaced(write, read)})
		}
	}
	return reads
}

// hasReplaced reports whether a write came after whatever left the content that a read returned.
func (w keyWrites) hasReplaced(write, read *operation) bool {
	old := loss.Left(*read)
	sources := w.byContent[old]

	switch {
	case old == loss.Left(*write):
		return false
	case old.Exists && len(sources) == 0: // no lag explains a value that nobody wrote
		return false
	case loss.Saw(*write, old):
		return true
	case hasOlderIndex(*read, *write): // if the value is newer all the same, it's the index that is wrong
		return !old.Exists || !write.Before(sources[0]) && sources[0].Index <= read.Index
	}

	mayLieBetween := func(source *operation) bool { return !source.Before(write) && !read.Before(source) }
	isFromFuture := old.Exists && read.Before(sources[0])
	return !isFromFuture && !slices.ContainsFunc(sources, mayLieBetween)
}

// hasOlderIndex reports whether a read has seen the log only up to an entry before that of a write.
func hasOlderIndex(read, write operation) bool { return 0 < read.Index && read.Index < write.Index }
