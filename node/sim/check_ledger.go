package sim

import (
	"bytes"
	"io"
	"slices"
	"time"

	"raftlab/linearizability"
	"raftlab/node/internal/kv"
	"raftlab/raft"
)

// machine is the state machine of a simulated node. After each entry, the simulator compares the result and the state with
// those of the other nodes.
type machine struct {
	*kv.Store
	w *world
	m *simNode
}

func (s machine) Apply(e raft.Entry) any {
	if e.Type == raft.EntryCommand && kv.Level(e.Data) > s.m.level {
		s.w.fail("formats", "%v got entry %d, which needs format level %d, but its release has only level %d", s.m.id, e.Index, kv.Level(e.Data), s.m.level)
	}
	result := s.Store.Apply(e).(kv.Result)
	s.w.checkApplied(s.m, e, result, s.Store.Hash())
	s.w.checkMemory(s.m, e)
	return result
}

func (s machine) Restore(from io.Reader) error {
	if err := s.Store.Restore(from); err != nil {
		return err
	}
	hash, index := s.Store.HashAt()
	s.w.checkRestored(s.m, index, hash)
	return nil
}

// ledger contains every entry that any node has applied, with its result. When the first node applies an entry, the result
// must agree with a simple model of the store. All other nodes must then get the same result.
type ledger struct {
	agreed []agreed         // by log index; element 0 is unused
	writes map[string]*call // by value: the call that writes this value; no two calls write the same value
	// proposed has the number of proposals of each command that were neither refused nor committed yet.
	proposed map[string]int
	since    map[string]raft.Index // by idempotency key, only for commands with Idempotency-Since: the entry that executed the command; unlike the store, the ledger forgets no key

	// The model of the store:
	versions  map[string][]version    // by key
	sessions  map[string]session      // by idempotency key
	keys      []string                // idempotency keys, the oldest first
	traces    map[identity]bool       // of the strict requests without Since
	keysMax   int                     // number of idempotency keys that the store remembers; a further key replaces the oldest
	present   int                     // number of keys that exist
	changes   map[raft.Index][]change // by entry, in the order of its steps
	lifetimes []lifetime              // of the keys with a TTL
	deletions []deletion

	ticks     map[string]toldTime // by command
	ticksSent int
	now       time.Duration // when the last entry was first applied

	scratch []byte // memory that the method same reuses
}

// session is the first request with an idempotency key, and its result.
type session struct {
	identity
	result kv.Result
}

