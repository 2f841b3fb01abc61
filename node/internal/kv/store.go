package kv

import (
	"container/list"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/tidwall/btree"

	"raftlab/node/internal/format"
	"raftlab/raft"
)

// Item is the value of a key. Callers must not change the bytes of Value.
type Item struct {
	Value       []byte
	ContentType string
	ModIndex    raft.Index // index of the entry that last wrote the key

	sum   setHash // hash of the key and the item; see itemSum
	timer *timer  // nil if the key does not expire
}

// newItem returns the item that the entry at `index` writes.
func newItem(key string, value []byte, contentType string, ttl time.Duration, index raft.Index) *Item {
	item := &Item{Value: value, ContentType: contentType, ModIndex: index}
	if ttl != 0 {
		item.timer = &timer{key: key, written: index, ttl: ttl}
	}
	item.sum = itemSum(key, item)
	return item
}

// Result is the result of a command.
type Result struct {
	Index   raft.Index // log entry that executed the command; for a retry, the first entry with the same idempotency key
	Term    raft.Term  // term of the entry at Index
	Done    bool       // the command took effect; false if its condition failed or Err is set
	Existed bool       // the key existed before the command
	Current raft.Index // ModIndex of the key after the command; 0 if the key does not exist
	Repeat  bool       // the result comes from an earlier request with the same idempotency key
	Err     error      // nil, ErrKeyReused, ErrKeyForgotten or ErrTracesFull; after an error the command changed nothing
	Txn     *TxnResult // only for a Txn; if its condition failed, Existed and Current belong to the key of this condition

	Refusal LockRefusal // if not 0, the command changed nothing
}

// ConditionFailed reports whether the command changed nothing because its condition did not hold.
func (r Result) ConditionFailed() bool {
	return !r.Done && r.Err == nil && r.Refusal == 0 && (r.Txn == nil || !r.Txn.TooLarge && r.Txn.NotANumber == 0)
}

// Position identifies the last entry that was applied before a read.
type Position struct {
	Index raft.Index
	Term  raft.Term // term of the entry at Index
}

// Store is the state machine. One goroutine calls Apply; all other methods are safe for concurrent use.
//
// A mutex separates readers from Apply. Readers hold the mutex only for one key or one page of a list, and Apply deletes a prefix without
// it, so waits are short.
type Store struct {
	mu sync.RWMutex
	state
	aside     sync.Mutex // held by applyAside, so that no observer joins meanwhile; it comes before mu
	recent    recentHashes
	observers list.List // of Observer; this and state.changes are no slices, because the type Store must stay comparable

	alarm         *memoryAlarm // see NotifyAbove; may be nil
	wasUnloaded   atomic.Bool  // Unload has emptied the store at least once
	unloadedLevel format.Level // of the state before Unload, until Restore: StateLevel must not fall in between
}

// state is the part of a Store that a snapshot contains.
type state struct {
	items    *btree.Map[string, *Item] // items are immutable
	itemsSum setHash
	sessions sessions
	at       Position
	chain    chain
	timers   timers

	lockNames lockNames

	itemsBytes int64     // see StateBytes
	changes    *[]Change // of the entry that is being applied
	changesMax int       // see Observer
}

func newState(sessionsMax int) state {
	return state{
		items: btree.NewMap[string, *Item](0), sessions: newSessions(sessionsMax), timers: newTimers(), changes: new([]Change),
		lockNames: lockNames{hashes: new(btree.Set[uint64])},
	}
}

// copy returns a copy that later changes of s do not affect. Both share the unchanged tree nodes, and sessionsByKey. The caller
// must hold the write lock.
func (s *state) copy() state {
	c := *s
	c.changes = new([]Change)
	c.items, c.sessions = s.items.Copy(), s.sessions.copy()
	c.timers.byEnd = s.timers.byEnd.Copy()
	c.lockNames.hashes = s.lockNames.hashes.Copy()
	return c
}

// New returns an empty store. The first entry to apply has the index 1.
func New() *Store { return NewRemembering(SessionsMax) }

// NewRemembering returns an empty store that remembers the given number of idempotency keys instead of SessionsMax. Tests pass
// a small number, so that the store forgets keys after a few commands. All nodes of a cluster must remember the same number of
// keys.
func NewRemembering(keys int) *Store { return &Store{state: newState(keys)} }

