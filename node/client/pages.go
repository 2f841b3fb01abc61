package client

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"slices"
	"strconv"
	"sync"
	"time"
	"unsafe"
)

// The pages of a list show one state, because each later page asks for the state of the first. A caller tells only where its last page has
// ended, so the client keeps a bookmark for each such page.

// listChanged is the code with which a node refuses a page that may differ from the state of the first one.
const listChanged = "list_changed"

// headerTreeSize comes with a first page, and goes with the later ones. It lets a node see that the keys are the same, however many others
// have changed.
const headerTreeSize = "Raft-Tree-Size"

const (
	// bookmarksMax limits the memory for lists that their callers have abandoned. The oldest bookmark goes first.
	bookmarksMax = 4096
	// abandonedAfter is how much newer another bookmark at the same place must be for a list to count as abandoned.
	abandonedAfter = time.Minute
)

// place is the end of a page that further pages follow.
type place struct{ prefix, delimiter, after string }

// bookmark has the state of a list that waits at a place.
type bookmark struct {
	place
	index    Version
	treeSize string // empty if the node has not told
	set      time.Time
	refused  bool // its list has ended with listChanged. It stays for a caller that tries the page again, until a new list arrives
}

type bookmarks struct {
	mu  sync.Mutex
	all []*bookmark // the oldest first
}

func (b *bookmarks) add(mark *bookmark) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.all = slices.DeleteFunc(b.all, func(other *bookmark) bool { return other.refused && other.place == mark.place })
	b.all = append(b.all[max(0, len(b.all)+1-bookmarksMax):], mark)
}

func (b *bookmarks) remove(mark *bookmark) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.all = slices.DeleteFunc(b.all, func(other *bookmark) bool { return other == mark })
}

func (b *bookmarks) refuse(mark *bookmark) {
	b.mu.Lock()
	defer b.mu.Unlock()
	mark.refused = true
}

// find returns the bookmark whose state the next page must have, and the one that this page uses up. Both are nil if no list waits.
//
// Several lists can wait at one place. Most callers pass back the very string that they got, whose address tells their list. Otherwise
// the oldest state decides, because a page that is unchanged since then is right for each of the lists.
func (b *bookmarks) find(p place) (decides, usedUp *bookmark) {
	b.mu.Lock()
	defer b.mu.Unlock()

	var waiting, own []*bookmark
	for _, mark := range b.all {
		if mark.place != p {
			continue
		}
		waiting = append(waiting, mark)
		if unsafe.StringData(mark.after) == unsafe.StringData(p.after) {
			own = append(own, mark)
		}
	}
	if len(own) > 0 {
		waiting = own
	}
	if len(waiting) == 0 {
		return nil, nil
	}

	newest := waiting[len(waiting)-1]
	waiting = slices.DeleteFunc(waiting, func(mark *bookmark) bool { return newest.set.Sub(mark.set) > abandonedAfter })
	byIndex := func(a, b *bookmark) int { return cmp.Compare(a.index, b.index) }
	decides = slices.MinFunc(waiting, byIndex)

	waiting = slices.DeleteFunc(waiting, func(mark *bookmark) bool { return mark.refused && mark != decides })
	return decides, slices.MaxFunc(waiting, byIndex)
}

// nextPage reads a page of the same state as the page before it.
func nextPage[Key any](ctx context.Context, c *Client, w *call, read func(context.Context, *Client, *call) (page[Key], error)) (page[Key], error) {
	from := place{w.query.Get("prefix"), w.query.Get("delimiter"), w.query.Get("after")}
	first, usedUp := c.bookmarks.find(from)
	if first != nil {
		w.query.Set("at", strconv.FormatUint(uint64(first.index), 10))
		w.header = http.Header{headerTreeSize: {first.treeSize}}
	}

	p, err := read(ctx, c, w)
	var e *Error
	if errors.As(err, &e) && e.Code == listChanged {
		e.Message = "the keys may have changed since the first page of this list; list again from the first page, or take the first event of a Watch"
		if usedUp != nil {
			c.bookmarks.refuse(usedUp)
		}
	}
	if err != nil {
		return p, err // the caller may try this page again
	}

	if first != nil {
		p.treeSize = first.treeSize
		c.bookmarks.remove(usedUp)
	}
	if p.Next != "" {
		c.bookmarks.add(&bookmark{place: place{from.prefix, from.delimiter, p.Next}, index: p.Index, treeSize: p.treeSize, set: time.Now()})
	}
	return p, err
}
