// Package bank is the sequential specification of the workload bank, which its generator and its checkers share.
package bank

import (
	"encoding/json"
	"slices"

	"raftlab/linearizability"
)

const (
	Accounts = 5
	Balance  = 100 // initial balance of each account
)

// Transfer is the input of the function transfer.
type Transfer struct {
	From   int `json:"from"`
	To     int `json:"to"`
	Amount int `json:"amount"`
}

// Apply executes a read or a transfer. The state is a JSON array of the balances, or empty for a new bank.
func Apply(state string, op linearizability.Operation) (next string, got *string) {
	if state == "" {
		state = Encode(slices.Repeat([]int{Balance}, Accounts))
	}
	if op.Kind == "read" {
		return state, &state
	}
	balances, _ := Decode(state)
	var t Transfer
	if json.Unmarshal([]byte(op.Value), &t) != nil || min(t.From, t.To) < 0 || max(t.From, t.To) >= len(balances) || balances[t.From] < t.Amount {
		return state, linearizability.Value("refused")
	}
	balances[t.From] -= t.Amount
	balances[t.To] += t.Amount
	return Encode(balances), nil
}

// Encode returns the balances as Apply writes them.
func Encode(balances []int) string {
	text, _ := json.Marshal(balances) // cannot fail for numbers
	return string(text)
}

// Decode reads a JSON array of balances.
func Decode(text string) (balances []int, ok bool) {
	err := json.Unmarshal([]byte(text), &balances)
	return balances, err == nil
}

// Recorded reports whether a history comes from the workload: its reads return the balances of five accounts as an array.
func Recorded(history []linearizability.Operation) bool {
	for i := range history {
		if op := &history[i]; op.Kind == "read" && op.Outcome == linearizability.OK && op.Got != nil {
			balances, ok := Decode(*op.Got)
			return ok && len(balances) == Accounts
		}
	}
	return false
}