type agreed struct {
	term   raft.Term
	hash   uint64 // hash of the state after the entry
	result kv.Result
	key    string
	value  string // value that the entry writes
	keys   int    // number of keys in the store after the entry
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

func newLedger(keysMax int) ledger {
	return ledger{
		agreed: make([]agreed, 1), versions: map[string][]version{}, sessions: map[string]session{}, writes: map[string]*call{},
		proposed: map[string]int{}, since: map[string]raft.Index{}, keysMax: keysMax,
		changes: map[raft.Index][]change{}, ticks: map[string]toldTime{}, traces: map[identity]bool{},
	}
}

// remembered returns the maximum number of idempotency keys that the store remembers.
func (w *world) remembered() int {
	if n := w.plan.Remembered; n > 0 {
		return n
	}
	return kv.SessionsMax
}

func (l *ledger) last() raft.Index { return raft.Index(len(l.agreed)) - 1 }

// log returns the writes that changed a key, for the log order check.
func (l *ledger) log() linearizability.Log {
	log := linearizability.Log{Node: "ledger", From: 1, To: uint64(l.last())}
	for i, a := range l.agreed {
		write := linearizability.LogEntry{Index: uint64(i), Term: uint64(a.term), Kind: linearizability.Put, Key: a.key, Value: a.value}
		if a.result.Current == 0 {
			write.Kind = linearizability.Delete
		}
		if a.key != "" && a.result.Txn == nil && a.result.Done && !a.result.Repeat && (a.result.Existed || write.Kind == linearizability.Put) {
			log.Entries = append(log.Entries, write)
		}
	}
	return log
}

// valueAt returns the value that a key had after entry i.
func (l *ledger) valueAt(key string, i raft.Index) version {
	v := l.versions[key]
	n, _ := slices.BinarySearchFunc(v, i+1, func(v version, i raft.Index) int { return int(v.index) - int(i) })
	if n == 0 {
		return version{}
	}
	return v[n-1]
}

// writtenAt returns the index of the entry that contains the write of a call, or zero.
func (l *ledger) writtenAt(x *call) raft.Index {
	for _, v := range l.versions[x.key] {
		if v.value == x.value {
			return v.index
		}
	}
	return 0
}

// checkApplied checks an entry that a node has applied, its result, and the hash of the new state.
func (w *world) checkApplied(m *simNode, e raft.Entry, got kv.Result, hash uint64) {
	l := &w.ledger
	w.sum(uint64(e.Index)<<20|uint64(e.Term), hash)
	switch {
	case e.Index <= l.last():
		switch a := &l.agreed[e.Index]; {
		case a.term != e.Term:
			w.fail("ledger", "%v applied entry %d of term %d, but another node applied an entry of term %d at this index", m.id, e.Index, e.Term, a.term)
		case !l.same(a.result, got):
			w.fail("ledger", "%v got the result %+v for entry %d, but another node had %+v", m.id, got, e.Index, a.result)
		case a.hash != hash:
			w.fail("ledger", "%v had state %016[3]x after entry %[2]d, but another node had %016[4]x", m.id, e.Index, hash, a.hash)
		}
		return
	case e.Index > l.last()+1:
		w.fail("ledger", "%v applied entry %d, but no node has applied entry %d", m.id, e.Index, l.last()+1)
		return
	}
	a := agreed{term: e.Term, hash: hash, result: got}
	want := kv.Result{Index: e.Index, Term: e.Term, Done: true}
	l.now = w.now
	var txn *kv.Txn
	if tick, is := l.ticks[string(e.Data)]; is {
		w.endProposal(e.Data)
		w.checkTick(m, e, tick)
		want.Done = got.Done // checkTick judges the effect
	} else if bytes.Equal(e.Data, forgetAll) {
		w.endProposal(e.Data)
		l.forgetResults()
	} else if e.Type == raft.EntryCommand {
		c, t, err := decoded(e.Data)
		if err != nil {
			w.fail("ledger", "entry %d cannot be decoded: %v", e.Index, err)
			return
		}
		a.key, a.value = c.Key, string(c.Value)
		txn = t
		w.endProposal(e.Data)
		w.checkOnce(m, c, e, got)
		w.markRefusal(c, got)
		want = l.expected(c, t, e)
		if by := l.writes[a.value]; c.Op == kv.Put && by != nil && by.outcome == linearizability.Failed && !want.Repeat && want.Err == nil {
			w.fail("ledger", "call %d was reported as failed, but entry %d contains its write", by.id, e.Index)
		}
	}
	a.keys = l.present
	l.agreed = append(l.agreed, a)
	switch {
	case want.Repeat && !got.Repeat && got.Err == nil:
		w.fail("ledger", "%v executed a retried request a second time, at entry %d after entry %d", m.id, e.Index, want.Index)
	case !l.same(want, got):
		w.fail("ledger", "%v got the result %+v for entry %d; expected %+v", m.id, got, e.Index, want)
	case txn != nil:
		w.checkTree(m, txn, e.Index, want.Repeat)
	}
}

// endProposal records that one proposal of a command was refused or committed. Each proposal ends only once, so a refused
// command is never committed.
func (w *world) endProposal(command []byte) {
	n, known := w.ledger.proposed[string(command)]
	if known && n == 0 {
		w.fail("ledger", "a command was committed after a node reported that it definitely failed: %.80q", command)
	}
	if known {
		w.ledger.proposed[string(command)] = n - 1
	}
}

// checkRefused checks that no log has an uncommitted entry with a refused command. The next leader could commit this entry.
func (w *world) checkRefused(by *simNode, command []byte) {
	w.mark("refused-command-checked")
	l := &w.ledger
	if l.proposed[string(command)] > 0 { // the client has repeated the command
		return
	}
	for _, m := range w.members {
		if !m.up || m.driver == nil {
			continue
		}
		r := m.raft()
		if term, ok := r.TermAt(l.last()); ok && term != l.agreed[l.last()].term { // this log contradicts a committed entry, so its end is never committed
			continue
		}
		for i := w.watch.Committed() + 1; i <= r.LastIndex(); i++ {
			if e, ok := r.EntryAt(i); ok && bytes.Equal(e.Data, command) {
				w.fail("ledger", "%v reported that a command definitely failed, but %v can still commit it at entry %d", by.id, m.id, i)
			}
		}
	}
}

// checkAddsData checks that a node with a full disk accepts deletes.
func (w *world) checkAddsData(m *simNode, x *call) {
	if x.kind == linearizability.Delete {
		w.fail("ledger", "%v would refuse the delete #%d on a full disk", m.id, x.id)
	}
}

// checkOnce checks that a command with Idempotency-Since takes effect only once, even if the store has forgotten its
// idempotency key.
func (w *world) checkOnce(m *simNode, c kv.Command, e raft.Entry, got kv.Result) {
	if c.Since == 0 || got.Err != nil || got.Repeat {
		return
	}
	if before, done := w.ledger.since[c.IdempotencyKey]; done {
		w.fail("ledger", "%v executed a request with Idempotency-Since %d twice, at entry %d and at entry %d", m.id, c.Since, before, e.Index)
	}
	w.ledger.since[c.IdempotencyKey] = e.Index
}

func (w *world) checkRestored(m *simNode, index raft.Index, hash uint64) {
	w.mark("restored-state-checked")
	if index > w.ledger.last() || w.ledger.agreed[index].hash != hash {
		w.fail("ledger", "%v restored a snapshot up to entry %d with state %016x, but other nodes had another state after this entry", m.id, index, hash)
	}
}

// expected applies a command to the model of the store, and returns the result that every node must get. The model is a second,
// simpler implementation of conditions, idempotency keys and versions. If t is not nil, the command is this transaction.
func (l *ledger) expected(c kv.Command, t *kv.Txn, e raft.Entry) kv.Result {
	var id identity
	if c.IdempotencyKey != "" {
		id = identityOf(c, t)
		if first, ok := l.sessions[c.IdempotencyKey]; ok && first.request != id.request {
			return kv.Result{Index: e.Index, Term: e.Term, Err: kv.ErrKeyReused}
		} else if ok {
			first.result.Repeat = true
			return first.result
		}
		if c.Since != 0 && len(l.keys) >= l.keysMax && l.sessions[l.keys[0]].result.Index > c.Since+1 { // all remembered keys are newer than Since, so the store may have forgotten the key of this command
			return kv.Result{Index: e.Index, Term: e.Term, Err: kv.ErrKeyForgotten}
		}
		err := l.refusal(c, id)
		if err != nil {
			return kv.Result{Index: e.Index, Term: e.Term, Err: err}
		}
	}
	r := l.execute(c, t, e)
	if c.IdempotencyKey != "" {
		l.sessions[c.IdempotencyKey] = session{id, remembered(r)}
		if c.Strict && c.Since == 0 {
			l.traces[id] = true
		}
		if l.keys = append(l.keys, c.IdempotencyKey); len(l.keys) > l.keysMax {
			delete(l.sessions, l.keys[0])
			l.keys = l.keys[1:]
		}
	}
	return r
}

func (l *ledger) execute(c kv.Command, t *kv.Txn, e raft.Entry) kv.Result {
	if t != nil {
		return l.transact(t, e.Index, e.Term)
	}
	old := l.valueAt(c.Key, e.Index)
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
		l.write(c.Key, version{index: e.Index, here: c.Op == kv.Put, value: string(c.Value), ttl: c.TTL, keepTTL: c.KeepTTL})
	}
	return r
}

