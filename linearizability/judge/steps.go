package judge

import (
	"bytes"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"raftlab/linearizability"
	"raftlab/linearizability/transactions"
)

// TransactionHistory converts the transactions of a recorded history, for transactions.Check. The ID of a transaction is that of its
// operation.
func TransactionHistory(history []linearizability.Operation) (*transactions.History, error) {
	h := &transactions.History{}
	for i := range history {
		op := &history[i]
		t := transactions.Transaction{ID: op.ID, Process: int64(op.Process), Call: int64(op.Call), Return: int64(op.Return)}
		steps := op.Value
		switch {
		case op.Kind != "txn":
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
