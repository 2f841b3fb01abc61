package workload

import (
	"math/rand/v2"

	"raftlab/linearizability"
)

// These are the functions of the workload `queue`.
const (
	Enqueue linearizability.Kind = "enqueue" // Value: the element
	Dequeue linearizability.Kind = "dequeue" // Got: the element, or nothing if the queue is empty
)

// Queues is a workload whose clients enqueue and dequeue elements. At the end, the clients dequeue until every queue is
// empty.
var Queues = Workload{
	Name:      "queue",
	About:     "enqueue and dequeue; no element is lost, duplicated or reordered",
	Functions: []linearizability.Kind{Enqueue, Dequeue},
	Reads:     []linearizability.Kind{Dequeue},
	New: func(c Config) (Generator, error) {
		g := &generator{prefix: "q", last: linearizability.Operation{Kind: Dequeue}, drain: true}
		g.choose = func(r *rand.Rand, client int, _ *key) linearizability.Operation {
			if r.IntN(2) == 0 {
				return linearizability.Operation{Kind: Enqueue, Value: g.newValue(client)}
			}
			return linearizability.Operation{Kind: Dequeue}
		}
		return c.generator(g, Enqueue, Dequeue)
	},
	Apply: func(state string, op linearizability.Operation) (string, *string) {
		elements, _ := decode[[]string](state)
		switch {
		case op.Kind == Enqueue:
			return encode(append(elements, op.Value)), nil
		case len(elements) == 0:
			return state, nil
		}
		return encode(elements[1:]), &elements[0]
	},
	Checkers: checkersOf("queue"),
}
