package sim

import (
	"fmt"
	"time"

	"raftlab/node/internal/kv"
	"raftlab/node/internal/watch"
	"raftlab/raft"
)

// withAKey is like duringRun, but also waits until a key exists.
func withAKey(violate func(*world, *node)) func(*world) {
	return func(w *world) {
		ready := func() bool {
			return w.cluster.leader() != nil && w.cluster.leader().store.Len() > 0 && w.ledger.model.present > 0 && w.ledger.last() > 10
		}
		w.laterWhen(0, ready, func() { violate(w, w.cluster.leader()) })
	}
}

// tickAfter checks a tick, while the model has the given lifetime for a key.
func tickAfter(t func(w *world, existing string) lifetime) func(*world) {
	return withAKey(func(w *world, m *node) {
		w.ledger.model.lifetimes = []lifetime{t(w, listAll(m.store)[0].Key)}
		w.ledger.checkTick(m.replica(), raft.Entry{Index: w.ledger.last() + 1}, toldTime{})
	})
}

// watcherGets gives a line to a watcher of all keys that has the entries up to `at`. The line is about the last entry, unless `back` is set.
func watcherGets(kind string, at raft.Index, back bool) func(*world) {
	return withAKey(func(w *world, m *node) {
		c, index := &watcher{env: w.env, ledger: w.ledger, node: m, at: at}, w.ledger.last()
		if c.filter.Prefix = true; back {
			index = at - 1
		}
		c.check(fmt.Appendf(nil, `{"type":%q,"index":%d}`, kind, index))
	})
}

var keyViolations = []violation{
	{"a key expires early", "expiry", "but its TTL is", tickAfter(func(w *world, _ string) lifetime {
		return lifetime{key: "missing", written: w.clock.now, ttl: time.Second}
	})},
	{"a key outlives its time", "expiry", "still exists", tickAfter(func(_ *world, key string) lifetime {
		return lifetime{key: key, ttl: time.Second, counted: time.Second}
	})},
	{"a leader does not tell the time within one term", "expiry", "has not advanced the expiry clock", duringRun(func(w *world, m *node) {
		var quiet quietLooks
		for range quietLooksMax + 1 {
			(&keepers{env: w.env}).checkQuietLook(m, &quiet, m.term)
		}
	})},
	{"a watch goes back", "watch", "back in time", watcherGets("progress", 5, true)},
	{"a progress overtakes a change", "watch", "was told", watcherGets("progress", 1, false)},
	{"a watch skips a change", "watch", "got a later change", watcherGets("change", 1, false)},
	{"a watch is reset for the prefix of another", "watch", "none concerns it", withAKey(func(w *world, m *node) {
		w.ledger.model.deletions = []deletion{{index: 5, prefix: "p/"}}
		(&watcher{env: w.env, ledger: w.ledger, node: m, filter: watch.Filter{Key: "t", Prefix: true}}).checkPrefixReset()
	})},
	{"a prefix has other keys than in the model", "ledger", "keys with the prefix", func(w *world) {
		w.ledger.checkTree(w.cluster.nodes[0].replica(), &kv.Txn{Then: []kv.Step{{Op: kv.DeletePrefix}}}, 1, false) // only the model has the key of entry 1
	}},
	{"a state lacks a key", "watch", "in the state", watcherGets("synced", 1, false)},
}
