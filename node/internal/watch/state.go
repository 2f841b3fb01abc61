package watch

import "raftlab/node/internal/kv"

// A watcher sends its state page by page, as a listing does. A state never begins anew: it is completed, or the stream ends with ErrSlow.

// pageKeysMax is the number of keys that a watcher reads from the store at a time.
const pageKeysMax = 64

func (w *Watcher) beginState(b []byte) (_ []byte, more bool) {
	h := w.hub
	h.mu.Lock()
	w.group.await(w) // first, or the watcher could miss the end of the loading
	at := h.at
	h.states++
	w.state = &bookmark{prefix: w.group.filter.Key, at: at, id: h.states, watcher: w, isComplete: true}
	h.versions.bookmarks.place(w.state)
	w.held.Store(&held{inState: true})
	h.mu.Unlock()
	w.holds = true
	// From here on, a snapshot drops the state. The store may have begun to load one before.
	if h.store.Unloaded(kv.Position{Index: h.store.Applied()}) {
		w.endState()
		return b, false
	}
	if w.reset != start {
		h.resets.Add(1)
	}
	b = w.out.appendReset(b, at, w.reset)
	w.at, w.reset = at, ""
	return b, true
}

func (w *Watcher) endState() {
	w.hub.mu.Lock()
	defer w.hub.mu.Unlock()
	w.hub.versions.bookmarks.remove(w.state)
	w.state = nil
	w.held.Store(nil)
	w.holds = false
}

// continueState begins the next line of the state. The previous line is complete.
func (w *Watcher) continueState(b []byte, h *held) []byte {
	page, ok := w.nextPage(h.last)
	switch {
	case !ok:
		return b
	case len(page) == 0:
		w.endState()
		w.report.Store(false)
		return w.out.appendMark(b, "synced", w.at)
	}

	h.last = page[len(page)-1].Key
	h.line = line{changes: page, filter: w.group.filter}
	return w.out.appendStateHead(b, w.at)
}

// nextPage returns keys of the state that sort after `last`. The result ok is false if the hub has dropped the state.
func (w *Watcher) nextPage(last string) (page []kv.Change, ok bool) {
	h := w.hub
	var view kv.View
	h.store.WithView(func(current kv.View) {
		h.mu.Lock()
		defer h.mu.Unlock()
		ok = h.versions.bookmarks.find(w.state) != nil
		if ok {
			w.state.after = last
			h.versions.bookmarks.place(w.state)
			view = h.versions.asOf(current, w.state.at)
		}
	})
	if !ok {
		return nil, false
	}

	filter := w.group.filter
	var bytes int64
	view.Ascend(filter.Key, last, func(key string, item *kv.Item) bool {
		if !filter.selects(key) {
			return false
		}
		page = append(page, kv.Change{Key: key, Item: item})
		bytes += itemBytes(key, item)
		return len(page) < pageKeysMax && bytes < int64(w.out.fill)
	})
	return page, true
}
