package sim

import (
	"bytes"

	"raftlab/linearizability"
	"raftlab/node/internal/kv"
	"raftlab/raft"
)

// ledger contains every entry that any node has applied, with its result. When the first node applies an entry, the result
// must agree with the model. All other nodes, and all answers to clients, must then agree with the ledger. It changes only itself
// and its model.
type ledger struct {
	env
	model *model

	agreed   []agreed              // by log index; element 0 is unused
	rejected map[string]int64      // by value: the id of the call that failed to write it; no two calls write the same value
	proposed map[string]int        // by command: the number of proposals that were neither refused nor committed yet
	since    map[string]raft.Index // by idempotency key, for commands with Idempotency-Since: the entry that executed the command; unlike the store, the ledger forgets no key

	ticks     map[string]toldTime // by command
	ticksSent int

	scratch []byte // memory that the method same reuses
}

// agreed is an applied entry.
type agreed struct {
	term   raft.Term
	hash   uint64 // hash of the state after the entry
	result kv.Result
	key    string
	value  string // value that the entry writes
	keys   int    // number of keys in the store after the entry
}

func newLedger(e env) *ledger {
	return &ledger{
		env: e, model: newModel(e.plan.remembered()), agreed: make([]agreed, 1),
		rejected: map[string]int64{}, proposed: map[string]int{}, since: map[string]raft.Index{}, ticks: map[string]toldTime{},
	}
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

// checkApplied checks an entry that a node has applied, its result, and the hash of the new state.
func (l *ledger) checkApplied(m replica, e raft.Entry, got kv.Result, hash uint64) {
	l.sum(uint64(e.Index)<<20|uint64(e.Term), hash)
	switch {
	case e.Index == l.last()+1:
		l.append(m, e, got, hash)
	case e.Index > l.last():
		l.fail(skippedEntry, "%v applied entry %d, but no node has applied entry %d", m.id, e.Index, l.last()+1)
	default:
		switch a := &l.agreed[e.Index]; {
		case a.term != e.Term:
			l.fail(divergentState, "%v applied entry %d of term %d, but another node applied an entry of term %d at this index", m.id, e.Index, e.Term, a.term)
		case !l.same(a.result, got):
			l.fail(divergentState, "%v got the result %+v for entry %d, but another node had %+v", m.id, got, e.Index, a.result)
		case a.hash != hash:
			l.fail(divergentState, "%v had state %016[3]x after entry %[2]d, but another node had %016[4]x", m.id, e.Index, hash, a.hash)
		}
	}
}

// append takes in an entry that no node has applied before. It applies the entry to the model, and compares the results.
func (l *ledger) append(m replica, e raft.Entry, got kv.Result, hash uint64) {
	a := agreed{term: e.Term, hash: hash, result: got}
	want := kv.Result{Index: e.Index, Term: e.Term, Done: true}
	l.model.now = l.clock.now

	var txn *kv.Txn
	switch tick, isTick := l.ticks[string(e.Data)]; {
	case isTick:
		l.endProposal(e.Data)
		l.checkTick(m, e, tick)
		want.Done = got.Done // checkTick checks the effect
	case bytes.Equal(e.Data, forgetAll):
		l.endProposal(e.Data)
		l.model.forgetResults()
	case e.Type == raft.EntryCommand:
		c, t, err := decoded(e.Data)
		if err != nil {
			l.fail(corruptEntry, "entry %d cannot be decoded: %v", e.Index, err)
			return
		}
		a.key, a.value, txn = c.Key, string(c.Value), t
		l.endProposal(e.Data)
		l.checkOnce(m.id, c, e, got)
		l.markRefusal(c, got)
		want = l.model.apply(c, t, e)
		if by := l.rejected[a.value]; c.Op == kv.Put && by != 0 && !want.Repeat && want.Err == nil {
			l.fail(rejectedWrite, "call %d was reported as failed, but entry %d contains its write", by, e.Index)
		}
	}
	a.keys = l.model.present
	l.agreed = append(l.agreed, a)

	switch {
	case want.Repeat && !got.Repeat && got.Err == nil:
		l.fail(appliedTwice, "%v executed a retried request a second time, at entry %d after entry %d", m.id, e.Index, want.Index)
	case !l.same(want, got):
		l.fail(wrongResult, "%v got the result %+v for entry %d; expected %+v", m.id, got, e.Index, want)
	case txn != nil:
		l.checkTree(m, txn, e.Index, want.Repeat)
	}
}

// decoded decodes a command or a transaction. The command of a transaction has the idempotency key, and the first step, which identifies the
// call.
func decoded(data []byte) (kv.Command, *kv.Txn, error) {
	if c, err := kv.Decode(data); err == nil {
		return c, nil, nil
	}
	t, err := kv.DecodeTxn(data)
	if err != nil {
		return kv.Command{}, nil, err
	}
	first := t.Then[0]
	return kv.Command{Op: kv.Put, Key: first.Key, Value: first.Value, IdempotencyKey: t.IdempotencyKey, Since: t.Since, Head: t.Head}, t, nil
}

// same reports whether two results are equal. The results of transactions are compared in their encoded form.
func (l *ledger) same(a, b kv.Result) bool {
	if a.Txn == nil || b.Txn == nil {
		return a == b
	}
	first, _ := (*kv.Store)(nil).AppendResult(l.scratch[:0], a)
	l.scratch, _ = (*kv.Store)(nil).AppendResult(first, b)
	return bytes.Equal(first, l.scratch[len(first):])
}

// endProposal records that one proposal of a command was refused or committed. Each proposal ends only once, so a refused
// command is never committed.
func (l *ledger) endProposal(command []byte) {
	n, known := l.proposed[string(command)]
	if known && n == 0 {
		l.fail(rejectedWrite, "a command was committed after a node reported that it definitely failed: %.80q", command)
	}
	if known {
		l.proposed[string(command)] = n - 1
	}
}

// rejectWrite records that the client of a write has been told that it failed. No entry may contain this write, now or later.
func (l *ledger) rejectWrite(x *call) {
	l.rejected[x.value] = x.id
	if at := l.model.writtenAt(x.key, x.value); at > 0 {
		l.fail(rejectedWrite, "call %d was reported as failed, but entry %d contains its write", x.id, at)
	}
}

// checkOnce checks that a command with Idempotency-Since takes effect only once, even if the store has forgotten its
// idempotency key.
func (l *ledger) checkOnce(id raft.ID, c kv.Command, e raft.Entry, got kv.Result) {
	if c.Since == 0 || got.Err != nil || got.Repeat {
		return
	}
	if before, done := l.since[c.IdempotencyKey]; done {
		l.fail(appliedTwice, "%v executed a request with Idempotency-Since %d twice, at entry %d and at entry %d", id, c.Since, before, e.Index)
	}
	l.since[c.IdempotencyKey] = e.Index
}

// markRefusal records which rule has kept a strict request from taking effect twice.
func (l *ledger) markRefusal(c kv.Command, got kv.Result) {
	switch {
	case got.Err != kv.ErrKeyForgotten || !c.Strict || c.Since != 0:
	case c.ClientKey != "":
		l.mark("retry-refused-other-token")
	default:
		l.mark("retry-refused-by-its-trace")
	}
}

// checkRestored checks the state that a node has read from a snapshot.
func (l *ledger) checkRestored(id raft.ID, index raft.Index, hash uint64) {
	l.mark("restored-state-checked")
	if index > l.last() || l.agreed[index].hash != hash {
		l.fail(divergentState, "%v restored a snapshot up to entry %d with state %016x, but other nodes had another state after this entry", id, index, hash)
	}
}

// checkList checks the list of all keys that a node returned after it had applied the entries up to index `at`.
func (l *ledger) checkList(id raft.ID, list []kv.Entry, at raft.Index) {
	l.mark("list-checked")
	if at > l.last() || len(list) != l.agreed[at].keys {
		l.fail(wrongRead, "%v listed %d keys after entry %d; expected %d", id, len(list), at, l.agreed[min(at, l.last())].keys)
		return
	}
	for i, e := range list {
		if v := l.model.valueAt(e.Key, at); !v.here || v.value != string(e.Item.Value) || v.index != e.Item.ModIndex || i > 0 && e.Key <= list[i-1].Key {
			l.fail(wrongRead, "%v listed key %s with value %q from entry %d; after entry %d, expected value %q from entry %d, and sorted keys", id, e.Key, e.Item.Value, e.Item.ModIndex, at, v.value, v.index)
		}
	}
}

// checkAnswer compares an answer to a client with the entries that the nodes have applied. The index in the answer must
// not be below the commit index at the beginning of the call. A read must return the value that the key had at this
// index. A write must return the index of its own entry.
func (l *ledger) checkAnswer(c *call, a answer) {
	l.mark("answer-checked")
	if a.Index > l.last() {
		l.fail(lostWrite, "the answer to call %d (%v) has the log index %d, but no node has applied more than entry %d", c.id, c.kind, a.Index, l.last())
		return
	}

	if c.kind == linearizability.Get {
		if a.Index < c.floor {
			l.fail(staleRead, "read %d returned the state after entry %d, but entry %d was committed before the read began", c.id, a.Index, c.floor)
		}
		if c.txn != nil {
			if want := l.model.transact(c.txn, a.Index, l.agreed[a.Index].term); !l.same(want, a.Result) {
				l.fail(wrongRead, "the transaction %d returned %+v after entry %d; expected %+v", c.id, a.Txn, a.Index, want.Txn)
			}
		} else if v := l.model.valueAt(c.key, a.Index); v.here != a.Existed || v.value != a.value {
			l.fail(wrongRead, "read %d returned %q for key %s after entry %d; expected %q", c.id, a.value, c.key, a.Index, v.value)
		}
	} else {
		if at := l.agreed[a.Index]; at.key != c.key || at.value != c.value {
			l.fail(lostWrite, "call %d wrote %q, but its answer has the log index %d, which wrote %q", c.id, c.value, a.Index, at.value)
		}
		if a.Index <= c.floor && c.attempt == 1 && !a.Repeat { // if the client repeated the call, the entry may come from an earlier attempt
			l.fail(staleWrite, "call %d wrote entry %d, but entry %d was committed before the call began", c.id, a.Index, c.floor)
		}
	}
}

// checkTree compares all keys of a node with the model, if the transaction that both have just applied deletes a prefix.
func (l *ledger) checkTree(m replica, t *kv.Txn, at raft.Index, repeat bool) {
	for _, s := range t.Then {
		if s.Op != kv.DeletePrefix {
			continue
		}

		l.mark("prefix-checked")
		want := len(l.model.keysBelow(s.Key, at))
		switch {
		case want == 0 || len(t.Then) > 1:
		case repeat:
			l.mark("prefix-retry-met-newer-keys")
		case l.agreed[at].result.Done:
			l.mark("prefix-kept-a-lock")
		}
		if got, _ := m.Count(s.Key); got != want {
			l.fail(wrongRead, "%v counts %d keys with the prefix %s after entry %d; expected %d", m.id, got, s.Key, at, want)
		}
		l.checkList(m.id, listAll(m.Store), at)
	}
}

// keyBytesMin is less than the memory that a key needs in addition to its text and its value.
const keyBytesMin = 100

// checkMemory checks that the data fits into the budget. It measures the data itself, and does not trust the estimate of the store.
func (l *ledger) checkMemory(m replica, e raft.Entry) {
	if l.plan.Memory == 0 {
		return
	}
	l.mark("memory-checked")
	size := 0
	all, _, _ := m.List("", "", numberMax)
	for _, entry := range all {
		size += keyBytesMin + len(entry.Key) + len(entry.Item.Value)
	}
	if size > l.plan.Memory {
		l.fail(memoryExceeded, "%v has %d bytes of data after entry %d, but memory for only %d", m.id, size, e.Index, l.plan.Memory)
	}
}
