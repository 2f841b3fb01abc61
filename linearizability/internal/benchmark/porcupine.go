package main

import (
	"hash/maphash"
	"maps"
	"runtime/metrics"
	"slices"
	"time"

	"github.com/anishathalye/porcupine"

	"raftlab/linearizability"
)

// heapMax ends the search of porcupine, which has no memory limit of its own.
const heapMax = 3 << 29

type register struct {
	value   string
	version int
}

// plainPorcupine returns the verdict of porcupine with the model that its user would write.
func plainPorcupine(all []*access, versions bool) linearizability.Verdict {
	keys := map[string][]porcupine.Operation{}
	for _, a := range all {
		keys[a.key] = append(keys[a.key], porcupine.Operation{Input: a, Call: a.call, Return: a.ret})
	}

	seed := maphash.MakeSeed()
	model := porcupine.Model{
		Partition: func([]porcupine.Operation) [][]porcupine.Operation { return slices.Collect(maps.Values(keys)) },
		Init:      func() any { return register{} },
		Hash:      func(state any) uint64 { return maphash.String(seed, state.(register).value) },
		Step: func(state, input, _ any) (bool, any) {
			r, a := state.(register), input.(*access)
			switch {
			case a.function == "get":
				return r == register{a.value, a.version}, state
			case a.function == "append":
				return true, register{value: r.value + a.value}
			case a.function == "cas" && r.value != a.expect:
				return a.ret == open, state
			case versions:
				r.version++
			}
			return a.ret == open || a.version == r.version, register{a.value, r.version}
		},
	}

	passes := make(chan bool, 1)
	go func() { passes <- porcupine.CheckOperations(model, nil) }()
	heap := []metrics.Sample{{Name: "/memory/classes/heap/objects:bytes"}}
	for metrics.Read(heap); heap[0].Value.Uint64() < heapMax; metrics.Read(heap) {
		select {
		case ok := <-passes:
			return map[bool]linearizability.Verdict{true: linearizability.Pass, false: linearizability.Fail}[ok]
		case <-time.After(100 * time.Millisecond):
		}
	}
	return linearizability.Undecided
}
