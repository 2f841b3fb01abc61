package judge

import (
	"errors"
	"fmt"
	"slices"
	"strconv"

	"raftlab/linearizability"
)

type kinds = []linearizability.Kind

// beginning says which values Options.Initial can have for a model.
type beginning int

const (
	nothing beginning = iota // all objects begin in the same state
	wholeNumber
	anyValue
)

var errAssumed = errors.New("a raftlab history is unambiguous, so --assume and --ignore do not apply")

// fit returns an error if an option has no meaning for the history, or if the model lacks one of its functions. Otherwise the verdict would
// be about another question than the one that the user asked.
func (o Options) fit(m model, ops []linearizability.Operation) error {
	if o.Assume+o.Ignore+o.Map != "" {
		return errAssumed
	}
	if o.Initial != nil {
		_, err := strconv.ParseInt(*o.Initial, 10, 64)
		switch {
		case m.begins == nothing:
			return fmt.Errorf("model %s always starts in the same state, so it cannot have the initial value %q", m.name, *o.Initial)
		case m.begins == wholeNumber && err != nil:
			return fmt.Errorf("the initial value of the model %s must be a whole number, not %q", m.name, *o.Initial)
		}
	}

	other := m.stranger(ops)
	if other == nil {
		return nil
	}
	function := string(other.Kind)
	if other.Origin != nil {
		function = other.Origin.Function
	}
	if o.Model == "" {
		return fmt.Errorf("operation %s does not fit model %s, which the history's other operations imply, and no model has them all: %s",
			function, m.name, other.Name())
	}
	return fmt.Errorf("operation %s does not fit model %s: %s; omit --model or choose another", function, o.Model, m.about)
}

// stranger returns an operation that may have happened, and that the model does not have. The kind of a read follows from the writes
// beside it, so it prefers a write, and returns nil if there are only reads.
func (m model) stranger(ops []linearizability.Operation) *linearizability.Operation {
	functions := m.functions()
	isMutex := ops[len(ops)-1].Process < 0 // see FromJepsen

	var read *linearizability.Operation
	hasWrites := false
	for i := range ops {
		op := &ops[i]
		isRead := op.Kind == linearizability.Get || op.Kind == "read"
		hasWrites = hasWrites || !isRead
		fits := slices.Contains(functions, op.Kind) && (m.name != "mutex" || isMutex)
		switch {
		case fits || op.Process < 0 || op.Outcome == linearizability.Failed:
		case !isRead:
			return op
		case read == nil && op.Outcome == linearizability.OK:
			read = op
		}
	}
	if !hasWrites {
		return nil
	}
	return read
}

// ofTransactions are the models of elle-cli whose histories consist of transactions.
var ofTransactions = []string{"", "transactions", "txn", "list-append", "rw-register", "long-fork"}

// fitTransactions is fit for a history of transactions.
func (o Options) fitTransactions() error {
	switch {
	case !slices.Contains(ofTransactions, o.Model):
		return fmt.Errorf("the history consists of transactions, so it cannot be checked against model %s; use --level to state the database's guarantee", o.Model)
	case o.Assume+o.Ignore+o.Map != "":
		return errAssumed
	case o.Initial != nil:
		return errors.New("the lists and registers of transactions are empty at the start, so they cannot have an initial value")
	}
	return nil
}
