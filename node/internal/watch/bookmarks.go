package watch

import (
	"cmp"
	"iter"
	"math"
	"slices"
	"strings"

	"github.com/tidwall/btree"

	"raftlab/node/internal/kv"
	"raftlab/raft"
)

// afterAllKeys, appended to a prefix, sorts after each key with this prefix: UTF-8 never has this byte.
const afterAllKeys = "\xff"

// bookmark is the place of a reader in the state after one entry. It holds no data, and only decides which old versions are freed last.
type bookmark struct {
	prefix string
	at     raft.Index
	id     uint64
	after  string // the reader has the keys up to this one

	watcher     *Watcher // nil for a listing
	isContinued bool     // the listing has asked for a page after its first one
	isComplete  bool     // this node has all versions that the reader has yet to reach
	refusedLeft int      // Listing.Left when a count has shown that some are missing; see Hub.Continue
	placed      uint64   // the value of bookmarks.clock
	cost        int      // see evictForVersions
}

func (b *bookmark) before(o *bookmark) bool {
	order := cmp.Or(strings.Compare(b.prefix, o.prefix), cmp.Compare(b.at, o.at))
	switch {
	case order != 0:
		return order < 0
	case b.isListing() != o.isListing(): // a client chooses the id of a listing
		return b.isListing()
	}
	return b.id < o.id
}

func (b *bookmark) isListing() bool { return b.watcher == nil }

// covers reports whether the node has all versions of the keys that sort after a key. The bookmark may be nil.
func (b *bookmark) covers(after string) bool { return b != nil && b.isComplete && b.after <= after }

func (b *bookmark) awaitsKeysBelow(prefix string) bool {
	return Filter{Key: b.prefix, Prefix: true}.overlaps(prefix) && b.after < prefix+afterAllKeys
}

// bytes returns the memory that counts toward bookmarks.bytesMax. A watcher has paid for its bookmark with its connection.
func (b *bookmark) bytes() int64 {
	if !b.isListing() {
		return 0
	}
	return int64(128 + len(b.prefix) + len(b.after))
}

// bookmarks has the readers of one node.
type bookmarks struct {
	sorted   *btree.BTreeG[*bookmark]
	clock    uint64 // counts the calls of place
	idleUpTo uint64 // the clock about a minute ago
	bytes    int64
	bytesMax int64
	pivot    bookmark // saves an allocation for each search
}

func newBookmarks(bytesMax int64) bookmarks {
	return bookmarks{sorted: btree.NewBTreeGOptions((*bookmark).before, btree.Options{NoLocks: true}), bytesMax: bytesMax}
}

// find returns the bookmark of the same reader, or nil.
func (s *bookmarks) find(like *bookmark) *bookmark {
	found, _ := s.sorted.Get(like)
	return found
}

// place adds a bookmark, which replaces the former one of its reader.
func (s *bookmarks) place(b *bookmark) {
	s.remove(b)
	s.clock++
	b.placed = s.clock
	s.sorted.Set(b)
	s.bytes += b.bytes()

	for s.bytes > s.bytesMax {
		s.evictForBookmarks()
	}
}

// remove takes out the bookmark of the same reader, if there is one.
func (s *bookmarks) remove(like *bookmark) {
	old, found := s.sorted.Delete(like)
	if found {
		s.bytes -= old.bytes()
	}
}

// drop takes bookmarks from their readers. The stream of such a watcher ends with ErrSlow.
func (s *bookmarks) drop(marks []*bookmark) {
	for _, b := range marks {
		s.remove(b)
		if !b.isListing() {
			b.watcher.held.Store(nil)
		}
	}
}

// dropAll drops the selected bookmarks.
func (s *bookmarks) dropAll(selects func(*bookmark) bool) {
	s.drop(slices.DeleteFunc(s.sorted.Items(), func(b *bookmark) bool { return !selects(b) }))
}

// awaiting yields the bookmarks whose readers have yet to reach a version. It does not look at those of other trees or other indexes.
func (s *bookmarks) awaiting(v kv.Version) iter.Seq[*bookmark] {
	return func(yield func(*bookmark) bool) {
		goesOn := true
		prefix, found := s.longestPrefixOf(v.Key)
		for found {
			s.pivot = bookmark{prefix: prefix, at: v.Item.ModIndex}
			s.sorted.Ascend(&s.pivot, func(b *bookmark) bool {
				if b.prefix != prefix || b.at >= v.Until {
					return false
				}
				goesOn = v.Key <= b.after || yield(b)
				return goesOn
			})

			if !goesOn || prefix == "" {
				return
			}
			prefix, found = s.longestPrefixOf(prefix[:len(prefix)-1])
		}
	}
}

// longestPrefixOf returns the longest prefix of a text that has a bookmark.
func (s *bookmarks) longestPrefixOf(text string) (prefix string, found bool) {
	for {
		found = false
		s.pivot = bookmark{prefix: text, at: math.MaxUint64}
		s.sorted.Descend(&s.pivot, func(b *bookmark) bool {
			prefix = b.prefix
			found = true
			return false
		})
		if !found || strings.HasPrefix(text, prefix) {
			return prefix, found
		}

		// A longer prefix than the common one would have sorted between the two.
		common := 0
		for text[common] == prefix[common] {
			common++
		}
		text = text[:common]
	}
}
