package watch

import (
	"cmp"
	"errors"
	"io"
	"slices"
	"sync/atomic"

	"raftlab/raft"
)

// ErrSlow means that a stream cannot go on, because the hub has freed the rest of a state or an entry that the watcher had begun to send.
var ErrSlow = errors.New("watch: the reader is too slow")

// The reasons of a reset.
const (
	start         = "start"
	historyGone   = "history_gone"
	otherCluster  = "other_cluster"
	prefixDeleted = "prefix_deleted"
)

// takeMax is the number of entries that a watcher takes from the hub at a time.
const takeMax = 64

// Request describes a watch.
type Request struct {
	Filter  Filter
	Cluster raft.ClusterID // of this node
	Cursor  Cursor         // zero: begin with the state
	Events  bool           // server-sent events instead of JSON lines
	Wake    func()         // called by any goroutine when Next may have something new; it must not block or call the Watcher
}

// Watcher is one stream. One goroutine calls Next and Close. Any goroutine may call End and Report.
type Watcher struct {
	hub   *Hub
	group *group
	place int       // position in group.idle, if the watcher is there; guarded by Hub.mu
	state *bookmark // nil unless the watcher is sending one; guarded by Hub.mu
	out   encoder

	at    raft.Index // the stream has all changes up to this entry, once `held` is sent
	reset string     // if not empty: the reason for which the state must be sent next
	holds bool       // `held` was set, so it is nil only if the hub has taken it away
	held  atomic.Pointer[held]

	wake   func()
	report atomic.Bool
	end    atomic.Pointer[string]
}

// held is a state or an entry that does not fit into one call of Next.
type held struct {
	line    line
	inState bool   // the line belongs to a state; see state.go
	last    string // the last key of the state in a line so far
}

// Watch opens a stream. The store must have applied every entry that was committed when the client asked: a cursor beyond the store is then
// not from this cluster. The caller must close the Watcher.
func (h *Hub) Watch(r Request) *Watcher {
	w := &Watcher{hub: h, out: newEncoder(r.Cluster, r.Events), wake: r.Wake}
	h.join(w, r.Filter)
	switch {
	case r.Cursor == Cursor{}:
		w.reset = start
	case r.Cursor.Cluster != r.Cluster, r.Cursor.Index > h.applied():
		w.reset = otherCluster
	default:
		w.at = r.Cursor.Index
		w.report.Store(true)
	}
	return w
}

func (h *Hub) applied() raft.Index {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.at
}

// Close frees the watcher.
func (w *Watcher) Close() { w.hub.leave(w) }

// Report asks for a line `progress`, which comes as soon as the stream has all changes.
func (w *Watcher) Report() {
	w.report.Store(true)
	w.wake()
}

// End asks for the last line of the stream, which comes after the current one.
func (w *Watcher) End(reason string) {
	w.end.CompareAndSwap(nil, &reason)
	w.wake()
}

// Next appends the next bytes of the stream, at most about the capacity of b, or BufferBytes if b is nil. If `more` is false, the
// stream has nothing else now, and the caller waits for Request.Wake. The error is io.EOF with the last bytes, or ErrSlow.
func (w *Watcher) Next(b []byte) (_ []byte, more bool, err error) {
	w.out.fill = min(max(cmp.Or(cap(b), BufferBytes)/2, fillBytesMin), fillBytes)
	for more = true; more && len(b) < w.out.fill; {
		h := w.held.Load()
		reason := w.end.Load()
		switch {
		case w.holds && h == nil:
			return b, false, ErrSlow
		case reason != nil && (h == nil || h.line.done()):
			return w.out.appendEnd(b, *reason), false, io.EOF
		case h != nil:
			b = w.sendHeld(b, h)
		case w.reset != "":
			b, more = w.beginState(b)
		default:
			b, more = w.sendChanges(b)
		}
	}
	return b, more, nil
}

// hold keeps an entry for later calls of Next, or lets go of it if h is nil.
func (w *Watcher) hold(h *held) {
	w.hub.mu.Lock()
	defer w.hub.mu.Unlock()
	w.held.Store(h)
	if w.holds = h != nil; w.holds {
		w.hub.holders[w] = w.hub.passed
	} else {
		delete(w.hub.holders, w)
	}
}

// sendHeld sends a part of the current line, or begins the next line of a state.
func (w *Watcher) sendHeld(b []byte, h *held) []byte {
	switch {
	case !h.line.done():
		return h.line.appendSome(b, &w.out)
	case h.inState:
		return w.continueState(b, h)
	}
	w.hold(nil)
	return b
}

// sendChanges sends entries of the history.
func (w *Watcher) sendChanges(b []byte) (_ []byte, more bool) {
	var taken [takeMax]*entry
	entries, upTo, all, ok := w.take(taken[:0])
	if !ok {
		w.reset = historyGone
		return b, true
	}
	for _, e := range entries {
		if len(b) >= w.out.fill {
			return b, true
		}
		if slices.ContainsFunc(e.cleared, w.group.filter.overlaps) {
			w.reset = prefixDeleted
			return b, true
		}
		l := line{changes: e.changes, filter: w.group.filter}
		if w.at = e.index; !l.skip() {
			continue
		}
		l.encoded = w.hub.encodingOf(e)
		if b = l.appendSome(w.out.appendChangeHead(b, e.index), &w.out); !l.done() {
			w.hold(&held{line: l})
			return b, true
		}
	}
	if !all {
		return b, true
	}
	if w.at = upTo; w.report.Load() {
		w.report.Store(false)
		b = w.out.appendMark(b, "progress", w.at)
	}
	return b, false
}

// take returns the next entries that may concern the watcher. If they are all up to the last applied entry `upTo`, the hub wakes the
// watcher at the next one. ok is false if an entry is missing.
func (w *Watcher) take(to []*entry) (entries []*entry, upTo raft.Index, all, ok bool) {
	h, g := w.hub, w.group
	h.mu.Lock()
	defer h.mu.Unlock()
	if w.at < g.lost {
		return nil, 0, false, false
	}
	from := g.entries
	if w.at < g.since { // the cursor is older than the group
		from = h.history
	}
	if from = after(from, w.at); len(from) > takeMax {
		return append(to, from[:takeMax]...), 0, false, true
	}
	g.await(w)
	return append(to, from...), h.at, true, true
}

// encodingOf returns the encoding of an entry. The first watcher that needs it makes it, so an entry without watchers costs nothing.
func (h *Hub) encodingOf(e *entry) *encoding {
	if encoded := e.encoded.Load(); encoded != nil {
		return encoded
	}
	encoded := encode(e.changes)
	h.mu.Lock()
	defer h.mu.Unlock()
	if e.encoded.CompareAndSwap(nil, encoded) && e.index > h.floor {
		bytes := int64(cap(encoded.text))
		e.bytes += bytes
		h.charge(bytes)
	}
	return e.encoded.Load()
}

// AppendRefusal appends a whole stream of server-sent events for a watch that cannot begin now. It repeats the cursor of the request,
// because the HTML standard (§9.2.6) lets an event without an id clear the one that the browser has.
func AppendRefusal(b []byte, reason string, cursor Cursor) []byte {
	out := newEncoder(cursor.Cluster, true)
	b = append(b, "retry: 1000\nid: "...)
	if cursor == (Cursor{}) {
		b = append(b, noCursor...)
	} else {
		b = out.appendCursor(b, cursor.Index)
	}
	return out.appendEnd(append(b, '\n'), reason)
}
