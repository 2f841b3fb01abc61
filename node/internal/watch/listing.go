package watch

import (
	"raftlab/node/internal/kv"
	"raftlab/raft"
)

// Listing is the request for a page of the state after one entry. It has all that any node needs to know about the pages before it.
type Listing struct {
	ID                uint64 // tells apart the readers of one state; 0 for all that have none
	Prefix, Delimiter string
	At                raft.Index
	After             string
	Left              int // the number of entries on this page and all later ones; 0 if unknown
}

// bookmarkAfter returns the bookmark of the Listing behind an entry, which can be a whole branch.
func (l Listing) bookmarkAfter(name string) *bookmark {
	branch, isBranch := kv.Branch(name, l.Prefix, l.Delimiter)
	if isBranch {
		name = branch + afterAllKeys
	}
	return &bookmark{prefix: l.Prefix, at: l.At, id: l.ID, after: name}
}

// Continue returns a view with the state of a Listing. It is right for the entries after Listing.After, unless ok is false. The store must
// have applied Listing.At.
//
// A node that may lack versions, as after its restart, counts the entries: the view has no false ones, so their number shows whether any
// are missing. The bookmark remembers the result, which keeps the cost of a listing linear.
func (h *Hub) Continue(l Listing) (view kv.View, ok bool) {
	mark := l.bookmarkAfter(l.After)
	mark.isContinued = l.After != ""
	mustCount := false
	h.store.WithView(func(current kv.View) {
		h.mu.Lock()
		defer h.mu.Unlock()
		view = h.versions.asOf(current, l.At)

		former := h.versions.bookmarks.find(mark)
		ok = l.At >= h.versions.floor || former.covers(mark.after)
		wasJustRefused := former != nil && former.refusedLeft > 0 && l.Left > former.refusedLeft/2
		mustCount = !ok && l.Left > 0 && !wasJustRefused
		if ok || mustCount {
			mark.isComplete = ok
			h.versions.bookmarks.place(mark)
		}
	})
	if !mustCount {
		return view, ok
	}

	ok = view.Count(l.Prefix, l.Delimiter, l.After) == l.Left
	h.mu.Lock()
	defer h.mu.Unlock()
	mark.isComplete = ok
	if !ok {
		mark.refusedLeft = l.Left
	}
	return view, ok
}

// Deliver notes that the reader of a Listing gets the entries up to `next`, or all that are left if `next` is empty. Their old versions are
// then the first to go, so the reader may overwrite or delete any amount of them.
func (h *Hub) Deliver(l Listing, next string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	mark := l.bookmarkAfter(next)
	former := h.versions.bookmarks.find(mark)
	mark.isContinued = former != nil && former.isContinued
	mark.isComplete = l.At >= h.versions.floor || former.covers(mark.after)
	switch {
	case next == "":
		h.versions.bookmarks.remove(mark)
	case mark.isComplete:
		h.versions.bookmarks.place(mark)
	}
}
