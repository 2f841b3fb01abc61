package kv

import (
	"bytes"
	"slices"
	"strings"
	"time"

	"raftlab/raft"
)

// applyTxn executes a transaction.
func (s *state) applyTxn(result Result, t *Txn) Result {
	result, steps := s.decide(result, t)
	if !result.Done {
		return result
	}
	for i := range steps {
		switch step := &steps[i]; {
		case step.Op == Renew:
			s.renew(step.Key, step.item)
		case step.Op == DeletePrefix:
			r := &result.Txn.Steps[i]
			r.Deleted, r.Kept = s.deletePrefix(step.Key, t)
			r.Existed = r.Deleted > 0
		case step.Op != Get:
			s.replace(step.Key, step.item)
			s.lockNames.noteWrite(t.Head, step.Key, step.item)
		}
	}
	return result
}

// Read executes a transaction that only reads. All results come from the state after the entry at the returned position.
func (s *Store) Read(t *Txn) (Result, Position) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	result, _ := s.decide(Result{Index: s.at.Index, Term: s.at.Term}, t)
	return result, s.at
}

// TimeLeftOfRead is TimeLeft for the item that Read has found for a step, whatever was written since.
func (s *Store) TimeLeftOfRead(step *Step) time.Duration { return s.TimeLeft(*step.item) }

// decide checks the conditions of a transaction, and computes the results of its steps. It changes nothing, because the transaction
// has no effect if its reads return too many bytes, or a step fails. If result.Done is true, the transaction must now write the returned steps.
// The result of a DeletePrefix stays empty until then.
func (s *state) decide(result Result, t *Txn) (Result, []Step) {
	result.Txn = &TxnResult{}
	steps := t.Then
	for i := range t.If {
		item, exists := s.items.Get(t.If[i].Key)
		if t.If[i].holds(item, exists) {
			continue
		}
		result.Txn.Failed = i + 1
		if t.Else == nil {
			if result.Existed = exists; exists {
				result.Current = item.ModIndex
			}
			return result, nil
		}
		steps = t.Else
		break
	}
	var deleted []string // prefixes; what `written` has below them is newer

	written := make(map[string]*Item, len(steps)) // nil for a deleted key
	results, readBytes := make([]StepResult, len(steps)), 0
	for i := range steps {
		step, r := &steps[i], &results[i]
		if step.Op == DeletePrefix {
			deleted = append(deleted, step.Key)
			for _, earlier := range steps[:i] {
				item := written[earlier.Key]
				if item != nil && strings.HasPrefix(earlier.Key, step.Key) && !t.keeps(earlier.Key, item) {
					written[earlier.Key] = nil
				}
			}
			continue
		}

		item, changed := written[step.Key]
		if !changed {
			item, _ = s.items.Get(step.Key)
			inDeleted := slices.ContainsFunc(deleted, func(prefix string) bool { return strings.HasPrefix(step.Key, prefix) })
			if inDeleted && !t.keeps(step.Key, item) {
				item = nil
			}
		}
		r.Existed = item != nil
		switch {
		case step.Op == Add:
			if r.Value = step.valueAfter(item); r.Value == nil {
				result.Txn.NotANumber = i + 1
				return result, nil
			}
			r.ContentType, r.ModIndex = "text/plain", result.Index
			keepTTL := step.KeepTTL || t.Explicit && step.TTL == 0
			step.item = t.written(step.Key, newItem(step.Key, r.Value, r.ContentType, step.TTL, r.ModIndex), item, keepTTL)
			written[step.Key] = step.item
			r.TTL = t.toldTTL(step.item)
		case step.Op == Renew && item != nil:
			r.ModIndex, step.item = item.ModIndex, item.renewed(result.Index)
			written[step.Key] = step.item
		case step.Op == Put, step.Op == Delete:
			step.item = t.written(step.Key, step.item, item, step.KeepTTL)
			result.Refusal = t.lockRefusal(step.Key, step.item, item, step.KeepTTL, &s.lockNames)
			if result.Refusal != 0 {
				result.Txn.Refused = i + 1
				return result, nil
			}
			written[step.Key] = step.item
			if step.Op == Put {
				r.ModIndex = step.item.ModIndex
			}
		case item != nil:
			step.item = item // for TimeLeftOfRead
			r.Value, r.ContentType, r.ModIndex = item.Value, item.ContentType, item.ModIndex
			r.TTL = t.toldTTL(item)
			r.Lock = t.Guarded && LockToken(step.Key, item) != 0
			readBytes += len(item.Value)
		}
	}
	if readBytes > TxnReadBytesMax {
		result.Txn.TooLarge = true
		return result, nil
	}
	result.Done, result.Txn.Steps = true, results
	return result, steps
}

