package client

import (
	"context"
	"errors"
	"strconv"
	"sync"
	"time"
)

// The pages of a list show one state, because each later page asks for the index of the first. A caller tells only where its last page has
// ended, so the client remembers the index for each such place.

// listChanged is the code with which a node refuses a page that may differ from the state of the first one.
const listChanged = "list_changed"

const (
	// bookmarksMax limits the memory for lists that their callers have abandoned.
	bookmarksMax = 4096
	// abandonedAfter is the age at which a bookmark gives way to a newer list that reaches the same place.
	abandonedAfter = time.Minute
)

// place is the end of a page that further pages follow.
type place struct{ prefix, delimiter, after string }

// bookmark belongs to all lists that wait at a place. A page that is unchanged since the lowest of their indexes is right for each of them.
type bookmark struct {
	index Version
	lists int
	set   time.Time // when the last of them came
}

type bookmarks struct {
	mu sync.Mutex
	at map[place]bookmark
}

// index returns 0 if no list waits at the place.
func (b *bookmarks) index(p place) Version {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.at[p].index
}

func (b *bookmarks) arrive(p place, index Version) {
	b.mu.Lock()
	defer b.mu.Unlock()

	mark, known := b.at[p]
	if !known && len(b.at) >= bookmarksMax {
		delete(b.at, b.oldest())
	}
	if !known || time.Since(mark.set) > abandonedAfter {
		mark = bookmark{index: index}
	}
	b.at[p] = bookmark{index: min(mark.index, index), lists: mark.lists + 1, set: time.Now()}
}

func (b *bookmarks) leave(p place) {
	b.mu.Lock()
	defer b.mu.Unlock()

	mark := b.at[p]
	mark.lists--
	b.at[p] = mark
	if mark.lists <= 0 {
		delete(b.at, p)
	}
}

func (b *bookmarks) oldest() (found place) {
	earliest := time.Now()
	for p, mark := range b.at {
		if !mark.set.After(earliest) {
			found, earliest = p, mark.set
		}
	}
	return found
}

// nextPage reads a page of the same state as the page before it.
func nextPage[Key any](ctx context.Context, c *Client, w *call, read func(context.Context, *Client, *call) (page[Key], error)) (page[Key], error) {
	from := place{w.query.Get("prefix"), w.query.Get("delimiter"), w.query.Get("after")}
	index := c.bookmarks.index(from)
	if index != 0 {
		w.query.Set("at", strconv.FormatUint(uint64(index), 10))
	}

	p, err := read(ctx, c, w)
	var e *Error
	changed := errors.As(err, &e) && e.Code == listChanged
	if changed {
		e.Message = "the keys may have changed since the first page of this list; list again from the first page, or take the first event of a Watch"
	}
	if index != 0 && (err == nil || changed) {
		c.bookmarks.leave(from)
	}
	if err == nil && p.Next != "" {
		c.bookmarks.arrive(place{from.prefix, from.delimiter, p.Next}, p.Index)
	}
	return p, err
}
