package watch

import (
	"time"

	"raftlab/raft"
)

const (
	// ExpireEvery is the time between two calls of Hub.Expire.
	ExpireEvery = 10 * time.Second
	// keptRounds is the number of these calls for which a replaced value stays readable, unless a reader that goes on has yet to reach it.
	keptRounds = int(4 * time.Minute / ExpireEvery)
	// activeRounds is the number of these calls for which a listing counts as active after a page; see eviction.go.
	activeRounds = int(time.Minute / ExpireEvery)
)

// moment is how far the versions and the bookmarks had come at a call of Hub.Expire.
type moment struct {
	replaced raft.Index // versions.lastReplaced
	placed   uint64     // bookmarks.clock
}

// Expire frees the values that were overwritten or deleted some minutes ago. Without it, only later writes would push them out, and a
// deleted secret would stay readable in a quiet cluster.
func (h *Hub) Expire() {
	h.mu.Lock()
	defer h.mu.Unlock()
	v := &h.versions
	h.moments = append(h.moments, moment{replaced: v.lastReplaced, placed: v.bookmarks.clock})
	if len(h.moments) > activeRounds {
		v.bookmarks.idleUpTo = h.moments[len(h.moments)-1-activeRounds].placed
	}
	if len(h.moments) <= keptRounds {
		return
	}

	expired := h.moments[0]
	h.moments = h.moments[1:]
	v.bookmarks.dropAll(func(b *bookmark) bool { return b.isListing() && b.placed <= expired.placed })
	v.expire(expired.replaced)

	// A watch with an old cursor would show the write of such a value.
	for len(h.history) > 0 && h.history[0].index <= expired.replaced {
		h.dropOldestEntry()
	}
}
