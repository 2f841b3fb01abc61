package server

import (
	"fmt"
	"math/rand/v2"
	"net/http"
	"strconv"

	"raftlab/node/internal/audit"
	"raftlab/node/internal/kv"
	"raftlab/node/internal/lockqueue"
	changes "raftlab/node/internal/watch"
	"raftlab/raft"
)

// A listing is a read at an index: its later pages name the index of the first one in the parameter at. Any node can serve them from its
// recent versions; see package watch. A node that lacks these needs one of two headers to see that the listing does not depend on them.

const (
	// headerListing is newListing in the request for a first page. A page that others follow has a listingCursor in it, for the next request.
	headerListing = "Raft-Listing"
	newListing    = "new"

	// headerTreeSize has the number of keys with the prefix. A node sends it with a first page, and a client may repeat it beside the
	// parameter at.
	headerTreeSize = "Raft-Tree-Size"
)

// listingCursor identifies a listing, together with the parameters of its next page. It is zero without headerListing.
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

// cursorOf reads headerListing.
func (k *keyHandler) cursorOf(header string, p parameters) (listingCursor, *failure) {
	if header == "" {
		return listingCursor{}, nil
	}

	cluster := k.node.Status().Cluster
	cursor, continues := parseListingCursor(header)
	switch {
	case header == newListing && p.at == 0:
		return listingCursor{cluster: cluster, id: rand.Uint64()}, nil
	case !continues || p.at == 0:
		return cursor, refuse(http.StatusBadRequest, "bad_parameter",
			"%s: %.64q: must be %s for the first page; for later pages, echo the previous page's header and pass its index as at", headerListing, header, newListing)
	case cursor.cluster != cluster:
		return cursor, listChanged(p)
	}
	return cursor, nil
}

func (c listingCursor) listing(p parameters) changes.Listing {
	return changes.Listing{ID: c.id, Prefix: p.prefix, Delimiter: p.delimiter, At: p.at, After: p.after, Left: c.left}
}

// serveListing answers a list with one page. The node must be ready for the read.
func (k *keyHandler) serveListing(x *exchange, p parameters) *failure {
	cursor, f := k.cursorOf(x.r.Header.Get(headerListing), p)
	if f != nil {
		return f
	}

	var treeSize int
	page, f := k.reservePage(x, p, func() (listPage, *failure) {
		view, index, f := k.viewAt(x, p, cursor)
		if f != nil {
			return listPage{}, f
		}

		page := pageOf(view, p, x.r.Header.Get(lockqueue.HeaderContender))
		page.index = index
		switch {
		case p.at != 0 || page.next == "":
		case cursor.id != 0:
			cursor.left = view.Count(p.prefix, p.delimiter, p.after)
		default:
			treeSize = view.Count(p.prefix, "", "")
		}
		return page, nil
	})
	if f != nil {
		return f
	}

	isOnlyPage := p.at == 0 && page.next == ""
	isBeforeWrite := cursor.id == 0 && asksOnlyForIndex(x.r, p)
	if !isOnlyPage && !isBeforeWrite {
		listing := cursor.listing(p)
		listing.At = page.index
		k.hub.Deliver(listing, page.next)
	}

	if treeSize > 0 {
		x.setHeader(headerTreeSize, strconv.Itoa(treeSize))
	}
	if cursor.id != 0 && page.next != "" {
		cursor.left -= len(page.entries)
		x.setHeader(headerListing, cursor.String())
	}
	k.sendPage(x, p, page)
	return nil
}

// viewAt returns the state that the parameter at names, or the current one, with the index for the next page.
func (k *keyHandler) viewAt(x *exchange, p parameters, cursor listingCursor) (view kv.View, index raft.Index, f *failure) {
	isComplete := true
	if p.at == 0 {
		view = k.store.View()
		index = view.At.Index
	} else {
		view, isComplete = k.hub.Continue(cursor.listing(p))
		index = p.at
	}

	switch {
	case k.store.Unloaded(view.At):
		return view, 0, isLoading
	case isComplete:
		return view, index, nil
	}

	// An unchanged tree goes on at the current index, which saves the next page this walk.
	size, err := strconv.Atoi(x.r.Header.Get(headerTreeSize))
	isSameTree := err == nil && view.Current().Count(p.prefix, "", "") == size && view.AsOf(p.at, kv.NewVersions()).Count(p.prefix, "", "") == size
	if !isSameTree {
		audit.ListChanged(p.at)
		return view, 0, listChanged(p)
	}
	return view.Current(), view.At.Index, nil
}

func listChanged(p parameters) *failure {
	return refuse(http.StatusConflict, "list_changed",
		"this node no longer has the listed keys as they were at index %d; try another node, or restart the listing", p.at)
}
