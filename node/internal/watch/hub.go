// Package watch turns the changes of a kv.Store into the streams of GET /v1/watch; node/API.md describes them. A Hub keeps the latest
// changes once for all watchers. A Watcher is only a position in this history, so the state machine never waits for a reader.
// The Hub also keeps recent versions of the keys, from which listings and the states of watchers are read; see versions.go.
//
// The package does no I/O and has no clock or goroutine, so the server and the simulator run the same code.
package watch

import (
	"slices"
	"sort"
	"strings"
	"sync"
	"sync/atomic"

	"raftlab/node/internal/kv"
	"raftlab/raft"
)

const (
	// changeBytes is the memory of a change in the history without its key and value: its item, its entry, and its place in a group.
	changeBytes = 256
	// heldMax is how many histories full of changes may pass while a watcher sends one entry, which it keeps in memory all this time. The
	// versions that readers have yet to reach may take as many histories of memory.
	heldMax = 3
	// wakeDirectlyMax is the number of watchers that the state machine wakes by itself. More would delay the next entry.
	wakeDirectlyMax = 32
	// changesMax is the number of changes up to which an entry lists the keys of a deleted prefix. Beyond it, the watchers of these keys
	// get a reset.
	changesMax = 1000
)

// entry is an entry of the log that has changed keys. It never changes, except for its encoding.
type entry struct {
	index   raft.Index
	changes []kv.Change
	cleared []string // the keys of the changes with kv.Change.Prefix
	bytes   int64
	encoded atomic.Pointer[encoding]
	single  [1]kv.Change // saves an allocation for most entries
}

// Filter selects the keys of a watch.
type Filter struct {
	Key      string
	Prefix   bool // select all keys that begin with Key
	Renewals bool // also report renewals of these keys
}

func (f Filter) selects(key string) bool {
	return key == f.Key || f.Prefix && len(key) > len(f.Key) && key[:len(f.Key)] == f.Key
}

// overlaps reports whether the filter selects any key with the prefix.
func (f Filter) overlaps(prefix string) bool {
	return strings.HasPrefix(f.Key, prefix) || f.selects(prefix)
}

func (f Filter) reports(c *kv.Change) bool { return (f.Renewals || !c.Renewed) && f.selects(c.Key) }

// group is the watchers with the same filter. Its entries are those of the history that concern the filter, after the entry `since`.
type group struct {
	filter  Filter
	since   raft.Index
	entries []*entry
	lost    raft.Index // the last entry that concerns the filter, or may do so, and has left the history
	members int
	idle    []*Watcher // wait for the next entry; see Watcher.place
}

// Hub serves the watchers of one node. It is safe for concurrent use.
type Hub struct {
	store    *kv.Store
	bytesMax int64
	stop     func()
	spawn    func(func())

	mu       sync.Mutex
	at       raft.Index // last applied entry
	history  []*entry   // every entry with changes after the entry `floor`
	floor    raft.Index
	bytes    int64 // of the history
	passed   int64 // of all entries so far
	groups   map[Filter]*group
	lengths  []int // of the prefixes in groups, sorted, with repetitions removed
	prefixes map[int]int
	watchers map[*Watcher]bool
	holders  map[*Watcher]int64 // watchers that hold an entry outside the history, with the value of `passed` when they began
	sweepAt  int64              // value of `passed` for the next look at the holders

	versions versions
	states   uint64   // counts the states that watchers have begun
	moments  []moment // of the latest calls of Expire

	resets atomic.Uint64
}

// NewHub returns a Hub that keeps changes in about historyBytes of memory, but always the last entry. The function spawn runs a
// function in the background. The caller must close the Hub.
func NewHub(store *kv.Store, historyBytes int, spawn func(func())) *Hub {
	h := &Hub{
		store: store, bytesMax: int64(historyBytes), spawn: spawn,
		groups: map[Filter]*group{}, prefixes: map[int]int{}, watchers: map[*Watcher]bool{}, holders: map[*Watcher]int64{},
		versions: newVersions(heldMax*int64(historyBytes), 0),
	}
	h.stop = store.Observe(h)
	return h
}

// Close stops following the store.
func (h *Hub) Close() { h.stop() }

// Watchers returns the number of open watchers.
func (h *Hub) Watchers() int {
	h.mu.Lock()
	defer h.mu.Unlock()
	return len(h.watchers)
}

// Resets returns how often a stream has had to begin with the state again.
func (h *Hub) Resets() uint64 { return h.resets.Load() }

// End ends the stream of every open watcher; see Watcher.End.
func (h *Hub) End(reason string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for w := range h.watchers {
		w.End(reason)
	}
}

// ChangesMax is the limit that kv.Observer describes. A change with the longest key needs less than 1 KiB, so the entry fits into the history.
func (h *Hub) ChangesMax() int { return int(min(changesMax, h.bytesMax>>10)) }

// Applied implements kv.Observer.
func (h *Hub) Applied(index raft.Index, changes []kv.Change) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.at = index
	if len(changes) == 0 {
		return
	}
	e := &entry{index: index}
	e.changes = append(e.single[:0], changes...)
	for i, c := range changes {
		e.changes[i].Old, e.changes[i].Before = nil, nil // the history must not keep them in memory
		if e.bytes += changeBytes + int64(len(c.Key)); c.Item != nil {
			e.bytes += int64(len(c.Item.Value))
		}
		if c.Prefix {
			e.cleared = append(e.cleared, c.Key)
		}
	}
	h.history = append(h.history, e)
	h.eachGroup(changes, func(g *group) {
		if n := len(g.entries); n == 0 || g.entries[n-1] != e {
			g.entries = append(g.entries, e)
			h.wake(g)
		}
	})
	h.charge(e.bytes)
	h.versions.record(index, changes)
}