func (l *ledger) write(key string, v version) {
	was := l.valueAt(key, v.index).here
	if was || v.here {
		l.changes[v.index] = append(l.changes[v.index], v.change(key))
	}
	if l.noteLifetime(key, v); v.here && !was {
		l.present++
	} else if was && !v.here {
		l.present--
	}
	l.versions[key] = append(l.versions[key], v)
}

// requestOf returns a command without the fields in which its attempts may differ.
func requestOf(c kv.Command, t *kv.Txn) string {
	if t != nil {
		without := *t
		without.IdempotencyKey, without.Since, without.Head = "", 0, kv.Head{}
		return string(encodedTxn(&without))
	}
	c.IdempotencyKey, c.Since, c.Head = "", 0, kv.Head{}
	return string(encoded(c))
}

// checkList checks the list of all keys that a node returned after it had applied the entries up to index `at`.
func (w *world) checkList(m *simNode, list []kv.Entry, at raft.Index) {
	w.mark("list-checked")
	l := &w.ledger
	if at > l.last() || len(list) != l.agreed[at].keys {
		w.fail("ledger", "%v listed %d keys after entry %d; expected %d", m.id, len(list), at, l.agreed[min(at, l.last())].keys)
		return
	}
	for i, e := range list {
		if v := l.valueAt(e.Key, at); !v.here || v.value != string(e.Item.Value) || v.index != e.Item.ModIndex || i > 0 && e.Key <= list[i-1].Key {
			w.fail("ledger", "%v listed key %s with value %q from entry %d; after entry %d, expected value %q from entry %d, and sorted keys", m.id, e.Key, e.Item.Value, e.Item.ModIndex, at, v.value, v.index)
		}
	}
}

