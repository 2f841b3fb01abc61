package sim

import (
	"slices"
	"time"

	"raftlab/node/internal/kv"
	"raftlab/raft"
)

// model is a second, simpler implementation of the store: its versions, conditions, idempotency keys, TTLs and transactions. It keeps
// every version of every key, so it can tell the state after any entry. It refers to no other part.
type model struct {
	now time.Duration // when the last entry was first applied; the ledger sets it

	versions  map[string][]version    // by key
	present   int                     // number of keys that exist
	changes   map[raft.Index][]change // by entry, in the order of its steps
	lifetimes []lifetime              // of the keys with a TTL
	deletions []deletion

	sessions map[string]session // by idempotency key
	keys     []string           // idempotency keys, the oldest first
	keysMax  int                // number of idempotency keys that the store remembers; a further key replaces the oldest
	traces   map[identity]bool  // of the strict requests without Since
}

func newModel(keysMax int) *model {
	return &model{
		versions: map[string][]version{}, changes: map[raft.Index][]change{},
		sessions: map[string]session{}, keysMax: keysMax, traces: map[identity]bool{},
	}
}

// version is the state of a key after one write, until the next write of this key.
type version struct {
	index   raft.Index // the entry that contains the write
	here    bool       // the key exists
	value   string
	ttl     time.Duration
	keepTTL bool
	isData  bool // its write has declared that it is no lock
	expired bool

	isGuarded bool // its write had kv.Head.Guarded
}

// change is what a watch reports about one key.
type change struct {
	Key, Value       string
	Version          raft.Index
	Deleted, Expired bool
	Renewed          bool
}

func (v version) change(key string) change {
	if !v.here {
		return change{Key: key, Deleted: true, Expired: v.expired}
	}
	return change{Key: key, Value: v.value, Version: v.index}
}

// valueAt returns the value that a key had after entry i.
func (m *model) valueAt(key string, i raft.Index) version {
	v := m.versions[key]
	n, _ := slices.BinarySearchFunc(v, i+1, func(v version, i raft.Index) int { return int(v.index) - int(i) })
	if n == 0 {
		return version{}
	}
	return v[n-1]
}

// writtenAt returns the index of the entry that contains the write of a value, or zero.
func (m *model) writtenAt(key, value string) raft.Index {
	for _, v := range m.versions[key] {
		if v.value == value {
			return v.index
		}
	}
	return 0
}

// execute runs a command, or the transaction t, without regard to its idempotency key.
func (m *model) execute(c kv.Command, t *kv.Txn, e raft.Entry) kv.Result {
	if t != nil {
		return m.transact(t, e.Index, e.Term)
	}

	old := m.valueAt(c.Key, e.Index)
	r := kv.Result{Index: e.Index, Term: e.Term, Existed: old.here}
	if old.here {
		r.Current = old.index
	}

	holds := (c.IfMatch == 0 || r.Current == c.IfMatch) && (!c.IfExists || old.here) && (!c.IfNoneMatch || !old.here)
	if holds {
		r.Done, r.Current = true, 0
		if c.Op == kv.Put {
			r.Current = e.Index
		}
		m.write(c.Key, version{index: e.Index, here: c.Op == kv.Put, value: string(c.Value), ttl: c.TTL, keepTTL: c.KeepTTL})
	}
	return r
}

// write adds a version of a key.
func (m *model) write(key string, v version) {
	was := m.valueAt(key, v.index).here
	if was || v.here {
		m.changes[v.index] = append(m.changes[v.index], v.change(key))
	}
	m.noteLifetime(key, v)
	if v.here && !was {
		m.present++
	} else if was && !v.here {
		m.present--
	}
	m.versions[key] = append(m.versions[key], v)
}

// lifetime is the time of a key with a TTL, as the simulator measures it.
type lifetime struct {
	key     string
	index   raft.Index // of the write
	written time.Duration
	ttl     time.Duration
	// counted is the time since the write between ticks that followed each other in one term, up to upkeep.StepMax for each. A correct
	// cluster loses only the rest.
	counted time.Duration
	ticks   int // applied since the write
	last    toldTime
}

// noteLifetime records a write in the model. The caller is applying its entry for the first time.
func (m *model) noteLifetime(key string, v version) {
	if v.keepTTL && m.ttlOf(key) != 0 {
		return
	}
	m.lifetimes = slices.DeleteFunc(m.lifetimes, func(old lifetime) bool { return old.key == key })
	if v.ttl != 0 {
		m.lifetimes = append(m.lifetimes, lifetime{key: key, index: v.index, written: m.now, ttl: v.ttl})
	}
}

func (m *model) ttlOf(key string) time.Duration {
	for _, t := range m.lifetimes {
		if t.key == key {
			return t.ttl
		}
	}
	return 0
}

// renew applies a kv.Renew to the model.
func (m *model) renew(key string, at raft.Index) {
	if ttl := m.ttlOf(key); ttl != 0 {
		c := m.valueAt(key, at).change(key)
		c.Renewed = true
		m.changes[at] = append(m.changes[at], c)
		m.noteLifetime(key, version{index: at, ttl: ttl})
	}
}
