package server

import (
	"cmp"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"slices"
	"sync"
	"time"

	changes "raftlab/node/internal/watch"
	"raftlab/raft"
)

// A listing is a list whose pages show one state, whatever is written meanwhile. Its node keeps the items that writes replace ahead of the
// reader. Any other node, or one that has dropped the listing, can take it over as long as the keys ahead are as they were: the cursor
// says how many there must be. Keys behind the reader, and new keys, never matter.

// headerListing is newListing in the request for a first page. A page that others follow has a listingCursor in it, for the next request.
const (
	headerListing = "Raft-Listing"
	newListing    = "new"
)

// A client may abandon a listing without notice, so a node keeps only so many, for a limited time.
const (
	listingsMax    = 256
	listingIdleMax = 5 * time.Minute
)

// listingCursor identifies a listing, together with the parameters of its next page.
type listingCursor struct {
	cluster raft.ClusterID
	id      uint64
	left    int // entries after the parameter after
}

const listingCursorFormat = "%x-%x-%d"

func (c listingCursor) String() string {
	return fmt.Sprintf(listingCursorFormat, uint64(c.cluster), c.id, c.left)
}

func parseListingCursor(text string) (c listingCursor, ok bool) {
	_, err := fmt.Sscanf(text, listingCursorFormat, (*uint64)(&c.cluster), &c.id, &c.left)
	return c, err == nil && c.String() == text
}

// serveListing answers a list with headerListing. The node must be ready for the read.
func (k *keyHandler) serveListing(x *exchange, p parameters) *failure {
	cursor, listing, f := k.findListing(x.r.Header.Get(headerListing), p)
	if f != nil {
		return f
	}

	page, f := k.reservePage(x, p, func() (listPage, *failure) {
		view, ok := listing.After(p.after)
		if !ok {
			return listPage{}, tooMany("this node dropped the listing because too many keys changed; try again")
		}
		return pageOf(view, p, ""), nil
	})
	isRefusedStart := f != nil && p.at == 0
	isComplete := f == nil && page.next == ""
	if isRefusedStart || isComplete {
		listing.Close()
	} else {
		k.listings.put(listingKey{cursor.id, p.prefix, listing.At()}, listing, p.at != 0)
	}
	if f != nil {
		return f
	}

	page.index = listing.At()
	if p.at == 0 { // the store may have applied further entries meanwhile, which Raft-Index must not claim for the page
		page.read = listing.Opened()
	}
	if !isComplete {
		cursor.left -= len(page.entries)
		x.setHeader(headerListing, cursor.String())
	}
	k.sendPage(x, p, page)
	return nil
}

// findListing begins, continues or takes over the listing that a value of headerListing names. The caller must close it or put it back.
func (k *keyHandler) findListing(header string, p parameters) (listingCursor, *changes.Listing, *failure) {
	cluster := k.node.Status().Cluster
	cursor, continues := parseListingCursor(header)
	switch {
	case header == newListing && p.at == 0:
		cursor = listingCursor{cluster: cluster, id: rand.Uint64()}
	case !continues || p.at == 0:
		return cursor, nil, refuse(http.StatusBadRequest, "bad_parameter",
			"%s: %.64q: must be %s for the first page; for later pages, echo the previous page's header and pass its index as at", headerListing, header, newListing)
	case cursor.cluster != cluster:
		return cursor, nil, listChanged(p)
	}

	kept := k.listings.take(listingKey{cursor.id, p.prefix, p.at})
	if kept != nil {
		if _, ok := kept.After(p.after); ok {
			return cursor, kept, nil
		}
		kept.Close()
	}

	listing, current := k.hub.OpenListing(p.prefix, p.after, p.at)
	switch {
	case k.store.Unloaded(current.At):
		listing.Close()
		return cursor, nil, isLoading
	case !continues:
		cursor.left = current.Count(p.prefix, p.delimiter, p.after)
	case unchangedSince(current, p.at).Count(p.prefix, p.delimiter, p.after) != cursor.left:
		listing.Close()
		return cursor, nil, listChanged(p)
	}
	return cursor, listing, nil
}

// listings has the listings that wait for the request of their next page.
type listings struct {
	mu      sync.Mutex
	waiting map[listingKey]waitingListing
}

// listingKey has the prefix, for which the rights of the caller were checked, so that a cursor gives no access to other keys.
type listingKey struct {
	id     uint64
	prefix string
	at     raft.Index
}

type waitingListing struct {
	*changes.Listing
	since time.Time
	kind  listingKind
}

// listingKind groups the listings that compete for room. A program that often looks at the first keys of a tree then pushes out only its
// own abandoned listings.
type listingKind struct {
	prefix    string
	continued bool // beyond its first page
}

// take removes a listing and returns it, or returns nil.
func (l *listings) take(key listingKey) *changes.Listing {
	l.mu.Lock()
	defer l.mu.Unlock()
	found := l.waiting[key]
	delete(l.waiting, key)
	return found.Listing
}

// put adds a listing. If there is no room, it closes the oldest one of the most frequent kind.
func (l *listings) put(key listingKey, listing *changes.Listing, continued bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.close(key) // a retry may have overtaken its first attempt
	l.waiting[key] = waitingListing{listing, time.Now(), listingKind{key.prefix, continued}}
	if len(l.waiting) <= listingsMax {
		return
	}

	count := map[listingKind]int{}
	for _, waiting := range l.waiting {
		count[waiting.kind]++
	}
	l.close(slices.MinFunc(slices.Collect(maps.Keys(l.waiting)), func(a, b listingKey) int {
		x, y := l.waiting[a], l.waiting[b]
		return cmp.Or(count[y.kind]-count[x.kind], x.since.Compare(y.since))
	}))
}

// closeIdle closes the listings that have waited for listingIdleMax.
func (l *listings) closeIdle(now time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for key, waiting := range l.waiting {
		if now.Sub(waiting.since) >= listingIdleMax {
			l.close(key)
		}
	}
}

func (l *listings) close(key listingKey) {
	if waiting, ok := l.waiting[key]; ok {
		waiting.Close()
		delete(l.waiting, key)
	}
}
