package watch

import (
	"slices"

	"raftlab/node/internal/kv"
)

// Usage has the bytes of the keys and values that a Hub keeps, for the assertions of raftd-lab.
type Usage struct {
	History  int64 // without the last entry, which always stays
	Versions int64
}

// Measure counts the bytes, and ignores the sums of the Hub.
func Measure(h *Hub) (u Usage) {
	h.mu.Lock()
	defer h.mu.Unlock()

	for _, e := range h.history[:max(0, len(h.history)-1)] {
		for _, c := range e.changes {
			if c.Item != nil {
				u.History += int64(len(c.Key) + len(c.Item.Value))
			}
		}
	}

	count := func(v kv.Version) bool {
		u.Versions += int64(len(v.Key) + len(v.Item.Value))
		return true
	}
	h.versions.byKey.Scan(count)
	for _, v := range slices.Concat(h.versions.recent.list, h.versions.spared.list) {
		if !v.isIndexed {
			count(v.Version)
		}
	}
	return u
}
