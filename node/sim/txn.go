package sim

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"raftlab/linearizability"
	"raftlab/linearizability/transactions"
	"raftlab/node/internal/kv"
	"raftlab/raft"
)

// txnKeys is the number of keys that the transactions of a run use. It is small, so that many transactions use the same keys.
const txnKeys = 4

// chooseTxn makes a transaction. The check for strict serializability knows neither deletes nor writes in the branch Else, and finds a
// violation if a repeated transaction may take effect twice. Such transactions use other keys, and only the ledger checks them.
func (c *client) chooseTxn(x *call) {
	w, rng := c.w, c.w.chance.clients
	x.key, x.judged = fmt.Sprintf("t%d", rng.IntN(txnKeys)), true
	if rng.IntN(4) == 0 {
		x.unjudged()
	}
	t := &kv.Txn{}
	x.txn, x.kind = t, linearizability.Get
	if rng.IntN(3) > 0 {
		x.kind, x.value = linearizability.Put, w.newValue()
		w.ledger.writes[x.value] = x
		if rng.Float64() < w.plan.Sessions {
			c.openSession(x)
		}
		t.Then = []kv.Step{{Op: kv.Put, Key: x.key, Value: []byte(x.value), ContentType: "text/plain"}}
	}
	t.Then = append(t.Then, c.steps(x, x.kind == linearizability.Put)...)
	for range rng.IntN(3) {
		t.If = append(t.If, c.condition(x))
	}
	if rng.IntN(2) == 0 {
		t.Else = c.steps(x, x.kind == linearizability.Put && !x.judged)
	}
	x.encode()
}

func (c *client) txnKey(x *call) string {
	key := fmt.Sprintf("t%d", c.w.chance.clients.IntN(txnKeys))
	if !x.judged {
		key += "x"
	}
	return key
}

func (c *client) steps(x *call, writes bool) []kv.Step {
	rng := c.w.chance.clients
	most := 4
	if rng.IntN(8) == 0 { // the results can be too large for the store to remember
		most = 30
	}
	steps := make([]kv.Step, rng.IntN(most))
	for i := range steps {
		s := kv.Step{Op: kv.Get, Key: c.txnKey(x)}
		if writes && rng.IntN(2) == 0 {
			s.Op, s.Value, s.ContentType = kv.Put, []byte(c.w.newValue()), "text/plain"
			if !x.judged && rng.IntN(2) == 0 {
				s = kv.Step{Op: kv.Delete, Key: s.Key}
			}
		}
		steps[i] = s
	}
	return steps
}

// condition usually returns a condition that was true when a client last saw the key.
func (c *client) condition(x *call) kv.Condition {
	key := c.txnKey(x)
	seen := c.w.load.txns[key]
	condition := kv.Condition{Key: key, Test: kv.Absent}
	if seen.etag != 0 {
		condition.Test = kv.HasVersion + kv.Test(c.w.chance.clients.IntN(3))
	}
	switch condition.Test {
	case kv.HasVersion:
		condition.Version = seen.etag
	case kv.HasValue:
		condition.Value = []byte(seen.value)
	}
	return condition
}

// newValue returns a value that no client has written.
func (w *world) newValue() string {
	w.load.values++
	value := fmt.Sprintf("v%d", w.load.values)
	if pad := w.plan.Value - len(value); pad > 0 {
		value += strings.Repeat(".", w.chance.clients.IntN(pad))
	}
	return value
}

// encode encodes the command, with the idempotency key that the call has now.
func (x *call) encode() {
	x.chooseStrict()
	if x.txn == nil {
		x.data = encoded(x.command)
		return
	}
	x.txn.IdempotencyKey, x.txn.Since = x.command.IdempotencyKey, x.command.Since
	x.txn.Head = x.command.Head
	x.data = encodedTxn(x.txn)
}

func encodedTxn(t *kv.Txn) []byte {
	data, err := t.AppendBinary(nil)
	if err != nil {
		panic(fmt.Sprintf("sim: a transaction of a simulated client cannot be encoded: %v", err))
	}
	return data
}

// learn records what an answer shows, for the conditions of later transactions.
func (w *world) learn(x *call) {
	steps := x.txn.Executed(x.answer.Result)
	switch {
	case x.answer.Txn == nil: // the store refused the idempotency key
		return
	case x.answer.Txn.NotANumber > 0:
		w.mark("add-refused")
	case x.answer.Refusal != 0:
		w.mark("write-to-a-lock-refused")
	case x.answer.Txn.Forgotten:
		w.mark("transaction-result-forgotten")
		return
	case x.answer.Done && x.answer.Txn.Failed > 0:
		w.mark("transaction-chose-else")
	}
	for i, r := range x.answer.Txn.Steps {
		value := string(r.Value)
		if steps[i].Op == kv.Put {
			value = string(steps[i].Value)
		}
		w.load.txns[steps[i].Key] = keyUse{value: value, etag: r.ModIndex}
	}
}

