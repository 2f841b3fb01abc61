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
	bytesMax  int64 // half for the recent versions, three eighths for the spared ones, and the rest for the bookmarks
	byKey     *btree.BTreeG[kv.Version]
	recent    versionQueue
	spared    versionQueue
	floor     raft.Index // byKey has every item that an entry after this one has replaced
	bookmarks bookmarks
}

// versionQueue has versions in the order in which they were replaced.
type versionQueue struct {
	list  []kv.Version
	bytes int64
}

func (q *versionQueue) push(v kv.Version) {
	q.list = append(q.list, v)
	q.bytes += itemBytes(v.Key, v.Item)
}

func (q *versionQueue) pop() kv.Version {
	oldest := q.list[0]
	q.list[0] = kv.Version{}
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
	return current.AsOf(at, v.byKey.Copy())
}

// record keeps the items that the entry at `index` has replaced. A state does not show a renewal.
func (v *versions) record(index raft.Index, changes []kv.Change) {
	for _, c := range changes {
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
	_, known := v.byKey.Set(replaced) // the key of a lock outlasts the deletion of its prefix, and can come again
	if known {
		return
	}

	v.recent.push(replaced)
	for v.recent.bytes > v.bytesMax/2 {
		oldest := v.recent.pop()
		v.floor = max(v.floor, oldest.Until)
		v.spareOrFree(oldest)
	}

	sparedMax := v.bytesMax * 3 / 8
	if v.spared.bytes > sparedMax {
		v.shrinkSpared(sparedMax * 3 / 4)
	}
}

func (v *versions) spareOrFree(old kv.Version) {
	for range v.bookmarks.awaiting(old) {
		v.spared.push(old)
		return
	}
	v.byKey.Delete(old)
}

// shrinkSpared frees the versions that their readers have passed. If the rest exceeds `bytes`, the costliest readers lose their bookmarks.
func (v *versions) shrinkSpared(bytes int64) {
	for {
		candidates := v.spared.list
		v.spared = versionQueue{}
		for _, old := range candidates {
			v.spareOrFree(old)
		}

		if v.spared.bytes <= bytes {
			return
		}
		v.bookmarks.dropCostliest(v.spared.sample())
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
		sample = append(sample, slices.Repeat([]kv.Version{v}, int(bytes/share))...)
		bytes %= share
	}
	return sample
}
