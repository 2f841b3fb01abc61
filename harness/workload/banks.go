package workload

import (
	"math/rand/v2"

	"raftlab/internal/history/bank"
	"raftlab/linearizability"
)

// Transfer moves money between two accounts. Its Value is JSON, such as {"from":0,"to":1,"amount":5}. If the balance is too low, the
// output is "refused".
const Transfer linearizability.Kind = "transfer"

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
			from := r.IntN(bank.Accounts)
			to := (from + 1 + r.IntN(bank.Accounts-1)) % bank.Accounts
			return linearizability.Operation{Kind: Transfer, Value: encode(bank.Transfer{From: from, To: to, Amount: 1 + r.IntN(bank.Balance/2)})}
		}}, Transfer, Read)
	},
	Apply: func(state string, op linearizability.Operation) (string, *string) {
		return bank.Apply(state, string(op.Kind), op.Value)
	},
	Checkers: checkersOf("bank"),
}
