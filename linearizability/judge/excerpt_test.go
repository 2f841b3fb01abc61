package judge

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"

	"raftlab/linearizability"
)

// correctRegister returns a history with few values and with versions, whose register begins with 0.
func correctRegister(random *rand.Rand, operations int) (ops []operation) {
	held, version := "0", uint64(0)
	for i := range operations {
		op := overlappingCall(random, i, 3)
		op.Value = strconv.Itoa(random.IntN(20))
		switch random.IntN(4) {
		case 0:
			op.Kind, held = linearizability.Put, op.Value
		case 1:
			op.Kind, op.Expect, op.Swapped, held = linearizability.CAS, held, true, op.Value
		default:
			op.Kind, op.Value, op.Got = linearizability.Get, "", new(held)
		}
		if op.Got == nil {
			version++
		}
		op.Origin = &linearizability.Origin{Function: string(op.Kind), Revision: version}
		ops = append(ops, op)
	}
	slices.SortFunc(ops, func(a, b operation) int { return cmp.Compare(a.Call, b.Call) })
	return ops
}

func blaming(op operation) []linearizability.KeyReport {
	return []linearizability.KeyReport{{Key: op.Key, Explanation: &linearizability.Explanation{Operations: []int64{op.ID}}}}
}

func TestNoExcerptOfACorrectHistoryFailsWhateverItsInitialValueIs(t *testing.T) {
	ops := correctRegister(rand.New(rand.NewPCG(1, 2)), excerptMargin+40)
	for _, op := range slices.Concat(ops[:40], ops[excerptMargin:]) {
		if failsLocally(t.Context(), ops, blaming(op), linearizability.Options{}) {
			t.Fatalf("the excerpt for %s fails", op.Name())
		}
	}
}

func TestAnExcerptProvesAWrongRead(t *testing.T) {
	ops := correctRegister(rand.New(rand.NewPCG(1, 2)), 2*excerptMargin)
	later := ops[3*excerptMargin/2:]
	read := &later[slices.IndexFunc(later, func(op operation) bool { return op.Got != nil })]
	read.Got = new("99")
	if !failsLocally(t.Context(), ops, blaming(*read), linearizability.Options{}) {
		t.Errorf("the excerpt for %s does not fail", read.Name())
	}
}
