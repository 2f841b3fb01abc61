// Package bank is the sequential specification of the workload bank, which its generator and its checkers share.
package bank

import (
	"encoding/json"
	"slices"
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
func Apply(state, function, input string) (next string, got *string) {
	if state == "" {
		state = Encode(slices.Repeat([]int{Balance}, Accounts))
	}
	if function == "read" {
		return state, &state
	}
	balances, _ := Decode(state)
	var t Transfer
	if json.Unmarshal([]byte(input), &t) != nil || min(t.From, t.To) < 0 || max(t.From, t.To) >= len(balances) || balances[t.From] < t.Amount {
		return state, new("refused")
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

// Own reports whether the result of a read comes from the workload: it has the balances of five accounts as an array.
func Own(got string) bool {
	balances, ok := Decode(got)
	return ok && len(balances) == Accounts
}
