package sim

import (
	"cmp"
	"slices"

	"raftlab/node/internal/kv"
	"raftlab/raft"
)

// This file has the model's rules for idempotency keys. It changes only the model.

// session is the first request with an idempotency key, and its result.
type session struct {
	identity
	result kv.Result
}

// identity is a request with the idempotency key that its client has sent.
type identity struct{ key, request string }

func identityOf(c kv.Command, t *kv.Txn) identity {
	return identity{cmp.Or(c.ClientKey, c.IdempotencyKey), requestOf(c, t)}
}

// requestOf returns a command without the fields in which its attempts may differ.
func requestOf(c kv.Command, t *kv.Txn) string {
	if t != nil {
		without := *t
		without.IdempotencyKey, without.Since, without.Head = "", 0, kv.Head{}
		return string(encoded(&without))
	}
	c.IdempotencyKey, c.Since, c.Head = "", 0, kv.Head{}
	return string(encoded(c))
}

// apply applies a command, and returns the result that every node must get. If t is not nil, the command is this transaction.
func (m *model) apply(c kv.Command, t *kv.Txn, e raft.Entry) kv.Result {
	if c.IdempotencyKey == "" {
		return m.execute(c, t, e)
	}

	id := identityOf(c, t)
	if first, ok := m.sessions[c.IdempotencyKey]; ok && first.request == id.request {
		first.result.Repeat = true
		return first.result
	}
	if err := m.refusal(c, id); err != nil {
		return kv.Result{Index: e.Index, Term: e.Term, Err: err}
	}

	r := m.execute(c, t, e)
	m.sessions[c.IdempotencyKey] = session{id, remembered(r)}
	if c.Strict && c.Since == 0 {
		m.traces[id] = true
	}
	if m.keys = append(m.keys, c.IdempotencyKey); len(m.keys) > m.keysMax {
		delete(m.sessions, m.keys[0])
		m.keys = m.keys[1:]
	}
	return r
}

// tracesPerSession is the number of traces that the store has room for, for each idempotency key that it remembers. No run lasts long
// enough for a leader to drop any.
const tracesPerSession = 100

// refusal returns the error for a request that repeats no remembered one, or nil.
func (m *model) refusal(c kv.Command, id identity) error {
	byOtherCaller := slices.ContainsFunc(m.keys, func(key string) bool { return m.sessions[key].identity == id })
	_, isKnown := m.sessions[c.IdempotencyKey]

	// If all remembered keys are newer than Since, the store may have forgotten the key of this command.
	mayBeForgotten := c.Since != 0 && len(m.keys) >= m.keysMax && m.sessions[m.keys[0]].result.Index > c.Since+1

	switch {
	case isKnown:
		return kv.ErrKeyReused
	case mayBeForgotten, byOtherCaller, c.Since == 0 && m.traces[id]:
		return kv.ErrKeyForgotten
	case c.Strict && c.Since == 0 && len(m.traces) >= tracesPerSession*m.keysMax:
		return kv.ErrTracesFull
	}
	return nil
}

// remembered returns the result that the store keeps for retries.
func remembered(r kv.Result) kv.Result {
	if r.Txn == nil {
		return r
	}
	without := r
	without.Txn = nil
	if encodedSize(r)-encodedSize(without) > kv.TxnRememberedBytesMax {
		r.Txn = &kv.TxnResult{Failed: r.Txn.Failed, Forgotten: true}
	}
	return r
}

func encodedSize(r kv.Result) int {
	b, _ := (*kv.Store)(nil).AppendResult(nil, r)
	return len(b)
}

// forgetResults applies forgetAll to the model.
func (m *model) forgetResults() {
	for _, key := range m.keys {
		s := m.sessions[key]
		if t := s.result.Txn; t != nil && len(t.Steps) > 0 {
			s.result.Txn = &kv.TxnResult{Failed: t.Failed, Forgotten: true}
			m.sessions[key] = s
		}
	}
}
