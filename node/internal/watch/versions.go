package watch

import (
	"slices"

	"github.com/tidwall/btree"

	"raftlab/node/internal/kv"
	"raftlab/raft"
)

// versions has the items that writes have replaced, so that listings and watchers can read the state after an earlier entry. Each item is
// there once, however many readers need it. Hub.mu guards all fields.
//
// The recent versions are complete, and do not depend on any reader: every node can serve every index from `floor` on. An older version
// is spared as long as a bookmark shows that a reader has yet to reach it. So a long listing outlasts writes to other keys, and its own.
type versions struct {
	// bytesMax is the room for the spared versions. The recent ones get what those leave, but at least half as much.
	bytesMax     int64
	byKey        *btree.BTreeG[kv.Version] // has the spared versions, and the recent ones that a reader may have needed
	recent       versionQueue
	spared       versionQueue
	floor        raft.Index // the queues have every item that an entry after this one has replaced
	lastReplaced raft.Index // the latest entry that has overwritten or deleted a key
	bookmarks    bookmarks
}

// version is an element of a versionQueue.
type version struct {
	kv.Version
	isIndexed bool // versions.byKey has it
}

// versionQueue has versions in the order in which they were replaced.
type versionQueue struct {
	list  []version
	bytes int64
}

func (q *versionQueue) push(v version) {
	q.list = append(q.list, v)
	q.bytes += itemBytes(v.Key, v.Item)
}

func (q *versionQueue) pop() version {
	oldest := q.list[0]
	q.list[0] = version{}
	q.list = q.list[1:]
	q.bytes -= itemBytes(oldest.Key, oldest.Item)
	return oldest
}

func itemBytes(key string, item *kv.Item) int64 { return changeBytes + int64(len(key)+len(item.Value)) }

func newVersions(bytesMax int64, floor raft.Index) versions {
	return versions{bytesMax: bytesMax, byKey: kv.NewVersions(), floor: floor, bookmarks: newBookmarks(bytesMax / 8)}
}

// asOf returns the keys after the entry `at`, as far as their versions are left. The store must not have moved on from `current`.
func (v *versions) asOf(current kv.View, at raft.Index) kv.View {
	if at == current.At.Index {
		return current
	}

	for i := len(v.recent.list) - 1; i >= 0 && v.recent.list[i].Until > at; i-- {
		v.index(&v.recent.list[i])
	}
	return current.AsOf(at, v.byKey.Copy())
}

func (v *versions) index(old *version) {
	if !old.isIndexed {
		v.byKey.Set(old.Version)
		old.isIndexed = true
	}
}

// record keeps the items that the entry at `index` has replaced. A state does not show a renewal.
func (v *versions) record(index raft.Index, changes []kv.Change) {
	for _, c := range changes {
		if c.Prefix || c.Old != nil && !c.Renewed {
			v.lastReplaced = index
		}

		switch {
		case c.Prefix:
			v.recordTree(index, c.Key, c.Before)
		case c.Old != nil && !c.Renewed:
			v.add(kv.Version{Key: c.Key, Item: c.Old, Until: index})
		}
	}
}

// recordTree keeps the keys of a deleted prefix. The state machine waits meanwhile, so a tree that cannot fit is given up at once.
func (v *versions) recordTree(index raft.Index, prefix string, before *kv.View) {
	var bytes int64
	before.Ascend(prefix, "", func(key string, item *kv.Item) bool {
		bytes += itemBytes(key, item)
		return bytes <= v.bytesMax
	})

	if bytes > v.bytesMax {
		v.floor = index
		v.bookmarks.dropAll(func(b *bookmark) bool { return b.awaitsKeysBelow(prefix) })
		return
	}
	before.Ascend(prefix, "", func(key string, item *kv.Item) bool {
		v.add(kv.Version{Key: key, Item: item, Until: index})
		return true
	})
}

func (v *versions) add(replaced kv.Version) {
	if replaced.Item.ModIndex == replaced.Until { // one transaction has written and replaced it
		return
	}

	// Most versions are never read, so they get their place in byKey only if the node has a reader.
	old := version{Version: replaced}
	if v.bookmarks.sorted.Len() > 0 {
		v.index(&old)
	}

	v.recent.push(old)
	for v.recent.bytes > max(v.bytesMax-v.spared.bytes, v.bytesMax/2) {
		v.retireOldest()
	}
}

// expire gives up the recent versions that were replaced up to an entry, and the spared ones that no reader awaits any more.
func (v *versions) expire(upTo raft.Index) {
	for len(v.recent.list) > 0 && v.recent.list[0].Until <= upTo {
		v.retireOldest()
	}
	v.freePassed()
}

// retireOldest takes a version out of the recent ones.
func (v *versions) retireOldest() {
	oldest := v.recent.pop()
	v.floor = max(v.floor, oldest.Until)
	v.spareOrFree(oldest)

	if v.spared.bytes > v.bytesMax+v.bytesMax/8 { // the excess keeps the walks over all spared versions rare
		v.shrinkSpared()
	}
}

func (v *versions) spareOrFree(old version) {
	for range v.bookmarks.awaiting(old.Version) {
		v.index(&old)
		v.spared.push(old)
		return
	}
	if old.isIndexed {
		v.byKey.Delete(old.Version)
	}
}

// freePassed frees the spared versions that no reader awaits any more.
func (v *versions) freePassed() {
	candidates := v.spared.list
	v.spared = versionQueue{}
	for _, old := range candidates {
		v.spareOrFree(old)
	}
}

// shrinkSpared takes the bookmarks from readers until the spared versions fit.
func (v *versions) shrinkSpared() {
	for v.freePassed(); v.spared.bytes > v.bytesMax; v.freePassed() {
		sample := v.spared.sample()
		v.bookmarks.evictForVersions(sample, int(int64(len(sample))*v.bytesMax/v.spared.bytes))
	}
}

// sampleSize limits the time to find the costliest readers.
const sampleSize = 256

// sample returns versions that each stand for the same share of the memory. A large one is there several times.
func (q *versionQueue) sample() (sample []kv.Version) {
	share := max(q.bytes/sampleSize, 1)
	var bytes int64
	for _, v := range q.list {
		bytes += itemBytes(v.Key, v.Item)
		sample = append(sample, slices.Repeat([]kv.Version{v.Version}, int(bytes/share))...)
		bytes %= share
	}
	return sample
}
