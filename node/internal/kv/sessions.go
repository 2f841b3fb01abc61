package kv

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"errors"

	"github.com/cespare/xxhash/v2"
	"github.com/tidwall/btree"

	"raftlab/raft"
)

// SessionsMax is the maximum number of idempotency keys that the cluster remembers.
//
// Requests with the same idempotency key take effect once and get the same result. The cluster forgets a key once it has
// received SessionsMax newer keys. A retry with a forgotten key is refused with ErrKeyForgotten if it has Command.Since, or if the store
// has its trace (Head.Strict). Otherwise it takes effect a second time.
//
// All nodes must use the same SessionsMax, because it affects the results of commands. Therefore a change of SessionsMax
// needs a new format level.
const SessionsMax = 10_000

// ErrKeyReused is the result of a command that was refused because its idempotency key belongs to another request.
var ErrKeyReused = errors.New("kv: idempotency key was used for another request")

// ErrKeyForgotten is the result of a command that was refused because the store may have forgotten its idempotency key, or
// has it from another caller. An earlier attempt of the refused command may have taken effect.
var ErrKeyForgotten = errors.New("kv: idempotency key may have been forgotten")

// fingerprint identifies a request. A fingerprint is a part of a cryptographic hash, so that no client can make two requests
// with the same fingerprint.
type fingerprint [16]byte

// fingerprintOf hashes the operation, key, conditions, content type and value. fingerprintOf leaves out the idempotency key,
// Since and the Head.
func fingerprintOf(c Command) fingerprint {
	value := c.Value
	c.Value, c.IdempotencyKey, c.Since = nil, "", 0
	c.Head = Head{}
	head, err := c.AppendBinary(make([]byte, 0, c.Size()))
	if err != nil {
		panic("kv: decoded command is not valid: " + err.Error())
	}
	digest := sha256.New()
	digest.Write(head) // head contains the lengths of its fields, so different requests never have the same input to the hash
	digest.Write(value)
	return fingerprint(digest.Sum(nil)[:len(fingerprint{})])
}

// identify sets the fields with which the store recognises a retry.
func (w *write) identify(f fingerprint) {
	w.fingerprint, w.request = f, requestIDOf(cmp.Or(w.command.ClientKey, w.command.IdempotencyKey), f)
}

// session records the first request with an idempotency key and its result. A session never changes.
type session struct {
	key         string
	fingerprint fingerprint
	first       Result
	request     requestID // 0 unless the request had a ClientKey
}

func (s *session) sum() setHash {
	var b [8 + 8 + 8 + 1 + len(s.fingerprint)]byte
	binary.BigEndian.PutUint64(b[0:], uint64(s.first.Index))
	binary.BigEndian.PutUint64(b[8:], uint64(s.first.Term))
	binary.BigEndian.PutUint64(b[16:], uint64(s.first.Current))
	b[24] = s.first.flags()
	copy(b[25:], s.fingerprint[:])
	var digest xxhash.Digest
	digest.Reset()
	digest.Write(b[:])
	digest.WriteString(s.key)
	if s.first.Txn != nil {
		encoded := s.first.Txn.append(nil)
		digest.Write(binary.BigEndian.AppendUint32(encoded, uint32(len(encoded))))
	}
	return setHash(digest.Sum64()) + setHash(s.request)
}

// sessions contains at most `max` sessions. When a new one exceeds this limit, the oldest one is removed. A retry does not make
// its session newer, because a retry must not change the state.
type sessions struct {
	byKey   *sessionsByKey
	byIndex *btree.Map[raft.Index, *session]
	named   *btree.Set[requestID] // the requests of the sessions with a ClientKey
	traces  traces
	sum     setHash
	max     int
	txns    int // number of sessions of transactions
	badAdds int // number of sessions with TxnResult.NotANumber
	deletes int // number of sessions with StepResult.Deleted
	keeps   int // number of sessions with StepResult.Kept
	ttls    int // number of sessions with StepResult.TTL
	locks   int // number of sessions with Result.Refusal or StepResult.Lock

	resultsBytes int64 // see Store.StateBytes
}

func newSessions(max int) sessions {
	return sessions{
		byKey: &sessionsByKey{all: map[string]*session{}}, byIndex: btree.NewMap[raft.Index, *session](0), max: max,
		named: new(btree.Set[requestID]), traces: traces{open: new(btree.Set[requestID])},
	}
}

