package sim

import (
	"fmt"
	"time"

	"raftlab/node/internal/kv"
	"raftlab/node/internal/watch"
	"raftlab/raft"
)

// withAKey is like duringRun, but also waits until a key exists.
func withAKey(violate func(*world, *simNode)) func(*world) {
	return func(w *world) {
		ready := func() bool {
			return w.leader() != nil && w.leader().store.Len() > 0 && w.ledger.present > 0 && w.ledger.last() > 10
		}
		w.laterWhen(0, ready, func() { violate(w, w.leader()) })
	}
}

// tickAfter checks a tick, while the model has the given lifetime for a key.
func tickAfter(t func(w *world, existing string) lifetime) func(*world) {
	return withAKey(func(w *world, m *simNode) {
		w.ledger.lifetimes = []lifetime{t(w, m.list()[0].Key)}
		w.checkTick(m, raft.Entry{Index: w.ledger.last() + 1}, toldTime{})
	})
}

// watcherGets gives a line to a watcher of all keys that has the entries up to `at`. The line is about the last entry, unless `back` is set.
func watcherGets(kind string, at raft.Index, back bool) func(*world) {
	return withAKey(func(w *world, m *simNode) {
		c, index := &watcher{w: w, node: m, at: at}, w.ledger.last()
		if c.filter.Prefix = true; back {
			index = at - 1
		}
		c.check(fmt.Appendf(nil, `{"type":%q,"index":%d}`, kind, index))
	})
}

var keyViolations = []violation{
	{"a key expires early", "expiry", "but its TTL is", tickAfter(func(w *world, _ string) lifetime {
		return lifetime{key: "missing", written: w.now, ttl: time.Second}
	})},
	{"a key outlives its time", "expiry", "still exists", tickAfter(func(_ *world, key string) lifetime {
		return lifetime{key: key, ttl: time.Second, counted: time.Second}
	})},
	{"a leader does not tell the time within one term", "expiry", "has not advanced the expiry clock", duringRun(func(w *world, m *simNode) {
		var quiet quietLooks
		for range quietLooksMax + 1 {
			w.checkQuietLook(m, &quiet, m.term)
		}
	})},
	{"a watch goes back", "watch", "back in time", watcherGets("progress", 5, true)},
	{"a progress overtakes a change", "watch", "was told", watcherGets("progress", 1, false)},
	{"a watch skips a change", "watch", "got a later change", watcherGets("change", 1, false)},
	{"a watch is reset for the prefix of another", "watch", "none concerns it", withAKey(func(w *world, m *simNode) {
		w.ledger.deletions = []deletion{{index: 5, prefix: "p/"}}
		(&watcher{w: w, node: m, filter: watch.Filter{Key: "t", Prefix: true}}).checkPrefixReset()
	})},
	{"a prefix has other keys than in the model", "ledger", "keys with the prefix", func(w *world) {
		w.checkTree(w.members[0], &kv.Txn{Then: []kv.Step{{Op: kv.DeletePrefix}}}, 1, false) // only the model has the key of entry 1
	}},
	{"a state lacks a key", "watch", "in the state", watcherGets("synced", 1, false)},
}
