package judge

import (
	"context"
	"hash/maphash"
	"slices"
	"strings"

	"github.com/anishathalye/porcupine"

	"raftlab/linearizability"
)

// texts checks registers whose values grow with `append`. Porcupine's test data contains such histories, and an absent key is there
// an empty text.
func texts(ctx context.Context, ops []linearizability.Operation, o Options) Result {
	begin := ""
	if o.Initial != nil {
		begin = *o.Initial
	}
	results := longestResults(ops)

	// A write of unknown outcome that no read shows explains nothing.
	var known []linearizability.Operation
	for _, op := range ops {
		shows := func(result string) bool { return strings.Contains(result, op.Value) }
		isCertain := op.Outcome == linearizability.OK || op.Outcome == linearizability.Failed && op.Kind != linearizability.Get
		if isCertain || op.Kind != linearizability.Get && slices.ContainsFunc(results[op.Key], shows) {
			known = append(known, op)
		}
	}

	var r Result
	r.Found(ops, "linearizable", linearizability.CheckModel(ctx, known, textModel(begin, results), o.Limits))
	return r
}

// longestResults returns for each key, in ascending order, the results of its reads that begin no other result.
func longestResults(ops []operation) map[string][]string {
	results := map[string][]string{}
	for i := range ops {
		if op := &ops[i]; op.Kind == linearizability.Get && op.Outcome == linearizability.OK {
			results[op.Key] = append(results[op.Key], textOf(op.Got))
		}
	}

	for key, all := range results {
		slices.Sort(all)
		longest := all[:0]
		for i, result := range all {
			if i+1 == len(all) || !strings.HasPrefix(all[i+1], result) {
				longest = append(longest, result)
			}
		}
		results[key] = longest
	}
	return results
}

func textOf(got *string) string {
	if got == nil {
		return ""
	}
	return *got
}

// unread is the state for all texts that begin no result of a read. No read accepts them, whatever is appended, and only a put leaves them.
// Without it, each order of the same appends would be another state.
type unread struct{}

// textModel has a text or unread{} as its state.
func textModel(begin string, results map[string][]string) porcupine.Model {
	stateOf := func(key, text string) any {
		longest := results[key]
		i, _ := slices.BinarySearch(longest, text)
		if i == len(longest) || !strings.HasPrefix(longest[i], text) {
			return unread{}
		}
		return longest[i][:len(text)] // shares its memory
	}

	seed := maphash.MakeSeed()
	return porcupine.Model{
		Init: func() any { return begin },
		Hash: func(state any) uint64 { return maphash.Comparable(seed, state) },
		Step: func(state, input, output any) (bool, any) {
			text, isText := state.(string)
			switch op := input.(operation); {
			case op.Kind == linearizability.Get:
				return isText && text == textOf(output.(linearizability.Result).Got), state
			case op.Kind != "append":
				return true, stateOf(op.Key, op.Value)
			case isText:
				return true, stateOf(op.Key, text+op.Value)
			default:
				return true, state
			}
		},
	}
}
