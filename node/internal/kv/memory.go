package kv

import (
	"sync"

	"raftlab/node/internal/format"
	"raftlab/raft"
)

const (
	// itemBytes is the memory of an Item and of its place in a half-full node of the tree.
	itemBytes = 112
	// timerBytes is the same for a timer, without its key.
	timerBytes = 64
	// stepResultBytes is the memory of a StepResult without its value, and of a TxnResult without its steps.
	stepResultBytes = 64
	// smallResultBytes is the size up to which a remembered result is no reason to refuse a transaction.
	smallResultBytes = 512
)

// allocated estimates the memory that Go allocates for n bytes. Size classes waste up to an eighth, and objects above 32 KiB get whole
// pages of 8 KiB (internal/runtime/gc/sizeclasses.go).
func allocated(n int) int64 {
	if n > 32<<10 {
		return int64(n+8191) &^ 8191
	}
	return int64(n+n/8+15) &^ 15
}

// memoryOf estimates the memory of a key with its value. The common content types need no memory; see intern.
func memoryOf(key string, value []byte, contentType string, expires bool) int64 {
	bytes := itemBytes + allocated(len(key)) + allocated(len(value))
	if len(contentType) > len("application/octet-stream") {
		bytes += allocated(len(contentType))
	}
	if expires {
		bytes += timerBytes + allocated(len(key))
	}
	return bytes
}

func (i *Item) memory(key string) int64 { return memoryOf(key, i.Value, i.ContentType, i.timer != nil) }

// memory estimates the memory of a remembered result.
func (r *TxnResult) memory() int64 {
	bytes := int64(1+len(r.Steps)) * stepResultBytes
	for i := range r.Steps {
		bytes += allocated(len(r.Steps[i].Value))
	}
	return bytes
}

// StateBytes estimates the memory of the keys, the values and the remembered results of transactions after the entry `applied`. All nodes
// have the same estimate after the same entry. It leaves out the idempotency keys and the traces, whose number is limited.
func (s *Store) StateBytes() (bytes int64, applied raft.Index) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.itemsBytes + s.sessions.resultsBytes, s.at.Index
}

// GrowthMax returns an upper bound of what a command adds to StateBytes in any state. It does not decode the command, because the leader
// calls it for every write.
func (s *Store) GrowthMax(command []byte) int64 {
	const rounding = 3 * 16 // of the key, the value and the content type
	size, kind := int64(len(command)), kindOf(command)
	if kind != kindCommand && kind != kindTxn {
		return 0
	}
	writes, bytes := int64(1), itemBytes+rounding+size+size/4
	if kind == kindTxn {
		writes = min(size/9, TxnStepsMax) // a step has at least nine bytes; see appendBody
		bytes = (1+writes)*(itemBytes+rounding+stepResultBytes) + (size+TxnRememberedBytesMax)*5/4
	}
	if Level(command) >= format.Expiry { // a timer with a copy of the key, and a sum in the item and in the result
		bytes += writes*(timerBytes+16+2*32) + min(size, writes*KeyBytesMax)*5/4
	}
	return bytes
}

// Grows reports whether a command needs more memory than the data that it replaces now. Unlike AddsData, it returns false for any value
// of the same size, such as the renewal of a lock.
func (s *Store) Grows(command []byte) bool { return s.commandGrows(command, true) }

// GrowsData is like Grows, but leaves out the remembered result of a transaction, which a Forget can free.
func (s *Store) GrowsData(command []byte) bool { return s.commandGrows(command, false) }

func (s *Store) commandGrows(command []byte, withResult bool) bool {
	var t *Txn
	var identify func() fingerprint // hashes the values, so only a known idempotency key calls it
	if kindOf(command) == kindTxn {
		var err error
		if t, err = DecodeTxn(command); err != nil {
			return false
		}
		identify = t.fingerprint
	} else {
		c, err := Decode(command)
		if err != nil {
			return false
		}
		step := Step{Op: c.Op, Key: c.Key, Value: c.Value, ContentType: c.ContentType, TTL: c.TTL, KeepTTL: c.KeepTTL}
		t = &Txn{IdempotencyKey: c.IdempotencyKey, Then: []Step{step}}
		identify = func() fingerprint { return fingerprintOf(c) }
	}

	s.mu.RLock()
	defer s.mu.RUnlock()

	// A retry adds nothing. Another request under the same key may: it takes effect if the key is evicted before its turn.
	first, known := s.sessions.byKey.Get(t.IdempotencyKey)
	if known && first.fingerprint == identify() {
		return false
	}

	remembers := withResult && t.IdempotencyKey != ""
	return s.grows(t.Then, remembers) || s.grows(t.Else, remembers)
}

// grows is Grows for one list of steps. A delete does not pay for a put of another key, because two waiting transactions may delete the
// same key.
func (s *state) grows(steps []Step, remembers bool) bool {
	var result, freed int64
	for i := range steps {
		step := &steps[i]
		old, exists := s.items.Get(step.Key)
		expires := step.TTL != 0 || step.KeepTTL && exists && old.timer != nil
		result += stepResultBytes
		switch {
		case step.stores() && (!exists || memoryOf(step.Key, step.valueAfter(old), step.ContentType, expires) > old.memory(step.Key)):
			return true
		case step.Op == Get && exists && len(old.Value) <= TxnRememberedBytesMax:
			result += allocated(len(old.Value))
		case step.Op == Delete && exists:
			freed += old.memory(step.Key)
		}
	}
	return remembers && result > smallResultBytes+freed
}

// Unload frees the memory of the state before a Restore. Until Restore succeeds, the store is empty, and a read has no valid result;
// see Unloaded.
func (s *Store) Unload() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.at.Index == 0 {
		return
	}
	s.reportJump() // the observers free their part of the old state too
	s.unloadedLevel = max(s.unloadedLevel, s.level())
	s.state = newState(s.sessions.max)
	s.wasUnloaded.Store(true)
}

// Unloaded reports whether a read that returned this position took place between Unload and Restore.
func (s *Store) Unloaded(at Position) bool { return at.Index == 0 && s.wasUnloaded.Load() }

// NotifyAbove makes the store call `notify` once, as soon as its keys and values need more than the given memory. This can be in the middle of
// Restore or Apply, so `notify` must not use the store. Call NotifyAbove before any other method.
func (s *Store) NotifyAbove(bytes int64, notify func()) {
	s.alarm = &memoryAlarm{bytes, sync.OnceFunc(notify)}
}

type memoryAlarm struct {
	bytesMax int64
	notify   func()
}

func (a *memoryAlarm) check(bytes int64) {
	if a != nil && bytes > a.bytesMax {
		a.notify()
	}
}
