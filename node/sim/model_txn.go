package sim

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"raftlab/node/internal/kv"
	"raftlab/raft"
)

// This file has the model's rules for transactions, prefixes and locks. It changes only the model.

// transact executes a transaction on the state of the model after entry `at`, and adds its writes to this entry. TxnReadBytesMax does not
// matter here, because the clients write small values.
func (m *model) transact(t *kv.Txn, at raft.Index, term raft.Term) kv.Result {
	r := kv.Result{Index: at, Term: term, Txn: &kv.TxnResult{}}
	steps := t.Then
	for i, c := range t.If {
		v := m.valueAt(c.Key, at)
		if map[kv.Test]bool{kv.HasVersion: v.here && v.index == c.Version, kv.HasValue: v.here && v.value == string(c.Value), kv.Exists: v.here, kv.Absent: !v.here}[c.Test] {
			continue
		}
		r.Txn.Failed = i + 1
		steps = t.Else
		if steps == nil {
			r.Existed = v.here
			if v.here {
				r.Current = v.index
			}
			return r
		}
		break
	}

	for i, s := range steps { // a client writes no number with a put, and adds too little for an overflow
		overwritten := slices.ContainsFunc(steps[:i], func(before kv.Step) bool { return before.Op == kv.Put && before.Key == s.Key })
		if s.Op == kv.Add && (overwritten || strings.HasPrefix(m.valueAt(s.Key, at).value, "v")) {
			r.Txn.NotANumber = i + 1
			return r
		}
	}

	r.Txn.Refused = m.refusedStep(t, steps, at)
	if r.Txn.Refused > 0 {
		r.Refusal = kv.TokenDropped
		return r
	}

	r.Done = true
	for _, s := range steps {
		old := m.valueAt(s.Key, at)
		result := kv.StepResult{Existed: old.here}
		switch {
		case s.Op == kv.DeletePrefix:
			result = m.deletePrefix(s.Key, at, t.Strict)
		case s.Op == kv.Add:
			n, _ := strconv.ParseInt(old.value, 10, 64) // 0 for a missing key
			result.ModIndex, result.Value, result.ContentType = at, fmt.Append(nil, n+s.By), "text/plain"
			m.write(s.Key, version{index: at, here: true, value: string(result.Value), ttl: s.TTL, keepTTL: s.KeepTTL || t.Explicit && s.TTL == 0})
		case s.Op == kv.Renew:
			if old.here {
				result.ModIndex = old.index
			}
			m.renew(s.Key, at)
		case s.Op != kv.Get:
			m.write(s.Key, version{index: at, here: s.Op == kv.Put, value: string(s.Value), ttl: s.TTL, keepTTL: s.KeepTTL,
				isData: t.Explicit && !t.Lock, isGuarded: t.Guarded})
			if s.Op == kv.Put {
				result.ModIndex = at
			}
		case old.here:
			result.ModIndex, result.Value, result.ContentType = old.index, []byte(old.value), "text/plain"
			result.Lock = t.Guarded && m.inLock(s.Key, at)
		}
		if t.Explicit && (s.Op == kv.Get || s.Op == kv.Add) {
			result.TTL = m.ttlOf(s.Key)
		}
		r.Txn.Steps = append(r.Txn.Steps, result)
	}
	return r
}

// deletion is a kv.DeletePrefix that has found keys.
type deletion struct {
	index  raft.Index
	prefix string
}

// keysBelow returns the keys of the model that have a prefix and exist after the entry `at`, in order.
func (m *model) keysBelow(prefix string, at raft.Index) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(m.versions)), func(key string) bool {
		return !strings.HasPrefix(key, prefix) || !m.valueAt(key, at).here
	})
}

// deletePrefix applies a kv.DeletePrefix to the model.
func (m *model) deletePrefix(prefix string, at raft.Index, keepsLocks bool) kv.StepResult {
	keys := m.keysBelow(prefix, at)
	found := len(keys)
	keys = slices.DeleteFunc(keys, func(key string) bool { return keepsLocks && m.inLock(key, at) })
	for _, key := range keys {
		m.write(key, version{index: at})
	}
	if len(keys) > 0 {
		m.deletions = append(m.deletions, deletion{at, prefix})
	}
	return kv.StepResult{Existed: len(keys) > 0, Deleted: len(keys), Kept: found - len(keys)}
}

// contenderValue is the value of the keys of locks in the trees, and of data that resembles them.
const contenderValue = `{"token":0}`

func (m *model) inLock(key string, at raft.Index) bool {
	v := m.valueAt(key, at)
	return v.value == contenderValue && !v.isData && m.ttlOf(key) != 0
}

// contention is what a key is to the locks.
type contention struct{ inLock, isGuarded bool }

// refusedStep returns the position of the first Put that would drop the token of a contender, from 1, or 0. No client stores a token.
func (m *model) refusedStep(t *kv.Txn, steps []kv.Step, at raft.Index) int {
	written := map[string]contention{}
	for i, s := range steps {
		old, changed := written[s.Key]
		if !changed {
			old = contention{m.inLock(s.Key, at), m.valueAt(s.Key, at).isGuarded}
		}
		keepsToken := changed && string(s.Value) == contenderValue // all steps of a transaction have one index, and so one token

		switch {
		case s.Op == kv.Put && old.inLock && (t.Guarded || old.isGuarded) && !t.Break && !keepsToken:
			return i + 1
		case s.Op == kv.Put:
			written[s.Key] = contention{string(s.Value) == contenderValue && (t.Lock || !t.Explicit), t.Guarded}
		case s.Op == kv.Delete:
			written[s.Key] = contention{}
		case s.Op == kv.DeletePrefix && !t.Strict:
			for _, other := range steps {
				if strings.HasPrefix(other.Key, s.Key) {
					written[other.Key] = contention{}
				}
			}
		}
	}
	return 0
}
