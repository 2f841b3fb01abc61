package workload

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"

	"raftlab/linearizability"
	"raftlab/linearizability/transactions"
)

// Txn executes several reads and writes as one transaction. Its Value is JSON, such as [["append","a",5],["r","b",null]]. The output is
// the same list with the results of the reads, such as [["append","a",5],["r","b",[1,2]]]. The keys a to e belong to Operation.Key, so
// each transaction concerns only one group of keys.
const Txn linearizability.Kind = "txn"

// Transactions is a workload whose clients append to several lists and read them in one transaction. The lists show the isolation level
// of the system most exactly.
var Transactions = transactional("transactions", "append to several lists and read them in one transaction; the transactions are strictly serializable", mixed("append"))

// RegisterTransactions is like Transactions, but writes and reads registers. Use it for systems that cannot append to a value.
var RegisterTransactions = transactional("registers-txn", "write and read several registers in one transaction; the transactions are strictly serializable", mixed("w"))

// LongFork is like Transactions, but each transaction appends to one list, or reads all lists. The writes do not conflict, so a system
// can commit them independently. Two readers must still see them in the same order.
var LongFork = transactional("long-fork", "append to one list, or read all lists; no two readers see two writes in opposite orders",
	func(r *rand.Rand, value func() int) []step {
		if r.IntN(2) == 0 {
			return readAll()
		}
		return []step{{"append", txnKeys[r.IntN(len(txnKeys))], value()}}
	})

// WriteSkew is like Transactions, but each transaction reads two lists and appends to one of them. Snapshot isolation lets two such
// transactions commit although neither saw the other one, and serializability does not.
var WriteSkew = transactional("write-skew", "read two lists and append to one of them; no two transactions miss each other's write",
	func(r *rand.Rand, value func() int) []step {
		pair := txnKeys[2*r.IntN(len(txnKeys)/2):]
		return []step{{"r", pair[0], nil}, {"r", pair[1], nil}, {"append", pair[r.IntN(2)], value()}}
	})

var (
	txnKeys      = []string{"a", "b", "c", "d", "e"}
	txnStepsMax  = 4
	txnGroups    = 2 // few groups, so that many transactions use the same keys at the same time
	txnGroupSize = limits{clients: 8, operations: 200, unknown: 20}
)

// step is one read or write of a transaction: its function, its key, and the value or result.
type step [3]any

// shape chooses the steps of a transaction. Each call of value returns a new number.
type shape func(r *rand.Rand, value func() int) []step

// mixed returns the shape of transactions with random reads and writes.
func mixed(write string) shape {
	return func(r *rand.Rand, value func() int) []step {
		steps := make([]step, 1+r.IntN(txnStepsMax))
		for i := range steps {
			steps[i] = step{"r", txnKeys[r.IntN(len(txnKeys))], nil}
			if r.IntN(2) == 0 {
				steps[i][0], steps[i][2] = write, value()
			}
		}
		return steps
	}
}

func readAll() []step {
	reads := make([]step, len(txnKeys))
	for i, key := range txnKeys {
		reads[i] = step{"r", key, nil}
	}
	return reads
}

func transactional(name, about string, steps shape) Workload {
	return Workload{
		Name: name, About: about, Functions: []linearizability.Kind{Txn},
		New: func(c Config) (Generator, error) {
			if c.Keys == 0 {
				c.Keys = txnGroups
			}
			values := 0
			value := func() int { values++; return values }
			last := linearizability.Operation{Kind: Txn, Value: encode(readAll())}
			return c.generator(&generator{prefix: name + "-", limits: txnGroupSize, last: last, choose: func(r *rand.Rand, _ int, _ *key) linearizability.Operation {
				return linearizability.Operation{Kind: Txn, Value: encode(steps(r, value))}
			}}, Txn)
		},
		Apply:    applyTransaction,
		Checkers: []Checker{keeps(transactions.StrictSerializable, "strictly serializable")},
	}
}

// Promising returns the workload for a system that promises this isolation level to its transactions, such as "snapshot-isolation".
// Anomalies that the level allows are then no violations.
func (w Workload) Promising(level string) (Workload, error) {
	if !slices.Contains(w.Functions, Txn) && w.Name != Banks.Name {
		return w, fmt.Errorf("the workload %s has no transactions, so no level changes its checks; leave out the level, or use %s, %s, %s, %s or %s",
			w.Name, Transactions.Name, RegisterTransactions.Name, LongFork.Name, WriteSkew.Name, Banks.Name)
	}
	promised, err := transactions.ParseLevel(level)
	if err != nil || promised == transactions.StrictSerializable {
		return w, err
	}
	if w.Name == Banks.Name {
		return w.bankPromising(promised)
	}
	w.Level, w.Checkers = promised.String(), []Checker{keeps(promised, promised.String())}
	return w, nil
}

func applyTransaction(state string, op linearizability.Operation) (string, *string) {
	values, _ := decode[map[string]json.RawMessage](state)
	if values == nil {
		values = map[string]json.RawMessage{}
	}
	steps, _ := decode[[][3]json.RawMessage](op.Value)
	for i, s := range steps {
		f, key := text(s[0]), text(s[1])
		switch f {
		case "append":
			list, _ := decode[[]json.RawMessage](string(values[key]))
			values[key] = json.RawMessage(encode(append(list, s[2])))
		case "w":
			values[key] = s[2]
		default:
			steps[i][2] = values[key] // an absent key gives null
		}
	}
	got := encode(steps)
	return encode(values), &got
}

func text(value json.RawMessage) string {
	s, _ := decode[string](string(value))
	return s
}

