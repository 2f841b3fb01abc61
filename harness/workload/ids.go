package workload

import (
	"math/rand/v2"
	"strconv"

	"raftlab/linearizability"
)

// Generate is the function of the workload `ids`. Each call returns an id that no other call for the same key returns.
const Generate linearizability.Kind = "generate"

// IDs is a workload whose clients generate unique ids.
var IDs = Workload{
	Name:      "ids",
	About:     "generate ids; each is unique",
	Functions: []linearizability.Kind{Generate},
	Reads:     []linearizability.Kind{Generate},
	New: func(c Config) (Generator, error) {
		op := linearizability.Operation{Kind: Generate}
		return c.generator(&generator{prefix: "ids", last: op,
			choose: func(*rand.Rand, int, *key) linearizability.Operation { return op }}, Generate)
	},
	Apply: func(state string, _ linearizability.Operation) (string, *string) {
		last, _ := decode[int](state)
		id := strconv.Itoa(last + 1)
		return id, &id
	},
	Checkers: checkersOf("ids"),
}
