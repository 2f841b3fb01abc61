package workload

import (
	"math/rand/v2"
	"strconv"

	"raftlab/linearizability"
)

// Counters is a workload whose clients add whole numbers to counters, and read the sums. Its functions have the names of those of Sets. So
// it is not one of All, and runs only if the user names it or its model.
var Counters = Workload{
	Name:      "counter",
	About:     "add to counters and read them; no addition is lost or repeated",
	Functions: []linearizability.Kind{Add, Read},
	Reads:     []linearizability.Kind{Read},
	New: func(c Config) (Generator, error) {
		g := &generator{prefix: "counter", limits: short, last: linearizability.Operation{Kind: Read}, reads: true}
		g.choose = func(r *rand.Rand, _ int, _ *key) linearizability.Operation {
			if r.IntN(2) == 0 {
				return g.last
			}
			// With large numbers, an addition of unknown outcome seldom makes up for a lost one.
			return linearizability.Operation{Kind: Add, Value: strconv.Itoa(1 + r.IntN(1000))}
		}
		return c.generator(g, Add, Read)
	},
	Apply: func(state string, op linearizability.Operation) (string, *string) {
		sum, _ := decode[int](state)
		if op.Kind == Read {
			return state, linearizability.Value(strconv.Itoa(sum))
		}
		n, _ := decode[int](op.Value)
		return strconv.Itoa(sum + n), nil
	},
	Checkers: checkersOf("counter"),
}
