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

var errAssumed = errors.New("a history of raftlab has only one reading, so nothing can be assumed or ignored")

// fit returns an error if an option has no meaning for the history. Otherwise the verdict would be about another question than the
// one that the user asked.
func (o Options) fit(m model, ops []linearizability.Operation) error {
	if o.Assume+o.Ignore+o.Map != "" {
		return errAssumed
	}
	if o.Initial != nil {
		_, err := strconv.ParseInt(*o.Initial, 10, 64)
		switch {
		case m.begins == nothing:
			return fmt.Errorf("the model %s always begins in the same state, so it cannot have the initial value %q", m.name, *o.Initial)
		case m.begins == wholeNumber && err != nil:
			return fmt.Errorf("the initial value of the model %s must be a whole number, not %q", m.name, *o.Initial)
		}
	}
	var other *linearizability.Operation // the first operation that the model does not have
	for i := range ops {
		op := &ops[i]
		if op.Kind == linearizability.Get || op.Kind == "read" || op.Process < 0 {
			continue
		}
		if slices.Contains(m.changes, op.Kind) && (m.name != "mutex" || ops[len(ops)-1].Process < 0) {
			return nil
		}
		if other == nil {
			other = op
		}
	}
	if o.Model == "" || other == nil {
		return nil
	}
	function := string(other.Kind)
	if other.Origin != nil {
		function = other.Origin.Function
	}
	return fmt.Errorf("the function %s of the history does not fit the model %s: %s; leave out the model, or name another one", function, o.Model, m.about)
}

// ofTransactions are the models of elle-cli whose histories consist of transactions.
var ofTransactions = []string{"", "transactions", "txn", "list-append", "rw-register", "long-fork"}

// fitTransactions is fit for a history of transactions.
func (o Options) fitTransactions() error {
	switch {
	case !slices.Contains(ofTransactions, o.Model):
		return fmt.Errorf("the history consists of transactions, so it cannot be judged as the model %s; an isolation level says what the database promises", o.Model)
	case o.Assume+o.Ignore+o.Map != "":
		return errAssumed
	case o.Initial != nil:
		return errors.New("the lists and registers of transactions are empty at the start, so they cannot have an initial value")
	}
	return nil
}