// keeps returns a checker that also names the strongest isolation level that holds.
func keeps(promised transactions.Level, name string) Checker {
	return Checker{name, func(ctx context.Context, history []linearizability.Operation) linearizability.Finding {
		return checkTransactions(ctx, history, promised)
	}}
}

// durable forbids that an acknowledged write takes effect after a later one, or never. Every system promises this, also one that promises a
// weak isolation level.
var durable = transactions.Level{Isolation: transactions.ReadUncommitted, Order: transactions.RealTime}

func checkTransactions(ctx context.Context, history []linearizability.Operation, promised transactions.Level) linearizability.Finding {
	f := linearizability.Finding{Verdict: linearizability.Undecided}
	h, err := TransactionHistory(history)
	if err != nil {
		f.Reason = err.Error()
		return f
	}
	r, err := transactions.Check(ctx, h)
	if err != nil {
		f.Reason = err.Error()
		return f
	}
	f.Examined = fmt.Sprintf("%d transactions with %d reads; strongest isolation level that holds: %s", r.Transactions, r.Reads, r.Strongest())
	if r.Verdict(promised) == transactions.Pass {
		promised = durable
	}
	switch verdict := r.Verdict(promised); {
	case verdict == transactions.Fail:
		a, _ := r.Violation(promised)
		f.Verdict, f.Reason = linearizability.Fail, a.String()
		for _, t := range a.Transactions {
			f.Operations = append(f.Operations, t.ID)
		}
	case verdict == transactions.Undecided:
		f.Reason = "the search for an order of the transactions ended early"
	case r.Reads == 0:
		f.Reason = "no transaction with a read succeeded, so the checker could not find a violation"
	default:
		f.Verdict = linearizability.Pass
	}
	return f
}

// TransactionHistory converts the transactions of a recorded history, for transactions.Check. The ID of a transaction is that of its
// operation.
func TransactionHistory(history []linearizability.Operation) (*transactions.History, error) {
	h := &transactions.History{}
	for i := range history {
		op := &history[i]
		t := transactions.Transaction{ID: op.ID, Process: int64(op.Process), Call: int64(op.Call), Return: int64(op.Return)}
		steps := op.Value
		switch {
		case op.Kind != Txn:
			return nil, fmt.Errorf("%s is no transaction", op.Name())
		case op.Outcome == linearizability.Failed:
			t.Outcome = transactions.Aborted
		case op.Outcome == linearizability.OK && op.Got == nil:
			return nil, fmt.Errorf("%s returned nothing; it must return its operations with the results of the reads", op.Name())
		case op.Outcome == linearizability.OK:
			t.Outcome, steps = transactions.Committed, *op.Got
		}
		var err error
		if t.Operations, err = transactionSteps(h, op.Key, steps); err == nil && t.Outcome == transactions.Committed {
			err = sameSteps(h, op, t.Operations)
		}
		if err != nil {
			return nil, fmt.Errorf("%s: %w", op.Name(), err)
		}
		if err := h.Add(t); err != nil {
			return nil, err
		}
	}
	return h, nil
}

// transactionSteps decodes the steps of a transaction. Numbers stay exact, because they are decoded as text.
func transactionSteps(h *transactions.History, group, value string) ([]transactions.Operation, error) {
	d := json.NewDecoder(strings.NewReader(value))
	d.UseNumber()
	var steps [][]any
	if err := d.Decode(&steps); err != nil {
		return nil, fmt.Errorf(`%.200q must be a list such as [["append","a",5],["r","b",[1,2]]]: %w`, value, err)
	}
	operations := make([]transactions.Operation, len(steps))
	for i, s := range steps {
		if len(s) != 3 {
			return nil, fmt.Errorf("the step %v must have a function, a key and a value", s)
		}
		o := transactions.Operation{Key: group + "/" + fmt.Sprint(s[1])}
		list, several := s[2].([]any)
		switch f := fmt.Sprint(s[0]); {
		case f == "r" && s[2] == nil:
			o.Kind = transactions.ReadEmpty
		case f == "r" && several:
			o.Kind = transactions.ReadList
			for _, element := range list {
				o.List = append(o.List, h.Value(fmt.Sprint(element)))
			}
		case f == "r":
			o.Kind, o.Value = transactions.ReadValue, h.Value(fmt.Sprint(s[2]))
		case f == "append":
			o.Kind, o.Value = transactions.Append, h.Value(fmt.Sprint(s[2]))
		case f == "w":
			o.Kind, o.Value = transactions.Write, h.Value(fmt.Sprint(s[2]))
		default:
			return nil, fmt.Errorf("the function %s is not known; use append, w or r", f)
		}
		operations[i] = o
	}
	return operations, nil
}

// sameSteps returns an error if the client did not answer with the steps of the call. Otherwise, a missing read could hide a violation.
func sameSteps(h *transactions.History, op *linearizability.Operation, answered []transactions.Operation) error {
	called, err := transactionSteps(h, op.Key, op.Value)
	if err != nil {
		return err
	}
	writes := func(o transactions.Operation) bool {
		return o.Kind == transactions.Append || o.Kind == transactions.Write
	}
	if !slices.EqualFunc(called, answered, func(a, b transactions.Operation) bool {
		return a.Key == b.Key && writes(a) == writes(b) && (!writes(a) || a.Kind == b.Kind && a.Value == b.Value)
	}) {
		return fmt.Errorf("the client answered %.200s; it must repeat the steps of the call, with the results of the reads", bytes.TrimSpace([]byte(*op.Got)))
	}
	return nil
}
