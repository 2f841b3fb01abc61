package kv

import (
	"cmp"
	"math"
	"slices"
	"sort"
	"strings"

	"github.com/tidwall/btree"

	"raftlab/raft"
)

// View is the keys after one entry. Later entries do not change it, so it keeps the values that they replace in memory.
type View struct {
	At    Position
	items *btree.Map[string, *Item]

	replaced *btree.BTreeG[Version] // if not nil, the view shows the state after the entry asOf
	asOf     raft.Index
}

// Version is an item that the entry Until has overwritten or deleted.
type Version struct {
	Key   string
	Item  *Item
	Until raft.Index
}

// NewVersions returns an empty tree for View.AsOf. It has no lock.
func NewVersions() *btree.BTreeG[Version] {
	before := func(a, b Version) bool {
		return cmp.Or(strings.Compare(a.Key, b.Key), cmp.Compare(a.Until, b.Until)) < 0
	}
	return btree.NewBTreeGOptions(before, btree.Options{NoLocks: true})
}

// View returns the current keys. It is fast for any number of keys; see Freeze.
func (s *Store) View() (view View) {
	s.WithView(func(current View) { view = current })
	return view
}

// WithView calls `use` with the current keys, and applies no entry until it returns. The same rules apply as to an Observer.
func (s *Store) WithView(use func(View)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	use(View{At: s.at, items: s.items.Copy()})
}

// AsOf returns the keys after the earlier entry `index`. If `replaced` lacks an item that was overwritten or deleted since, the view lacks
// its key. It never shows a key or an item that was not there.
func (v View) AsOf(index raft.Index, replaced *btree.BTreeG[Version]) View {
	v.asOf = index
	v.replaced = replaced
	return v
}

// Current undoes AsOf.
func (v View) Current() View { return v.AsOf(0, nil) }

// Ascend calls visit in order for the keys that begin with `prefix` and sort after the key `after`, until visit returns false.
func (v View) Ascend(prefix, after string, visit func(key string, item *Item) bool) {
	v.ascendFrom(prefix, max(prefix, after), func(key string, item *Item) bool { return key == after || visit(key, item) })
}

// ascendFrom is Ascend with the first key to visit, which must not sort before the prefix.
func (v View) ascendFrom(prefix, from string, visit func(key string, item *Item) bool) {
	if v.replaced == nil {
		v.items.Ascend(from, func(key string, item *Item) bool { return strings.HasPrefix(key, prefix) && visit(key, item) })
		return
	}

	current := v.items.Iter()
	old := v.replaced.Iter()
	hasCurrent := current.Seek(from)
	hasOld := old.Seek(Version{Key: from})
	for hasCurrent || hasOld {
		key := old.Item().Key
		if !hasOld || hasCurrent && current.Key() < key {
			key = current.Key()
		}
		if !strings.HasPrefix(key, prefix) {
			return
		}

		// The first item that has outlasted the entry is the only one that the key can have had then.
		var item *Item
		if hasCurrent && current.Key() == key {
			item = current.Value()
			hasCurrent = current.Next()
		}
		if hasOld && old.Item().Key == key {
			if old.Seek(Version{Key: key, Until: v.asOf + 1}) && old.Item().Key == key {
				item = old.Item().Item
			}
			hasOld = old.Seek(Version{Key: key, Until: math.MaxUint64})
		}

		existed := item != nil && item.ModIndex <= v.asOf
		if existed && !visit(key, item) {
			return
		}
	}
}

// Branch returns the name under which a level shows a key with the prefix: the key up to and with the first delimiter after the prefix.
// If there is no such delimiter, it returns the key and false. So it does if the delimiter is empty.
func Branch(key, prefix, delimiter string) (name string, isBranch bool) {
	if delimiter == "" {
		return key, false
	}

	rest, below := strings.CutPrefix(key, prefix)
	at := strings.Index(rest, delimiter)
	if !below || at < 0 {
		return key, false
	}
	return key[:len(prefix)+at+len(delimiter)], true
}

// ascendLevel is Ascend for one level of a tree. All keys with the same Branch are one visit, with this name and a nil item. The time does
// not depend on the number of keys in a branch.
func (v View) ascendLevel(prefix, delimiter, after string, visit func(name string, item *Item) bool) {
	from := max(prefix, after)
	for found := true; found; {
		found = false
		v.ascendFrom(prefix, from, func(key string, item *Item) bool {
			name, isBranch := Branch(key, prefix, delimiter)
			if !isBranch {
				return name <= after || visit(name, item)
			}

			if name <= after || visit(name, nil) {
				from, found = beyond(name)
			}
			return false
		})
	}
}

// beyond returns the first text that sorts after all keys with the prefix, if there is one.
func beyond(prefix string) (text string, exists bool) {
	for i, b := range slices.Backward([]byte(prefix)) {
		if b < 0xff {
			return prefix[:i] + string([]byte{b + 1}), true
		}
	}
	return "", false
}

// Entry is a key with its item.
type Entry struct {
	Key  string
	Item *Item // nil for a branch, whose Key stands for all keys that begin with it
}

// List returns at most `limit` entries in order, whose names begin with `prefix` and sort after `after`. With a delimiter, it lists one
// level of a tree; see Branch. The result `more` reports whether further entries follow.
func (v View) List(prefix, delimiter, after string, limit int) (page []Entry, more bool) {
	v.ascendLevel(prefix, delimiter, after, func(name string, item *Item) bool {
		more = len(page) >= limit
		if !more {
			page = append(page, Entry{name, item})
		}
		return !more
	})
	return page, more
}

// Count returns the number of entries that List has on all its pages. Without a delimiter and AsOf, it is fast for any number of keys.
func (v View) Count(prefix, delimiter, after string) (count int) {
	if delimiter != "" || v.replaced != nil {
		v.ascendLevel(prefix, delimiter, after, func(string, *Item) bool {
			count++
			return true
		})
		return count
	}

	// The tree knows the size of each subtree, so btree.Map.GetAt walks only one path.
	position := func(reached func(key string) bool) int {
		return sort.Search(v.items.Len(), func(i int) bool {
			key, _, _ := v.items.GetAt(i)
			return reached(key)
		})
	}
	first := position(func(key string) bool { return key >= prefix && key > after })
	end := position(func(key string) bool { return key > prefix && !strings.HasPrefix(key, prefix) })
	return max(end-first, 0)
}

// List is View.List for the current keys, without a delimiter. The result `at` is the last entry that was applied before the read.
func (s *Store) List(prefix, after string, limit int) (page []Entry, more bool, at Position) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	page, more = View{items: s.items}.List(prefix, "", after, limit)
	return page, more, s.at
}

// Count returns the number of keys that begin with `prefix`, and the last entry that was applied before the read. It is fast for any number
// of keys.
func (s *Store) Count(prefix string) (int, Position) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return View{items: s.items}.Count(prefix, "", ""), s.at
}