// charge counts more memory of the history, and drops the oldest entries that no longer fit.
func (h *Hub) charge(bytes int64) {
	h.bytes += bytes
	h.passed += bytes
	for h.bytes > h.bytesMax && len(h.history) > 1 {
		h.dropOldestEntry()
	}
	if h.passed >= h.sweepAt {
		h.sweepAt = h.passed + h.bytesMax/4
		h.dropHolders(h.passed - heldMax*h.bytesMax)
	}
}

func (h *Hub) dropOldestEntry() {
	old := h.history[0]
	h.history[0], h.history = nil, h.history[1:]
	h.floor = old.index
	h.bytes -= old.bytes
	h.eachGroup(old.changes, func(g *group) {
		g.lost = old.index
		if len(g.entries) > 0 && g.entries[0] == old {
			g.entries[0], g.entries = nil, g.entries[1:]
		}
	})
}

// dropHolders takes the data from the watchers that have held it since before `passed` had this value.
func (h *Hub) dropHolders(before int64) {
	for w, since := range h.holders {
		if since < before {
			w.held.Store(nil)
			delete(h.holders, w)
		}
	}
}

// Jumped implements kv.Observer.
func (h *Hub) Jumped(index raft.Index) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.at, h.floor, h.history, h.bytes = index, index, nil, 0
	h.dropHolders(h.passed + 1) // they may keep a whole former state in memory
	for _, g := range h.groups {
		g.since, g.lost, g.entries = index, index, nil
		h.wake(g)
	}
	h.versions.bookmarks.dropAll(func(*bookmark) bool { return true })
	h.versions = newVersions(h.versions.bytesMax, index)
	h.moments = nil
}

// eachGroup calls visit for each change with each group that it concerns.
func (h *Hub) eachGroup(changes []kv.Change, visit func(*group)) {
	if len(h.groups) == 0 {
		return
	}
	for i := range changes {
		c := &changes[i]
		if c.Prefix {
			for _, g := range h.groups { // in any order, because the groups do not affect each other
				if g.filter.overlaps(c.Key) {
					visit(g)
				}
			}
			continue
		}

		visitBoth := func(key string, prefix bool) {
			if g := h.groups[Filter{Key: key, Prefix: prefix}]; g != nil && !c.Renewed {
				visit(g)
			}
			if g := h.groups[Filter{Key: key, Prefix: prefix, Renewals: true}]; g != nil {
				visit(g)
			}
		}
		visitBoth(c.Key, false)
		for _, n := range h.lengths {
			if n > len(c.Key) {
				break
			}
			visitBoth(c.Key[:n], true)
		}
	}
}

func (h *Hub) wake(g *group) {
	idle := g.idle
	if len(idle) <= wakeDirectlyMax {
		wakeAll(idle)
		clear(idle)
		g.idle = idle[:0]
		return
	}
	g.idle = make([]*Watcher, 0, len(idle))
	h.spawn(func() { wakeAll(idle) })
}

func wakeAll(watchers []*Watcher) {
	for _, w := range watchers {
		w.wake()
	}
}

// await notes that a watcher waits for the next entry of the group.
func (g *group) await(w *Watcher) {
	if !g.isIdle(w) {
		w.place, g.idle = len(g.idle), append(g.idle, w)
	}
}

func (g *group) isIdle(w *Watcher) bool { return w.place < len(g.idle) && g.idle[w.place] == w }

func (h *Hub) join(w *Watcher, f Filter) {
	h.mu.Lock()
	defer h.mu.Unlock()
	g := h.groups[f]
	if g == nil {
		g = &group{filter: f, since: h.at, lost: h.floor}
		h.groups[f] = g
		h.countPrefix(f, +1)
	}
	g.members++
	w.group = g
	h.watchers[w] = true
}

func (h *Hub) leave(w *Watcher) {
	h.mu.Lock()
	defer h.mu.Unlock()
	g := w.group
	if g.isIdle(w) {
		last := len(g.idle) - 1
		g.idle[last].place = w.place
		g.idle[w.place] = g.idle[last]
		g.idle[last], g.idle = nil, g.idle[:last]
	}
	if w.state != nil {
		h.versions.bookmarks.remove(w.state)
	}
	delete(h.watchers, w)
	delete(h.holders, w)

	g.members--
	if g.members == 0 {
		delete(h.groups, g.filter)
		h.countPrefix(g.filter, -1)
	}
}

func (h *Hub) countPrefix(f Filter, by int) {
	if !f.Prefix {
		return
	}
	n := len(f.Key)
	h.prefixes[n] += by
	switch at, listed := slices.BinarySearch(h.lengths, n); {
	case !listed:
		h.lengths = slices.Insert(h.lengths, at, n)
	case h.prefixes[n] == 0:
		h.lengths = slices.Delete(h.lengths, at, at+1)
	}
}

// after returns the entries that come after an index.
func after(entries []*entry, index raft.Index) []*entry {
	return entries[sort.Search(len(entries), func(i int) bool { return entries[i].index > index }):]
}