func (s *sessions) copy() sessions {
	c := *s
	c.byIndex = s.byIndex.Copy()
	c.named, c.traces.open = s.named.Copy(), s.traces.open.Copy()
	return c
}

func (s *sessions) add(n *session) {
	s.byKey.Set(n.key, n)
	s.byIndex.Set(n.first.Index, n)
	if n.request != 0 {
		s.named.Insert(n.request)
	}
	s.count(n, +1)
	for s.byIndex.Len() > s.max {
		_, old, _ := s.byIndex.PopMin()
		s.byKey.Delete(old.key)
		s.named.Delete(old.request)
		s.count(old, -1)
	}
}

// count adds a session to the sums, or subtracts it if sign is -1.
func (s *sessions) count(n *session, sign int) {
	s.sum += setHash(sign) * n.sum()
	if n.first.Refusal != 0 || n.first.Txn != nil && n.first.Txn.hasLock() {
		s.locks += sign
	}
	if txn := n.first.Txn; txn != nil {
		s.txns += sign
		s.resultsBytes += int64(sign) * txn.memory()
		if txn.NotANumber > 0 {
			s.badAdds += sign
		}
		if txn.hasDeleted() {
			s.deletes += sign
		}
		if txn.hasKept() {
			s.keeps += sign
		}
		if txn.hasTTL() {
			s.ttls += sign
		}
	}
}

// mayHaveForgotten reports whether the store may have forgotten the idempotency key of a command. The parameter `since` is the field
// Since of the command: every entry with this key has a higher index. The store forgets the oldest keys first. Therefore it has not
// forgotten the key if its oldest session has the index since+1 or a lower index. For a command without Since, the result is false.
func (s *sessions) mayHaveForgotten(since raft.Index) bool {
	oldest, _, _ := s.byIndex.Min()
	return since != 0 && s.byIndex.Len() >= s.max && since+1 < oldest
}

// hasSeen reports whether the store has executed a request, although it has no session with its IdempotencyKey: another caller has sent
// it, as after a change of the token, or only its trace is left.
func (s *sessions) hasSeen(w *write) bool {
	if w.command.ClientKey != "" {
		shared, ok := s.byKey.Get(w.command.ClientKey)
		if ok && shared.fingerprint == w.fingerprint {
			return true
		}
	}
	return s.named.Contains(w.request) || w.command.Since == 0 && s.traces.has(w.request)
}

// remember records the first request with an idempotency key.
func (s *sessions) remember(w *write, result Result) {
	first := &session{key: w.command.IdempotencyKey, fingerprint: w.fingerprint, first: result.remembered()}
	if w.command.ClientKey != "" {
		first.request = w.request
	}
	s.add(first)

	if w.leavesTrace() {
		s.traces.add(w.request, w.command.Owner, result.Index, batchPerSession*s.max)
	}
}

func (w *write) leavesTrace() bool { return w.command.Strict && w.command.Since == 0 }

// applyOnce applies a command with an idempotency key, or returns the result of the first command with this key. If the
// condition of the first command failed, every retry also fails, even if the condition is true by then.
func (s *state) applyOnce(result Result, w write) Result {
	known, ok := s.sessions.byKey.Get(w.command.IdempotencyKey)
	switch {
	case ok && known.fingerprint != w.fingerprint:
		result.Err = ErrKeyReused
		return result
	case ok:
		result = known.first
		result.Repeat = true
		return result
	case s.sessions.mayHaveForgotten(w.command.Since):
		result.Err = ErrKeyForgotten
		return result
	case s.sessions.hasSeen(&w):
		result.Err = ErrKeyForgotten
		return result
	case w.leavesTrace() && s.sessions.traces.full(w.command.Owner, batchPerSession*s.sessions.max):
		result.Err = ErrTracesFull
		return result
	}
	result = s.apply(result, w)
	s.sessions.remember(&w, result)
	return result
}

// Sessions returns the number of remembered idempotency keys. The result `oldest` is the index of the entry that first used the
// oldest key.
func (s *Store) Sessions() (count int, oldest raft.Index) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	oldest, _, _ = s.sessions.byIndex.Min()
	return s.sessions.byIndex.Len(), oldest
}