// checkReadIndex checks the read index that Raft returns for a read. This index must not be below the commit index at the
// beginning of the read. A check of the returned value alone would rarely find a bug, because most nodes have applied newer
// entries than the read needs.
func (w *world) checkReadIndex(m *simNode, c *call, index, floor raft.Index) {
	w.mark("read-index-checked")
	if index < floor {
		w.fail("stale", "%v got the read index %d for read %d, but entry %d was committed before the read began", m.id, index, c.id, floor)
	}
}

// checkAnswer compares an answer to a client with the entries that the nodes have applied. The index in the answer must
// not be below the commit index at the beginning of the call. A read must return the value that the key had at this
// index. A write must return the index of its own entry.
func (w *world) checkAnswer(c *call, a answer) {
	w.mark("answer-checked")
	l := &w.ledger
	if a.Index > l.last() {
		w.fail("ledger", "the answer to call %d (%v) has the log index %d, but no node has applied more than entry %d", c.id, c.kind, a.Index, l.last())
		return
	}
	if c.kind == linearizability.Get {
		if a.Index < c.floor {
			w.fail("stale", "read %d returned the state after entry %d, but entry %d was committed before the read began", c.id, a.Index, c.floor)
		}
		if c.txn != nil {
			if want := l.transact(c.txn, a.Index, l.agreed[a.Index].term); !l.same(want, a.Result) {
				w.fail("ledger", "the transaction %d returned %+v after entry %d; expected %+v", c.id, a.Txn, a.Index, want.Txn)
			}
		} else if v := l.valueAt(c.key, a.Index); v.here != a.Existed || v.value != a.value {
			w.fail("ledger", "read %d returned %q for key %s after entry %d; expected %q", c.id, a.value, c.key, a.Index, v.value)
		}
	} else {
		if at := l.agreed[a.Index]; at.key != c.key || at.value != c.value {
			w.fail("ledger", "call %d wrote %q, but its answer has the log index %d, which wrote %q", c.id, c.value, a.Index, at.value)
		}
		if a.Index <= c.floor && c.attempt == 1 && !a.Repeat { // if the client repeated the call, the entry may come from an earlier attempt
			w.fail("stale", "call %d wrote entry %d, but entry %d was committed before the call began", c.id, a.Index, c.floor)
		}
	}
	w.history.acknowledged = max(w.history.acknowledged, a.Index)
}
