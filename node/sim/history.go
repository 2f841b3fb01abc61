package sim

import (
	"cmp"
	"context"
	"time"

	"raftlab/linearizability"
	"raftlab/linearizability/transactions"
	"raftlab/node/internal/kv"
	"raftlab/raft"
)

// history is the record of all calls of the clients. It has the ledger check each answer at once. At the end of a run, it checks all
// answers together, as a Jepsen test would. It changes only itself, and tells the ledger which writes have failed.
type history struct {
	*recorder
	ledger *ledger

	calls        []*call
	returned     int
	acknowledged raft.Index // the highest log index in any answer to a client
}

// add records a new call, and gives it its id.
func (h *history) add(x *call) {
	h.calls = append(h.calls, x)
	x.id = int64(len(h.calls))
}

// answered has the ledger check the answer that a call has just got, and marks any rare event in it.
func (h *history) answered(x *call) {
	a := x.answer
	h.ledger.checkAnswer(x, a)
	h.acknowledged = max(h.acknowledged, a.Index)

	if a.Repeat {
		h.mark("session-answered-a-retry")
	}
	switch {
	case a.refused(kv.ErrKeyReused):
		h.mark("key-used-for-another-request")
	case x.kind != linearizability.Get && !a.Done && a.Err == nil:
		h.mark("condition-failed")
	}
	switch {
	case a.Txn == nil:
	case a.Txn.NotANumber > 0:
		h.mark("add-refused")
	case a.Refusal != 0:
		h.mark("write-to-a-lock-refused")
	case a.Txn.Forgotten:
		h.mark("transaction-result-forgotten")
	case a.Done && a.Txn.Failed > 0:
		h.mark("transaction-chose-else")
	}
}

// ended counts a finished call. If it is a write that has certainly failed, it tells the ledger, so that no entry may contain it.
func (h *history) ended(x *call) {
	h.returned++
	if x.outcome == linearizability.Failed && x.value != "" {
		h.ledger.rejectWrite(x)
	}
}

// searchBytes is the memory limit of the linearizability check for one key. If the check needs more memory, its verdict for
// this key is UNKNOWN.
const searchBytes = 64 << 20

// check checks the history of the clients. The linearizability check uses only the values in the answers. The log order check
// also uses the log positions in the answers.
func (h *history) check() {
	ops := make([]linearizability.Operation, 0, len(h.calls))
	for _, c := range h.calls {
		if c.judged && c.txn == nil {
			ops = append(ops, c.operation())
		}
		h.markOutcome(c)
	}

	h.checkTransactions()
	if len(ops) == 0 {
		return
	}

	report := linearizability.Check(context.Background(), ops, linearizability.Options{
		Parallel: 1, MemoryBytes: searchBytes, KeyTimeout: time.Hour, Timeout: time.Hour}) // with short timeouts, the result would depend on the speed of the machine
	switch {
	case report.Verdict == linearizability.Fail:
		h.fail(nonLinearizable, "%s: %s", report.Failing()[0].Key, report.Failing()[0].Message)
	case report.Verdict == linearizability.Pass:
		h.mark("linearizability-checked")
	case len(report.Keys) == 0:
		h.fail(simulatorBug, "the linearizability check has no verdict: %s", report.Message) // happens only if the simulator recorded an invalid history
	}
	h.checkLogOrder(ops)
}

// checkLogOrder checks that the index, term and version in each answer agree with all other answers and with the log.
func (h *history) checkLogOrder(ops []linearizability.Operation) {
	claims := linearizability.CheckLogOrder(ops, []linearizability.Log{h.ledger.log()})
	switch {
	case claims.Verdict == linearizability.Fail:
		h.fail(contradictsLog, "%s: %s", claims.Violations[0].Rule, claims.Message)
	case claims.Verdict == linearizability.Pass:
		h.mark("log-order-checked")
	case claims.Seen == linearizability.Claims{} && !claims.Nothing:
		h.fail(simulatorBug, "the log order check has no verdict: %s", claims.Message)
	}
}

// checkTransactions checks that the transactions are strictly serializable, according to the answers that the clients received.
func (h *history) checkTransactions() {
	all := &transactions.History{}
	for _, x := range h.calls {
		if x.txn == nil || !x.judged {
			continue
		}
		if err := all.Add(x.transaction(all)); err != nil {
			h.fail(simulatorBug, "%v", err)
			return
		}
	}

	if all.Len() == 0 {
		return
	}

	report, err := transactions.Check(context.Background(), all)
	switch {
	case err != nil:
		h.fail(simulatorBug, "the check of the transactions has no verdict: %v", err)
	case len(report.Anomalies) > 0:
		h.fail(notSerializable, "%v", report.Anomalies[0])
	case report.Verdict(transactions.StrictSerializable) == transactions.Pass && report.Reads > 0:
		h.mark("transactions-checked")
	}
}

func (h *history) markOutcome(c *call) {
	if c.kind != linearizability.Put || c.value == "" {
		return
	}
	switch {
	case c.outcome == linearizability.Failed:
		h.mark("write-certainly-failed")
	case c.outcome == linearizability.Unknown && h.ledger.model.writtenAt(c.key, c.value) > 0:
		h.mark("unknown-write-was-done")
	case c.outcome == linearizability.Unknown:
		h.mark("unknown-write-was-not-done")
	}
}

// operation returns a call in the form of package linearizability.
func (x *call) operation() linearizability.Operation {
	op := linearizability.Operation{
		ID: x.id, Process: x.process, Client: x.client.number, Node: "sim", Kind: x.kind, Key: x.key, Value: x.value, Expect: x.expect,
		Call: x.began + 1, Return: x.ended + 1, Outcome: cmp.Or(x.outcome, linearizability.Unknown),
	}

	if op.Outcome == linearizability.Unknown && x.ended == 0 {
		op.Return = 0
	}
	if op.Outcome == linearizability.OK {
		x.copyAnswer(&op)
	}
	return op
}

func (x *call) copyAnswer(op *linearizability.Operation) {
	a := &x.answer
	op.Index, op.Term = uint64(a.Index), uint64(a.Term)
	switch x.kind {
	case linearizability.Get:
		if a.Existed {
			op.Got, op.Version = linearizability.Value(a.value), uint64(a.Current)
		}
	case linearizability.CAS:
		op.Swapped = a.Done
		if !a.Done {
			op.Version = uint64(a.Current)
		}
	case linearizability.Delete:
		op.NoEffect = !a.Existed
	}
}

// transaction returns a call in the form of package transactions.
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
