package kv

import (
	"slices"
	"sort"
	"strings"

	"raftlab/node/internal/lockqueue"
	"raftlab/raft"
)

// DeletePrefix is the operation of a Step that deletes all keys that begin with Step.Key. An empty Key deletes all keys. With Txn.Strict,
// the keys of locks stay; see InLock. A Command cannot have this operation.
const DeletePrefix Op = 6

func (t *Txn) deletesPrefix() bool {
	return t.hasStep(func(s Step) bool { return s.Op == DeletePrefix })
}

// applyAside is Apply for a transaction with a DeletePrefix, which can take longer than an election timeout. It must not hold Store.mu for
// that long, because the goroutine that sends the heartbeats reads the store too. So it changes a copy, which then replaces the state.
// The copy shares all memory with the state, except for the tree nodes that it is changing.
func (s *Store) applyAside(e raft.Entry, w write) Result {
	s.aside.Lock()
	defer s.aside.Unlock()

	next := s.freeze()
	next.changesMax = s.changesWanted()
	result := next.applyEntry(e, w)

	s.mu.Lock()
	defer s.mu.Unlock()
	s.state = *next
	s.finishEntry()
	return result
}

// InLock reports whether a key is a contender of a lock or an election; see package lockqueue.
func InLock(key string, item *Item) bool {
	return strings.Contains(key, "/") && lockqueue.Token(item.Value, uint64(item.ModIndex), item.TTL()) != 0
}

// keeps reports whether a DeletePrefix of the transaction leaves a key alone. The item may be nil.
func (t *Txn) keeps(key string, item *Item) bool { return t.Strict && item != nil && InLock(key, item) }

// deletePrefix executes a DeletePrefix of a transaction, records the changes, and returns the numbers of its StepResult.
func (s *state) deletePrefix(prefix string, t *Txn) (deleted, kept int) {
	count := s.count(prefix)
	if count == 0 {
		return 0, 0
	}

	listed := len(*s.changes)+count <= s.changesMax
	before := View{items: s.items.Copy()} // a tree must not change during its walk
	before.Ascend(prefix, "", func(key string, item *Item) bool {
		switch {
		case t.keeps(key, item):
			kept++
		case listed:
			s.replace(key, nil)
		default:
			s.set(key, nil)
		}
		return true
	})

	if !listed && kept < count {
		*s.changes = append(*s.changes, Change{Key: prefix, Prefix: true, Before: &before})
	}
	return count - kept, kept
}

// Count returns the number of keys that begin with `prefix`, and the last entry that was applied before the read. It is fast for any number
// of keys.
func (s *Store) Count(prefix string) (int, Position) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.count(prefix), s.at
}

// count searches for both ends of the prefix. The tree knows the size of each subtree, so btree.Map.GetAt walks only one path.
func (s *state) count(prefix string) int {
	position := func(reached func(key string) bool) int {
		return sort.Search(s.items.Len(), func(i int) bool {
			key, _, _ := s.items.GetAt(i)
			return reached(key)
		})
	}

	first := position(func(key string) bool { return key >= prefix })
	end := position(func(key string) bool { return key > prefix && !strings.HasPrefix(key, prefix) })
	return end - first
}

// Branch returns the name under which ListLevel shows a key with the prefix: the key up to and with the first delimiter after the prefix.
// If there is no such delimiter, it returns the key and false. So it does if the delimiter is empty.
func Branch(key, prefix, delimiter string) (name string, isBranch bool) {
	rest, below := strings.CutPrefix(key, prefix)
	at := strings.Index(rest, delimiter)
	if !below || delimiter == "" || at < 0 {
		return key, false
	}
	return key[:len(prefix)+at+len(delimiter)], true
}

// ListLevel is List for one level of a tree. All keys with the same Branch appear as one Entry, which has this name as its Key, and no
// Item. `after` and `limit` apply to these names. The time does not depend on the number of keys in a branch.
func (s *Store) ListLevel(prefix, delimiter, after string, limit int) (page []Entry, more bool, at Position) {
	s.mu.RLock()
	defer s.mu.RUnlock()

	for from, found := max(prefix, after), true; found; {
		found = false
		s.items.Ascend(from, func(key string, item *Item) bool {
			if !strings.HasPrefix(key, prefix) {
				return false
			}

			name, isBranch := Branch(key, prefix, delimiter)
			switch {
			case name <= after: // an earlier page has it
			case len(page) >= limit:
				more = true
				return false
			case isBranch:
				page = append(page, Entry{Key: name, Branch: true})
			default:
				page = append(page, Entry{Key: key, Item: *item})
			}

			if isBranch {
				from, found = beyond(name)
			}
			return !isBranch
		})
	}
	return page, more, s.at
}

// beyond returns the first text that sorts after all keys with the prefix, if there is one.
func beyond(prefix string) (text string, exists bool) {
	for i, b := range slices.Backward([]byte(prefix)) {
		if b < 0xff {
			return prefix[:i] + string([]byte{b + 1}), true
		}
	}
	return "", false
}
