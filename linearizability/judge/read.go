package judge

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"raftlab/internal/plaintext"
	"raftlab/linearizability"
	"raftlab/linearizability/jepsen"
	"raftlab/linearizability/transactions"
)

// Recorded is the content of a history file.
type Recorded struct {
	Own   *linearizability.History // nil if another tool recorded the history
	Other jepsen.History
}

// Read reads a history file, or a store directory of Jepsen. The path "-" means standard input.
func Read(path string) (r Recorded, err error) {
	if info, err := os.Stat(path); err == nil && info.IsDir() {
		r.Other, err = jepsen.ReadFile(path)
		return r, err
	}
	var text string
	if path == "-" {
		path = "standard input"
		text, err = plaintext.Read(os.Stdin)
	} else {
		text, err = plaintext.ReadFile(path)
	}
	switch {
	case err != nil:
	case linearizability.Recorded(text):
		var own linearizability.History
		own, err = linearizability.Read(strings.NewReader(text))
		r.Own = &own
	default:
		r.Other, err = jepsen.Read(text)
	}
	if err != nil && !errors.Is(err, jepsen.ErrEmpty) {
		return r, fmt.Errorf("%s: %w", path, err)
	}
	return r, nil
}

// Judge judges the history.
func (r Recorded) Judge(ctx context.Context, o Options) (Result, error) {
	// An empty history could have any model. Only the result for transactions has fields that programs read in addition to the verdict.
	if r.Own == nil && (Transactional(r.Other) || len(r.Other.Events) == 0 && o.fitTransactions() == nil) {
		return Transactions(ctx, r.Other, o)
	}
	h, err := r.Operations()
	if err != nil {
		return Result{}, err
	}
	return History(ctx, h, o)
}

// Operations returns the history in the form of this project. The result is empty if another tool recorded transactions.
func (r Recorded) Operations() (linearizability.History, error) {
	switch {
	case r.Own != nil:
		return *r.Own, nil
	case Transactional(r.Other):
		return linearizability.History{}, nil
	}
	return linearizability.FromJepsen(r.Other)
}

// WriteEDN writes the history of another tool as Jepsen's history.edn: transactions in the words of Elle, and everything else in the words
// of the file.
func (r Recorded) WriteEDN(w io.Writer) error {
	if !Transactional(r.Other) {
		return r.Other.WriteEDN(w)
	}
	h, err := transactions.FromJepsen(r.Other)
	if err != nil {
		return err
	}
	return h.WriteEDN(w)
}
