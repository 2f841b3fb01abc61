package budgets

import (
	"slices"
	"sync"
	"time"

	"raftlab/node/internal/kv"
	"raftlab/raft"
)

// listings asserts the cause of list_changed: since the listing began, the node has loaded a snapshot, four minutes have passed, or writes have
// replaced more than every node keeps. It is a kv.Observer.
type listings struct {
	checks *checks
	kept   int64 // the bytes of replaced values that a node has without any reader

	mu       sync.Mutex
	applied  raft.Index
	replaced int64   // bytes since the start
	marks    []place // one for each recent round since the last snapshot that was loaded; the oldest first
}

// place is the sum of the replaced bytes after an entry.
type place struct {
	index    raft.Index
	replaced int64
	time     time.Time
}

const (
	// keptFor is a little less than the four minutes of API.md.
	keptFor = 220 * time.Second
	// versionBytes is what an old value costs beside its key and its bytes.
	versionBytes = 256
)

func newListings(c *checks, largeValues int64) *listings {
	return &listings{checks: c, kept: largeValues * 3 / 2}
}

// ChangesMax leaves the choice to the other observers.
func (l *listings) ChangesMax() int { return 0 }

func (l *listings) Applied(index raft.Index, changes []kv.Change) {
	var bytes int64
	count := func(key string, item *kv.Item) bool {
		bytes += int64(versionBytes + len(key) + len(item.Value))
		return bytes <= l.kept
	}
	for _, c := range changes {
		switch {
		case c.Prefix:
			c.Before.Ascend(c.Key, "", count)
		case c.Old != nil && !c.Renewed:
			count(c.Key, c.Old)
		}
	}

	l.mu.Lock()
	defer l.mu.Unlock()
	l.applied = index
	l.replaced += bytes
}

func (l *listings) Jumped(index raft.Index) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.applied = index
	l.marks = nil
}

// mark begins a round.
func (l *listings) mark() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.marks = slices.DeleteFunc(l.marks, func(p place) bool { return time.Since(p.time) > keptFor })
	l.marks = append(l.marks, place{l.applied, l.replaced, time.Now()})
}

// ListChanged implements audit.Auditor.
func (l *listings) ListChanged(at raft.Index) {
	l.mu.Lock()
	var began place
	for _, p := range l.marks {
		if p.index <= at {
			began = p
		}
	}
	replaced := l.replaced - began.replaced
	l.mu.Unlock()

	hasCause := began.time.IsZero() || time.Since(began.time) > keptFor || replaced > l.kept
	l.checks.always("list_changed has its cause", hasCause, "at", at, "replaced", replaced, "kept", l.kept)
}
