package workload

import (
	"cmp"
	"math/rand/v2"

	"raftlab/linearizability"
)

// These are the functions of the workloads `lists` and `sets`.
const (
	Append linearizability.Kind = "append" // Value: the element
	Add    linearizability.Kind = "add"    // Value: the element
	Read   linearizability.Kind = "read"   // Got: all elements, as a JSON array of strings
)

// Lists is a workload whose clients append elements to lists and read the lists.
var Lists = Workload{
	Name:      "lists",
	About:     "append to lists and read them; no element is lost, duplicated or moved, and no read is stale",
	Functions: []linearizability.Kind{Append, Read},
	Reads:     []linearizability.Kind{Read},
	New:       newCollections("l", Append),
	Apply:     applyCollection,
	Checkers:  checkersOf("lists"),
}

// Sets is a workload whose clients add elements to sets and read the sets.
var Sets = Workload{
	Name:      "sets",
	About:     "add to sets and read them; no element is lost, and no read is stale",
	Functions: []linearizability.Kind{Add, Read},
	Reads:     []linearizability.Kind{Read},
	New:       newCollections("s", Add),
	Apply:     applyCollection,
	Checkers:  checkersOf("sets"),
}

func applyCollection(state string, op linearizability.Operation) (string, *string) {
	if op.Kind == Read {
		elements := cmp.Or(state, "[]")
		return state, &elements
	}
	elements, _ := decode[[]string](state)
	return encode(append(elements, op.Value)), nil
}

// newCollections generates operations on lists or sets, and adds each element only once.
func newCollections(prefix string, add linearizability.Kind) func(Config) (Generator, error) {
	return func(c Config) (Generator, error) {
		g := &generator{prefix: prefix, limits: short, last: linearizability.Operation{Kind: Read}, reads: true}
		g.choose = func(r *rand.Rand, client int, _ *key) linearizability.Operation {
			if r.IntN(2) == 0 {
				return g.last
			}
			return linearizability.Operation{Kind: add, Value: g.newValue(client)}
		}
		return c.generator(g, add, Read)
	}
}