// Apply applies the next entry of the log, of any type, and returns a Result. If this build does not understand the command,
// Apply changes nothing and returns an error, and the node must stop.
func (s *Store) Apply(e raft.Entry) any {
	var w write
	if e.Type == raft.EntryCommand {
		var err error
		if w, err = prepare(e); err != nil { // copy and hash the value before taking the lock, because both are slow
			return notUnderstood(e, err)
		}
	}
	if w.txn != nil && w.txn.deletesPrefix() {
		return s.applyAside(e, w)
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	result := s.applyEntry(e, w)
	s.finishEntry()
	return result
}

// applyEntry changes the state by one entry.
func (s *state) applyEntry(e raft.Entry, w write) Result {
	if e.Index != s.at.Index+1 {
		panic(fmt.Sprintf("kv: entry %d of term %d applied after entry %d of term %d", e.Index, e.Term, s.at.Index, s.at.Term))
	}
	result := Result{Index: e.Index, Term: e.Term}
	switch {
	case e.Type == raft.EntryCommand && w.command.IdempotencyKey != "":
		result = s.applyOnce(result, w)
	case e.Type == raft.EntryCommand:
		result = s.apply(result, w)
	default: // an entry without a command changes only the position
		result.Done = true
	}
	s.at = Position{Index: e.Index, Term: e.Term}
	s.chain.add(e, result)
	return result
}

// finishEntry updates everything beside the state. The caller must have held the write lock since the state changed.
func (s *Store) finishEntry() {
	s.recent.add(s.at.Index, s.hash())
	s.reportChanges()
	s.alarm.check(s.itemsBytes)
}

// write is a decoded command, with the values that do not depend on the state.
type write struct {
	command     Command
	item        *Item       // Put only
	fingerprint fingerprint // set only for a command with an idempotency key
	request     requestID   // likewise
	txn         *Txn        // if not nil, the command is Txn.identity
	tick        *Tick       // if not nil, all other fields are empty
	forget      *Forget     // likewise
	drop        *DropTraces // likewise
}

func prepare(e raft.Entry) (write, error) {
	switch kindOf(e.Data) {
	case kindTxn:
		return prepareTxn(e)
	case kindTick:
		tick, err := decodeTick(e.Data)
		return write{tick: tick}, err
	case kindForget:
		forget, err := decodeForget(e.Data)
		return write{forget: forget}, err
	case kindDropTraces:
		drop, err := decodeDropTraces(e.Data)
		return write{drop: drop}, err
	}
	c, err := Decode(e.Data)
	if err != nil {
		return write{}, err
	}
	w := write{command: c}
	if c.Op == Put {
		w.item = newItem(c.Key, c.Value, c.ContentType, c.TTL, e.Index)
	}
	if c.IdempotencyKey != "" {
		w.identify(fingerprintOf(c))
	}
	return w, nil
}

// apply executes a command if its condition is true.
func (s *state) apply(result Result, w write) Result {
	if w.command.LockNames {
		s.lockNames.noteEarlierLocks(&s.timers)
	}

	switch {
	case w.txn != nil:
		return s.applyTxn(result, w.txn)
	case w.tick != nil:
		return s.applyTick(result, w.tick)
	case w.forget != nil:
		s.sessions.forgetResults(int64(w.forget.Keep))
		result.Done = true
		return result
	case w.drop != nil:
		s.sessions.traces.drop(w.drop.UpTo)
		result.Done = true
		return result
	}
	c := &w.command
	ignoresOld := c.IfMatch == 0 && !c.IfExists && !c.IfNoneMatch && !c.KeepTTL && !c.Explicit && s.timers.guarded == 0
	if c.Op == Put && ignoresOld { // needs only one search in the tree
		result.Done, result.Existed, result.Current = true, s.replace(c.Key, w.item), w.item.ModIndex
		return result
	}
	old, existed := s.items.Get(c.Key)
	w.item = c.written(c.Key, w.item, old, c.KeepTTL)
	result.Existed = existed
	if existed {
		result.Current = old.ModIndex
	}
	switch {
	case c.IfMatch != 0 && result.Current != c.IfMatch,
		c.IfExists && !existed,
		c.IfNoneMatch && existed:
		return result
	}
	result.Refusal = c.lockRefusal(c.Key, w.item, old, c.KeepTTL, &s.lockNames)
	if result.Refusal != 0 {
		return result
	}
	result.Done, result.Current = true, 0
	s.replace(c.Key, w.item)
	s.lockNames.noteWrite(c.Head, c.Key, w.item)
	if w.item != nil {
		result.Current = w.item.ModIndex
	}
	return result
}

// Get returns the item of a key, and the last entry that was applied before the read.
func (s *Store) Get(key string) (Item, bool, Position) {
	s.mu.RLock()
	item, ok := s.items.Get(key)
	at := s.at
	s.mu.RUnlock()
	if !ok {
		return Item{}, false, at
	}
	return *item, true, at
}

// GetAll is Get for several keys of one state. A missing key has a nil item.
func (s *Store) GetAll(keys []string) ([]*Item, Position) {
	items := make([]*Item, len(keys))
	s.mu.RLock()
	defer s.mu.RUnlock()
	for i, key := range keys {
		items[i], _ = s.items.Get(key)
	}
	return items, s.at
}

func (s *Store) Len() int {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.items.Len()
}

// Applied returns the index of the last applied entry.
func (s *Store) Applied() raft.Index {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.at.Index
}

// Hash returns a hash of all applied entries and of the state.
func (s *Store) Hash() uint64 {
	hash, _ := s.HashAt()
	return hash
}

// HashAt returns the result of Hash and the index of the last applied entry. If two nodes return the same index, they must
// return the same hash.
func (s *Store) HashAt() (uint64, raft.Index) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.hash(), s.at.Index
}

// AddsData reports whether a command may make the state larger. AddsData returns false for a delete, for a repeated request,
// and for a command that frees more than it adds; see needsSpace.
func (s *Store) AddsData(command []byte) bool {
	if kindOf(command) == kindTxn {
		t, err := DecodeTxn(command)
		return err == nil && s.addsData(t, command)
	}
	c, err := Decode(command)
	if err != nil || c.Op == Delete {
		return false
	}
	s.mu.RLock()
	defer s.mu.RUnlock()
	if _, repeated := s.sessions.byKey.Get(c.IdempotencyKey); repeated {
		return false
	}
	old, exists := s.items.Get(c.Key)
	return !exists || needsSpace(len(c.Value)-len(old.Value), command)
}

// needsSpace reports whether a full disk must refuse a command that changes the size of the state by `added` bytes. A command that keeps
// the size can be repeated for ever, and fills the log. Only a small one passes, such as the renewal of a lock: it costs about as much as a delete.
func needsSpace(added int, command []byte) bool {
	return added > 0 || added == 0 && len(command) > 2*KeyBytesMax
}