// toldTTL returns StepResult.TTL for an item.
func (t *Txn) toldTTL(item *Item) time.Duration {
	if !t.Explicit {
		return 0
	}
	return item.TTL()
}

func (c *Condition) holds(item *Item, exists bool) bool {
	switch c.Test {
	case HasVersion:
		return exists && item.ModIndex == c.Version
	case HasValue:
		return exists && bytes.Equal(item.Value, c.Value)
	case Exists:
		return exists
	}
	return !exists
}

// addsData is AddsData for a transaction. It returns true if Then or Else makes the state larger, because the conditions can change before
// the transaction is applied.
func (s *Store) addsData(t *Txn, command []byte) bool {
	s.mu.RLock()
	defer s.mu.RUnlock()
	if _, repeated := s.sessions.byKey.Get(t.IdempotencyKey); repeated {
		return false
	}
	puts := func(step Step) bool { return step.stores() }
	for _, steps := range [][]Step{t.Then, t.Else} {
		if slices.ContainsFunc(steps, puts) && needsSpace(s.addedBytes(steps), command) {
			return true
		}
	}
	return false
}

// addedBytes returns by how much the steps make a snapshot larger. Only the last write of each key counts. What a DeletePrefix frees
// does not count, because only a walk over its keys would tell.
func (s *state) addedBytes(steps []Step) (added int) {
	const fieldsBytes = 2 + 1 + 8 + 4 // of an item in a snapshot, without key, content type and value
	written := map[string]bool{}
	for i := len(steps) - 1; i >= 0; i-- {
		step := &steps[i]
		if step.Op == Get || step.Op == Renew || step.Op == DeletePrefix || written[step.Key] {
			continue
		}
		written[step.Key] = true
		old, exists := s.items.Get(step.Key)
		if step.stores() {
			added += fieldsBytes + len(step.Key) + len(step.valueAfter(old))
		}
		if exists {
			added -= fieldsBytes + len(step.Key) + len(old.Value)
		}
	}
	return added
}

// replace writes an item, or deletes the key if item is nil, and records the change.
func (s *state) replace(key string, item *Item) (existed bool) {
	old := s.set(key, item)
	if old != nil || item != nil {
		*s.changes = append(*s.changes, Change{Key: key, Item: item, Old: old})
	}
	return old != nil
}

// set is replace without the record. It returns the former item, or nil.
func (s *state) set(key string, item *Item) (old *Item) {
	var ends, starts *timer
	if item == nil {
		old, _ = s.items.Delete(key)
	} else {
		s.itemsBytes += item.memory(key)
		old, _ = s.items.Set(key, item)
		s.itemsSum += item.sum
		s.timers.apart += item.timersApart()
		starts = item.timer
	}
	if old != nil {
		s.itemsSum -= old.sum
		s.itemsBytes -= old.memory(key)
		ends = old.timer
	}
	s.timers.replace(ends, starts)
	s.timers.apart -= old.timersApart()
	s.timers.stated += item.rolesStated() - old.rolesStated()
	s.timers.guarded += item.rolesGuarded() - old.rolesGuarded()
	return old
}

// TxnResult is the part of a Result that only a transaction has.
type TxnResult struct {
	Failed    int          // position of the first condition that did not hold, from 1; 0 if all conditions held
	Steps     []StepResult // of the executed list, Then or Else
	TooLarge  bool         // nothing was done, because the values to read have more than TxnReadBytesMax bytes
	Forgotten bool         // the transaction took effect once, but the store no longer has the field Steps; see TxnRememberedBytesMax
	// NotANumber is 0, or the position of an Add in the executed list, from 1. Nothing was done then, because the value or the sum is no
	// integer of 64 bits.
	NotANumber int
	// Refused is 0, or the position of the Put in the executed list that has caused Result.Refusal, from 1.
	Refused int
}

// StepResult is the result of a Step.
type StepResult struct {
	Existed     bool          // the key existed before the step; for a DeletePrefix, any key that it has deleted
	ModIndex    raft.Index    // of the key after the step; 0 if the key does not exist
	Value       []byte        // Get and Add only
	ContentType string        // Get and Add only
	TTL         time.Duration // Get and Add only, with Head.Explicit: of the key after the step
	Lock        bool          // Get only, with Head.Guarded: the key is a contender
	Deleted     int           // DeletePrefix only: the number of deleted keys
	Kept        int           // DeletePrefix only: the number of keys that stay, because they belong to locks
}
