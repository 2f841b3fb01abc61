package sim

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"raftlab/linearizability"
	"raftlab/node/internal/kv"
	"raftlab/raft"
)

// treePrefixes are the prefixes that clients delete. Some contain others, one is a whole key, and the last has the keys that expire. Only the
// ledger checks these keys.
var treePrefixes = []string{"p/", "p/a", "p/a/", "p/b/", "p/b/1", "e"}

func treeKey(d draw) string { return fmt.Sprintf("%s%d", pick(d, "p/a/", "p/ab/", "p/b/"), d.IntN(12)) }

// chooseTree makes the deletion of a prefix alone, as DELETE /v1/kv does, or a transaction that fills a tree and may also delete and read it.
func (c *client) chooseTree(x *call) {
	w, d := c.w, draw{c.w.chance.clients}
	x.judged = false
	if d.IntN(4) == 0 {
		x.kind, x.key = linearizability.Delete, pick(d, treePrefixes...)
		x.txn = &kv.Txn{Then: []kv.Step{{Op: kv.DeletePrefix, Key: x.key}}}
	} else {
		x.kind, x.key, x.value = linearizability.Put, treeKey(d), w.newValue()
		w.ledger.writes[x.value] = x
		x.txn = &kv.Txn{Then: []kv.Step{{Op: kv.Put, Key: x.key, Value: []byte(x.value), ContentType: "text/plain"}}}
		for range d.IntN(10) {
			x.txn.Then = append(x.txn.Then, treeStep(d))
		}
	}

	if d.Float64() < w.plan.Sessions {
		c.openSession(x)
	}
	x.encode()
}

func treeStep(d draw) kv.Step {
	switch d.IntN(12) {
	case 0:
		return kv.Step{Op: kv.DeletePrefix, Key: pick(d, treePrefixes...)}
	case 1, 2, 3:
		return kv.Step{Op: kv.Get, Key: treeKey(d)}
	case 4:
		return kv.Step{Op: kv.Put, Key: treeKey(d), Value: []byte(contenderValue), ContentType: "text/plain", TTL: ttlMax}
	}
	return kv.Step{Op: kv.Put, Key: treeKey(d), Value: []byte("leaf"), ContentType: "text/plain"}
}

// deletion is a kv.DeletePrefix that has found keys.
type deletion struct {
	index  raft.Index
	prefix string
}

// keysBelow returns the keys of the model that have a prefix and exist after the entry `at`, in order.
func (l *ledger) keysBelow(prefix string, at raft.Index) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(l.versions)), func(key string) bool {
		return !strings.HasPrefix(key, prefix) || !l.valueAt(key, at).here
	})
}

// deletePrefix applies a kv.DeletePrefix to the model.
func (l *ledger) deletePrefix(prefix string, at raft.Index, keepsLocks bool) kv.StepResult {
	keys := l.keysBelow(prefix, at)
	found := len(keys)
	keys = slices.DeleteFunc(keys, func(key string) bool { return keepsLocks && l.inLock(key, at) })
	for _, key := range keys {
		l.write(key, version{index: at})
	}
	if len(keys) > 0 {
		l.deletions = append(l.deletions, deletion{at, prefix})
	}
	return kv.StepResult{Existed: len(keys) > 0, Deleted: len(keys), Kept: found - len(keys)}
}

// checkTree compares all keys of a node with the model, if the transaction that both have just applied deletes a prefix.
func (w *world) checkTree(m *simNode, t *kv.Txn, at raft.Index, repeat bool) {
	for _, s := range t.Then {
		if s.Op != kv.DeletePrefix {
			continue
		}

		w.mark("prefix-checked")
		want := len(w.ledger.keysBelow(s.Key, at))
		switch {
		case want == 0 || len(t.Then) > 1:
		case repeat:
			w.mark("prefix-retry-met-newer-keys")
		case w.ledger.agreed[at].result.Done:
			w.mark("prefix-kept-a-lock")
		}
		if got, _ := m.store.Count(s.Key); got != want {
			w.fail("ledger", "%v counts %d keys with the prefix %s after entry %d; expected %d", m.id, got, s.Key, at, want)
		}
		w.checkList(m, m.list(), at)
	}
}

// checkPrefixReset checks that a deletion has concerned the watcher since its last line. A reset for the keys of others would cost each
// application its whole state.
func (c *watcher) checkPrefixReset() {
	if !slices.ContainsFunc(c.w.ledger.deletions, c.awaits) {
		c.w.fail("watch", "%v has reset a watcher of %q for a deleted prefix, but none concerns it after entry %d", c.node.id, c.filter.Key, c.at)
	}
}

// awaits reports whether a deletion concerns the watcher, and comes after its last line.
func (c *watcher) awaits(d deletion) bool {
	return d.index > c.at && (c.follows(d.prefix) || strings.HasPrefix(c.filter.Key, d.prefix))
}
