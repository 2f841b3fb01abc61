package judge

import (
	"context"
	"hash/maphash"

	"github.com/anishathalye/porcupine"

	"raftlab/linearizability"
)

// texts checks registers whose values grow with `append`. Porcupine's test data contains such histories, and an absent key is there
// an empty text.
func texts(ctx context.Context, ops []linearizability.Operation, o Options) Result {
	var known []linearizability.Operation
	for _, op := range ops {
		if op.Kind != linearizability.Get || op.Outcome == linearizability.OK {
			known = append(known, op)
		}
	}
	begin := ""
	if o.Initial != nil {
		begin = *o.Initial
	}
	seed := maphash.MakeSeed()
	f := linearizability.CheckModel(ctx, known, porcupine.Model{
		Init: func() any { return begin },
		// Each order of the same appends gives another state. Without a hash, porcupine compares a new state with all of them.
		Hash: func(state any) uint64 { return maphash.String(seed, state.(string)) },
		Step: func(state, input, output any) (bool, any) {
			switch op := input.(linearizability.Operation); op.Kind {
			case linearizability.Get:
				got := output.(linearizability.Result).Got
				return got == nil && state == "" || got != nil && *got == state, state
			case "append":
				return true, state.(string) + op.Value
			default:
				return true, op.Value
			}
		},
	}, o.Limits)
	var r Result
	r.Found(ops, "linearizable", f)
	return r
}
