package workload

import (
	"math/rand/v2"
	"slices"

	"raftlab/linearizability"
)

var registerFunctions = []linearizability.Kind{linearizability.Get, linearizability.Put, linearizability.Delete, linearizability.CAS}

// Registers is a workload whose clients read, write, delete and compare-and-set the values of keys. Each key of the store
// must behave as one atomic register.
var Registers = Workload{
	Name:      "registers",
	About:     "get, put, delete and compare-and-set keys; each key is linearizable",
	Functions: registerFunctions,
	Reads:     []linearizability.Kind{linearizability.Get},
	New:       newRegisters(short, false),
	Checkers:  checkersOf("registers"),
}

// Sessions is like Registers, but a client that gets no answer to a write sends the write again. The store must execute such a
// write only once, and must return the same result each time (Raft thesis, section 6.3).
var Sessions = Workload{
	Name:      "sessions",
	About:     "the operations of registers, but clients repeat each write until it is answered; each write takes effect once",
	Functions: registerFunctions,
	Reads:     []linearizability.Kind{linearizability.Get},
	Repeats:   true,
	New:       newRegisters(short, true),
	Checkers:  checkersOf("sessions"),
}

// weights are the relative frequencies of the functions.
var weights = map[linearizability.Kind]int{linearizability.Get: 4, linearizability.Put: 3, linearizability.Delete: 1, linearizability.CAS: 2}

// newRegisters returns a function for Workload.New. The generator writes each value only once, so that a read shows which write
// it saw. If `once` is true, each write has an idempotency key.
func newRegisters(l limits, once bool) func(Config) (Generator, error) {
	return func(c Config) (Generator, error) {
		functions := slices.DeleteFunc(slices.Clone(registerFunctions), func(f linearizability.Kind) bool { return c.require(f) != nil })
		return c.generator(registers(l, functions, once, c.Prefix), linearizability.Put)
	}
}

func registers(l limits, functions []linearizability.Kind, once bool, runPrefix string) *generator {
	g := &generator{prefix: "k", limits: l, last: linearizability.Operation{Kind: linearizability.Get}, reads: true}
	g.choose = func(r *rand.Rand, client int, k *key) linearizability.Operation {
		var choices []linearizability.Kind
		for _, function := range functions {
			if function != linearizability.CAS || len(k.values) > 0 {
				choices = append(choices, slices.Repeat([]linearizability.Kind{function}, weights[function])...)
			}
		}
		op := linearizability.Operation{Kind: choices[r.IntN(len(choices))]}
		if op.Kind == linearizability.Put || op.Kind == linearizability.CAS {
			op.Value = g.newValue(client)
		}
		if op.Kind == linearizability.CAS {
			op.Expect = k.values[r.IntN(len(k.values))]
			if r.IntN(2) == 0 { // a cas that expects an older value usually fails
				op.Expect = k.values[len(k.values)-1]
			}
		}
		if once && op.Kind != linearizability.Get {
			op.Once = runPrefix + g.newValue(client) // a cluster may remember the idempotency keys of an earlier run
		}
		return op
	}
	g.observe = remember
	return g
}

// remember keeps the last three values of the key, because the next compare-and-set expects one of them.
func remember(k *key, op linearizability.Operation) {
	value := op.Value
	switch {
	case op.Outcome != linearizability.OK:
		return
	case op.Kind == linearizability.Get && op.Got != nil:
		value = *op.Got
	case op.Kind != linearizability.Put && !op.Swapped:
		return
	}
	k.values = append(slices.DeleteFunc(k.values, func(old string) bool { return old == value }), value)
	k.values = k.values[max(0, len(k.values)-3):]
}