// transact executes a transaction on the state of the model after entry `at`, and adds its writes to this entry. TxnReadBytesMax does not
// matter here, because the clients write small values.
func (l *ledger) transact(t *kv.Txn, at raft.Index, term raft.Term) kv.Result {
	r := kv.Result{Index: at, Term: term, Txn: &kv.TxnResult{}}
	steps := t.Then
	for i, c := range t.If {
		v := l.valueAt(c.Key, at)
		if map[kv.Test]bool{kv.HasVersion: v.here && v.index == c.Version, kv.HasValue: v.here && v.value == string(c.Value), kv.Exists: v.here, kv.Absent: !v.here}[c.Test] {
			continue
		}
		r.Txn.Failed = i + 1
		if steps = t.Else; steps == nil {
			if r.Existed = v.here; v.here {
				r.Current = v.index
			}
			return r
		}
		break
	}
	for i, s := range steps { // a client writes no number with a put, and adds too little for an overflow
		overwritten := slices.ContainsFunc(steps[:i], func(before kv.Step) bool { return before.Op == kv.Put && before.Key == s.Key })
		if s.Op == kv.Add && (overwritten || strings.HasPrefix(l.valueAt(s.Key, at).value, "v")) {
			r.Txn.NotANumber = i + 1
			return r
		}
	}
	r.Txn.Refused = l.refusedStep(t, steps, at)
	if r.Txn.Refused > 0 {
		r.Refusal = kv.TokenDropped
		return r
	}
	r.Done = true
	for _, s := range steps {
		old := l.valueAt(s.Key, at)
		result := kv.StepResult{Existed: old.here}
		switch {
		case s.Op == kv.DeletePrefix:
			result = l.deletePrefix(s.Key, at, t.Strict)
		case s.Op == kv.Add:
			n, _ := strconv.ParseInt(old.value, 10, 64) // 0 for a missing key
			result.ModIndex, result.Value, result.ContentType = at, fmt.Append(nil, n+s.By), "text/plain"
			l.write(s.Key, version{index: at, here: true, value: string(result.Value), ttl: s.TTL, keepTTL: s.KeepTTL || t.Explicit && s.TTL == 0})
		case s.Op == kv.Renew:
			if old.here {
				result.ModIndex = old.index
			}
			l.renew(s.Key, at)
		case s.Op != kv.Get:
			l.write(s.Key, version{index: at, here: s.Op == kv.Put, value: string(s.Value), ttl: s.TTL, keepTTL: s.KeepTTL,
				isData: t.Explicit && !t.Lock, isGuarded: t.Guarded})
			if s.Op == kv.Put {
				result.ModIndex = at
			}
		case old.here:
			result.ModIndex, result.Value, result.ContentType = old.index, []byte(old.value), "text/plain"
			result.Lock = t.Guarded && l.inLock(s.Key, at)
		}
		if t.Explicit && (s.Op == kv.Get || s.Op == kv.Add) {
			result.TTL = l.ttlOf(s.Key)
		}
		r.Txn.Steps = append(r.Txn.Steps, result)
	}
	return r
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

// judgeTransactions checks that the transactions are strictly serializable, according to the answers that the clients received.
func (w *world) judgeTransactions() {
	h := &transactions.History{}
	for _, x := range w.history.calls {
		if x.txn == nil || !x.judged {
			continue
		}
		if err := h.Add(x.transaction(h)); err != nil {
			w.fail("simulator", "%v", err)
			return
		}
	}
	if h.Len() == 0 {
		return
	}
	report, err := transactions.Check(context.Background(), h)
	switch {
	case err != nil:
		w.fail("simulator", "the check of the transactions has no verdict: %v", err)
	case len(report.Anomalies) > 0:
		w.fail("transactions", "%v", report.Anomalies[0])
	case report.Verdict(transactions.StrictSerializable) == transactions.Pass && report.Reads > 0:
		w.mark("transactions-checked")
	}
}

func (x *call) transaction(h *transactions.History) transactions.Transaction {
	t := transactions.Transaction{ID: x.id, Process: int64(x.process), Call: int64(x.began), Return: int64(x.ended)}
	steps, results := x.txn.Then, []kv.StepResult(nil)
	switch {
	case x.outcome == linearizability.Failed, x.outcome == linearizability.OK && !x.answer.Done:
		t.Outcome = transactions.Aborted
	case x.outcome == linearizability.OK:
		t.Outcome = transactions.Committed
		steps, results = x.txn.Executed(x.answer.Result), x.answer.Txn.Steps
	}
	if t.Outcome == transactions.Committed && x.answer.Txn.Failed == 0 {
		for _, c := range x.txn.If { // a condition that held shows the value of its key
			o := transactions.Operation{Kind: transactions.ReadValue, Key: c.Key}
			switch c.Test {
			case kv.HasValue:
				o.Value = h.Value(string(c.Value))
			case kv.Absent:
				o.Kind = transactions.ReadEmpty
			default:
				continue
			}
			t.Operations = append(t.Operations, o)
		}
	}
	for i, s := range steps {
		o := transactions.Operation{Kind: transactions.ReadEmpty, Key: s.Key}
		switch {
		case s.Op == kv.Put:
			o.Kind, o.Value = transactions.Write, h.Value(string(s.Value))
		case i >= len(results): // the cluster has forgotten the results
			continue
		case results[i].Existed:
			o.Kind, o.Value = transactions.ReadValue, h.Value(string(results[i].Value))
		}
		t.Operations = append(t.Operations, o)
	}
	return t
}
