package transactions

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
)

// Kind is the function of an operation, together with the type of its result.
type Kind uint8

const (
	Append    Kind = iota + 1 // add Value to the end of the list Key
	Write                     // set the register Key to Value
	ReadList                  // read the list Key; the result is List
	ReadValue                 // read the register Key; the result is Value
	ReadEmpty                 // read the list or register Key, which was empty or absent
)

// Operation is one step of a transaction. Each Value must be written to a key only once, so that a read shows its writer.
type Operation struct {
	Kind  Kind
	Key   string
	Value int64 // see History.Value for text
	List  []int64
}

// Outcome says whether a transaction committed.
type Outcome uint8

const (
	Unknown   Outcome = iota // it may have committed, or may still commit
	Committed                // certainly committed, between Call and Return
	Aborted                  // certainly did not commit, and never will
)

// Transaction is a group of operations that a client sent as one transaction.
type Transaction struct {
	ID           int64 // the number in reports: T12
	Process      int64 // the client; a process runs one transaction at a time
	Call, Return int64 // times or positions; a transaction with a lower Return than the Call of another one came before it
	Outcome      Outcome
	Operations   []Operation
}

// ErrHistory means that the clients broke a rule of the workload, so that the history has no verdict.
var ErrHistory = errors.New("transactions: history cannot be checked")

// operationsMax is low enough that 32 bits can number all nodes of a graph.
const operationsMax = 400_000_000

// History is a record of transactions that needs little memory: a read of a list is only the length of a prefix, as long as the
// reads of this list agree with each other. The zero value is an empty history.
type History struct {
	txns    []txn
	ops     []op
	keys    []key
	keyIDs  map[string]int32
	odd     [][]int64 // reads of lists that are no prefix of the longest read
	texts   map[int64]string
	numbers map[string]int64
}

type txn struct {
	id, process, call, end int64
	ops                    int32 // index of the first operation; the operations end where those of the next transaction begin
	outcome                Outcome
}

type op struct {
	arg  int64 // the value; for a list the length of the read, or the index in odd
	key  int32
	kind Kind
}

// readOdd is the kind of a read that is stored in History.odd.
const readOdd = ReadEmpty + 1

type key struct {
	name     string
	longest  []int64 // the longest read of a list
	reader   int32   // the transaction that read it
	list     bool
	register bool
}

// Value returns the number that stands for a text in this history. A text that is a whole number stands for itself.
func (h *History) Value(text string) int64 {
	if n, ok := whole(text); ok {
		return n
	}
	n, known := h.numbers[text]
	if !known {
		if h.numbers == nil {
			h.numbers, h.texts = map[string]int64{}, map[int64]string{}
		}
		n = math.MinInt64 + int64(len(h.numbers))
		text = strings.Clone(text)
		h.numbers[text], h.texts[n] = n, text
	}
	return n
}

// whole returns the number that a text shows in its normal form, so 007 is no number. The lowest numbers stand for texts.
func whole(text string) (int64, bool) {
	digits := strings.TrimPrefix(text, "-")
	if digits == "" || digits[0] < '1' || digits[0] > '9' {
		return 0, text == "0"
	}
	n, err := strconv.ParseInt(text, 10, 64)
	return n, err == nil && n > math.MinInt64/2
}

func (h *History) text(value int64) string {
	if text, ok := h.texts[value]; ok {
		return text
	}
	return strconv.FormatInt(value, 10)
}

// Len returns the number of transactions.
func (h *History) Len() int { return len(h.txns) }

// Add adds a transaction. Add copies what it needs, so the caller can use the slices again.
func (h *History) Add(t Transaction) error {
	if len(h.ops)+len(t.Operations) > operationsMax || len(h.txns) == operationsMax {
		return fmt.Errorf("%w: it has more than %d operations or transactions", ErrHistory, operationsMax)
	}
	if t.Outcome == Committed && t.Return < t.Call {
		return fmt.Errorf("%w: T%d ended before it began", ErrHistory, t.ID)
	}
	h.txns = append(h.txns, txn{id: t.ID, process: t.Process, call: t.Call, end: t.Return, ops: int32(len(h.ops)), outcome: t.Outcome})
	for _, o := range t.Operations {
		if err := h.add(o, t.Outcome == Committed); err != nil {
			return fmt.Errorf("%w: T%d: %w", ErrHistory, t.ID, err)
		}
	}
	return nil
}

func (h *History) add(o Operation, committed bool) error {
	id, known := h.keyIDs[o.Key]
	if !known {
		if h.keyIDs == nil {
			h.keyIDs = map[string]int32{}
		}
		id = int32(len(h.keys))
		o.Key = strings.Clone(o.Key) // a part of a file would keep the whole file in memory
		h.keyIDs[o.Key] = id
		h.keys = append(h.keys, key{name: o.Key})
	}
	k := &h.keys[id]
	k.list = k.list || o.Kind == Append || o.Kind == ReadList
	k.register = k.register || o.Kind == Write || o.Kind == ReadValue
	if k.list && k.register {
		return fmt.Errorf("key %q is used as a list and as a register; use different keys", o.Key)
	}
	stored := op{arg: o.Value, key: id, kind: o.Kind}
	switch {
	case o.Kind < Append || o.Kind > ReadEmpty:
		return fmt.Errorf("the kind %d of an operation on key %q is not known", o.Kind, o.Key)
	case o.Kind == Append || o.Kind == Write:
	case !committed: // the reads of other transactions prove nothing
		stored.kind, stored.arg = ReadEmpty, 0
	case o.Kind == ReadList:
		stored.kind, stored.arg = h.keep(k, o.List)
	}
	h.ops = append(h.ops, stored)
	return nil
}

// keep stores the result of a read of a list.
func (h *History) keep(k *key, list []int64) (Kind, int64) {
	common := min(len(list), len(k.longest))
	if !slices.Equal(list[:common], k.longest[:common]) {
		h.odd = append(h.odd, slices.Clone(list))
		return readOdd, int64(len(h.odd) - 1)
	}
	if len(list) > common {
		k.longest = append(k.longest, list[common:]...)
		k.reader = int32(len(h.txns) - 1)
	}
	return ReadList, int64(len(list))
}

// operations returns the operations of a transaction and the index of the first one.
func (h *History) operations(t int32) ([]op, int32) {
	from, to := h.txns[t].ops, int32(len(h.ops))
	if int(t)+1 < len(h.txns) {
		to = h.txns[t+1].ops
	}
	return h.ops[from:to], from
}

// list returns the result of a read of a list.
func (h *History) list(o op) []int64 {
	switch o.kind {
	case ReadList:
		return h.keys[o.key].longest[:o.arg]
	case readOdd:
		return h.odd[o.arg]
	}
	return nil
}

// transaction returns the transaction as it was added. The reads of a transaction that did not certainly commit have no results.
func (h *History) transaction(t int32) Transaction {
	x := h.txns[t]
	result := Transaction{ID: x.id, Process: x.process, Call: x.call, Return: x.end, Outcome: x.outcome}
	ops, _ := h.operations(t)
	for _, o := range ops {
		operation := Operation{Kind: o.kind, Key: h.keys[o.key].name}
		switch o.kind {
		case ReadList, readOdd:
			operation.Kind, operation.List = ReadList, h.list(o)
		case Append, Write, ReadValue:
			operation.Value = o.arg
		}
		result.Operations = append(result.Operations, operation)
	}
	return result
}
