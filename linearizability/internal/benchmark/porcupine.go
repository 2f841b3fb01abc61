package main

import (
	"cmp"
	"hash/maphash"
	"runtime/metrics"
	"slices"
	"strings"
	"time"

	"github.com/anishathalye/porcupine"

	"raftlab/internal/sorted"
	"raftlab/linearizability"
)

// heapMax ends the search on a plain model, which has no memory limit of its own.
const heapMax = 3 << 29

var verdicts = map[porcupine.CheckResult]linearizability.Verdict{porcupine.Ok: linearizability.Pass, porcupine.Illegal: linearizability.Fail}

type register struct {
	value   string
	version int
}

// request and reply are the input and the output of the plain models.
type request struct {
	function, key, expect, value string
	version                      int
}

type reply struct {
	value, err string
	version    int
	isUnknown  bool
}

// plainModel returns the history and the model that a user of porcupine would write.
func plainModel(all []*access, versions bool) (porcupine.Model, []porcupine.Operation) {
	history := make([]porcupine.Operation, len(all))
	for i, a := range all {
		in := &request{function: a.function, key: a.key, expect: a.expect, value: a.value}
		out := &reply{err: a.err, version: a.version, isUnknown: a.ret == open}
		switch {
		case a.reads():
			in.value = ""
			out.value = a.value
		case a.function == "put-if":
			in.version = a.version
			out.version = 0
		}
		history[i] = porcupine.Operation{Input: in, Output: out, Call: a.call, Return: a.ret}
	}

	if slices.ContainsFunc(all, func(a *access) bool { return a.function == "enqueue" }) {
		return queueModel, history
	}
	seed := maphash.MakeSeed()
	return porcupine.Model{
		Partition: byKey,
		Init:      func() any { return register{} },
		Hash:      func(state any) uint64 { return maphash.String(seed, state.(register).value) },
		Step: func(state, input, output any) (bool, any) {
			r, in, out := state.(register), input.(*request), output.(*reply)
			switch {
			case in.function == "get":
				return r == register{out.value, out.version}, state
			case in.function == "put-if" && r.version == in.version:
				return out.err != "ErrVersion", register{in.value, r.version + 1}
			case in.function == "put-if":
				return out.err != "OK", state
			case in.function == "append":
				return true, register{value: r.value + in.value}
			case in.function == "cas" && r.value != in.expect:
				return out.isUnknown, state
			case versions:
				r.version++
			}
			return out.isUnknown || out.version == r.version, register{in.value, r.version}
		},
	}, history
}

// queueModel holds the elements in one text, each followed by a space.
var queueModel = porcupine.Model{
	Init: func() any { return "" },
	Step: func(state, input, output any) (bool, any) {
		in, out := input.(*request), output.(*reply)
		if in.function == "enqueue" {
			return true, state.(string) + in.value + " "
		}
		first, rest, _ := strings.Cut(state.(string), " ")
		return out.isUnknown || out.value == first, rest
	},
}

func byKey(history []porcupine.Operation) [][]porcupine.Operation {
	keys := map[string][]porcupine.Operation{}
	for _, op := range history {
		key := op.Input.(*request).key
		keys[key] = append(keys[key], op)
	}
	return sorted.Values(keys)
}

// checkPlain returns the verdict on the plain model: by porcupine, or by CheckPorcupine with or without marks.
func checkPlain(all []*access, versions bool, with string) linearizability.Verdict {
	model, history := plainModel(all, versions)
	var hints []linearizability.Hint
	if with == "marked" {
		hints = append(hints, linearizability.ReadOnly(func(input, output any) bool {
			return input.(*request).function == "get" || output.(*reply).err == "ErrVersion"
		}))
	}

	results := make(chan porcupine.CheckResult, 1)
	go func() {
		if with == "porcupine" {
			results <- porcupine.CheckOperationsTimeout(model, history, 0)
			return
		}
		result, _ := linearizability.CheckPorcupine(model, history, 0, hints...)
		results <- result
	}()

	heap := []metrics.Sample{{Name: "/memory/classes/heap/objects:bytes"}}
	for metrics.Read(heap); heap[0].Value.Uint64() < heapMax; metrics.Read(heap) {
		select {
		case result := <-results:
			return cmp.Or(verdicts[result], linearizability.Undecided)
		case <-time.After(100 * time.Millisecond):
		}
	}
	return linearizability.Undecided
}
