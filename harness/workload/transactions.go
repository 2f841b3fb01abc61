package workload

import (
	"encoding/json"
	"math/rand/v2"
	"slices"

	"raftlab/linearizability"
	"raftlab/linearizability/judge"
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
	txnGroupSize = limits{operations: 200, unknown: 20}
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
		Checkers: checkersOf("transactions"),
	}
}

// Promising returns the workload for a system that promises this isolation level to its transactions, such as "snapshot-isolation".
// Anomalies that the level allows are then no violations.
func (w Workload) Promising(level string) (Workload, error) {
	promised, err := transactions.ParseLevel(level)
	if w.transactional() && (level == "" || promised == transactions.StrictSerializable && w.Level == "") {
		return w, err // the workload may have checkers of its own
	}
	return w.JudgedBy(judge.Options{Level: level})
}

// transactional reports whether an isolation level applies to the workload.
func (w Workload) transactional() bool { return slices.Contains(w.Functions, Txn) || w.Name == "bank" }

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
	return encode(values), new(encode(steps))
}

func text(value json.RawMessage) string {
	s, _ := decode[string](string(value))
	return s
}
