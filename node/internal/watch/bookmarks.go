package watch

import (
	"cmp"
	"iter"
	"math"
	"math/bits"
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
	isComplete  bool     // this node has all versions that the reader has yet to reach
	refusedLeft int      // Listing.Left when a count has shown that some are missing; see Hub.Continue
	placed      uint64   // the value of bookmarks.clock
	cost        int      // see dropCostliest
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

// bookmarks has the readers of one node. A client may abandon a listing without notice, so the oldest bookmarks make room for new ones.
type bookmarks struct {
	sorted   *btree.BTreeG[*bookmark]
	clock    uint64 // counts the calls of place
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
		s.dropOlderHalf()
	}
}

// dropOlderHalf drops at least one bookmark of a listing, if there is one.
func (s *bookmarks) dropOlderHalf() {
	oldest := s.clock
	for _, b := range s.sorted.Items() {
		if b.isListing() {
			oldest = min(oldest, b.placed)
		}
	}
	s.dropAll(func(b *bookmark) bool { return b.isListing() && b.placed <= (oldest+s.clock)/2 })
}

// remove takes out the bookmark of the same reader, if there is one.
func (s *bookmarks) remove(like *bookmark) {
	old, found := s.sorted.Delete(like)
	if found {
		s.bytes -= old.bytes()
	}
}

// dropAll takes the selected bookmarks from their readers. The stream of such a watcher ends with ErrSlow.
func (s *bookmarks) dropAll(selects func(*bookmark) bool) {
	for _, b := range s.sorted.Items() {
		if !selects(b) {
			continue
		}
		s.remove(b)
		if !b.isListing() {
			b.watcher.held.Store(nil)
		}
	}
}

// dropCostliest drops the bookmarks that await the most versions of a sample. One that has not moved for long counts several times, because
// its listing is probably abandoned. Each version must be awaited.
func (s *bookmarks) dropCostliest(sample []kv.Version) {
	for _, b := range s.sorted.Items() {
		b.cost = 0
	}

	highest := 0
	for _, v := range sample {
		for b := range s.awaiting(v) {
			b.cost += 1 + bits.Len64(s.clock-b.placed)
			highest = max(highest, b.cost)
		}
	}
	s.dropAll(func(b *bookmark) bool { return b.cost > highest/2 })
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
