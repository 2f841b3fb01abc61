package workload

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"slices"

	"raftlab/linearizability"
	"raftlab/linearizability/transactions"
)

// Transfer moves money between two accounts. Its Value is JSON, such as {"from":0,"to":1,"amount":5}. If the balance is too low, the
// output is "refused".
const Transfer linearizability.Kind = "transfer"

const (
	bankAccounts = 5
	bankBalance  = 100 // initial balance of each account
)

// Banks is a workload in which clients transfer money between the accounts of a bank. The function `read` returns all balances
// as a JSON array of whole numbers.
var Banks = Workload{
	Name:      "bank",
	About:     "transfer money between accounts; no money is created or lost, and no balance is negative",
	Functions: []linearizability.Kind{Transfer, Read},
	Reads:     []linearizability.Kind{Read},
	New: func(c Config) (Generator, error) {
		read := linearizability.Operation{Kind: Read}
		return c.generator(&generator{prefix: "bank", limits: searched, last: read, reads: true, choose: func(r *rand.Rand, _ int, _ *key) linearizability.Operation {
			if r.IntN(2) == 0 {
				return read
			}
			from := r.IntN(bankAccounts)
			to := (from + 1 + r.IntN(bankAccounts-1)) % bankAccounts
			return linearizability.Operation{Kind: Transfer, Value: encode(transfer{from, to, 1 + r.IntN(bankBalance/2)})}
		}}, Transfer, Read)
	},
	Apply: applyTransfer,
	Checkers: []Checker{conserved, {"linearizable", func(ctx context.Context, history []linearizability.Operation) linearizability.Finding {
		history = slices.DeleteFunc(slices.Clone(history), func(op linearizability.Operation) bool {
			return op.Kind == Read && op.Outcome != linearizability.OK // it has no result to check
		})
		for i := range history {
			if op := &history[i]; op.Kind == Read && op.Got != nil {
				if balances, err := decode[[]int](*op.Got); err == nil {
					op.Got = linearizability.Value(encode(balances)) // the model compares text, and a client may write spaces
				}
			}
		}
		return linearizability.CheckModel(ctx, history, Workload{Apply: applyTransfer}.Model(), linearizability.Options{})
	}}},
}

var conserved = perKey("money is conserved", bankKey, Read)

// bankPromising leaves out the check for linearizability if the level allows old reads. A transfer writes each account that its result
// depends on, so no write skew is possible, and a bank with strong snapshot isolation is linearizable.
func (w Workload) bankPromising(level transactions.Level) (Workload, error) {
	if level.Isolation <= transactions.ReadCommitted {
		return w, fmt.Errorf("%v allows wrong totals, so the workload %s has nothing to check; use snapshot-isolation or a stronger level, or the workload %s",
			level, w.Name, Transactions.Name)
	}
	w.Level = level.String()
	if !level.Includes(transactions.Level{Isolation: transactions.SnapshotIsolation, Order: transactions.RealTime}) {
		w.Checkers = []Checker{conserved}
	}
	return w, nil
}

type transfer struct {
	From   int `json:"from"`
	To     int `json:"to"`
	Amount int `json:"amount"`
}

func applyTransfer(state string, op linearizability.Operation) (string, *string) {
	state = cmp.Or(state, encode(slices.Repeat([]int{bankBalance}, bankAccounts)))
	if op.Kind == Read {
		return state, &state
	}
	balances, _ := decode[[]int](state)
	t, err := decode[transfer](op.Value)
	if err != nil || min(t.From, t.To) < 0 || max(t.From, t.To) >= len(balances) || balances[t.From] < t.Amount {
		refused := "refused"
		return state, &refused
	}
	balances[t.From] -= t.Amount
	balances[t.To] += t.Amount
	return encode(balances), nil
}

// bankKey checks the balances in each read: they must have the right sum, and no balance may be negative.
func bankKey(ops []linearizability.Operation, v *violations) {
	for i := range ops {
		op := &ops[i]
		if op.Kind != Read || op.Outcome != linearizability.OK {
			continue
		}
		balances, ok := output[[]int](op, "a JSON array of whole numbers", v)
		if !ok {
			return
		}
		sum := 0
		for _, balance := range balances {
			sum += balance
		}
		const total = bankAccounts * bankBalance
		switch {
		case len(balances) != bankAccounts:
			v.add(op, "%s: the list must have %d balances, one for each account", op.Says(), bankAccounts)
		case sum != total:
			v.add(op, "%s: the sum of the balances is %d, but must always be %d", op.Says(), sum, total)
		case slices.Min(balances) < 0:
			v.add(op, "%s: a balance is negative", op.Says())
		}
	}
}

// IsBank reports whether a history comes from the workload bank: its reads return the balances of five accounts as an array.
func IsBank(history []linearizability.Operation) bool {
	for i := range history {
		if op := &history[i]; op.Kind == Read && op.Outcome == linearizability.OK && op.Got != nil {
			balances, err := decode[[]int](*op.Got)
			return err == nil && len(balances) == bankAccounts
		}
	}
	return false
}
