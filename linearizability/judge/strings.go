package judge

import (
	"cmp"
	"context"
	"slices"
	"sort"
	"strings"

	"github.com/anishathalye/porcupine"

	"raftlab/linearizability"
)

// texts checks registers whose values grow with `append`. Porcupine's test data contains such histories, and an absent key is there
// an empty text.
func texts(ctx context.Context, ops []linearizability.Operation, o Options) Result {
	begin := textOf(o.Initial)
	f, isFound := contradictingTexts(ctx, ops, begin)
	if isFound {
		f = confirmedBySearch(ctx, f, ops, begin, o.Limits)
	} else {
		f = searchTexts(ctx, ops, begin, o.Limits)
	}

	var r Result
	r.Found(ops, "linearizable", f)
	return r
}

// contradictingTexts looks for a violation that needs no search.
func contradictingTexts(ctx context.Context, ops []operation, begin string) (_ linearizability.Finding, isFound bool) {
	var f findings
	f.eachKey(ctx, ops, func(key []operation, f *findings) { textKey(key, begin, f) })
	return f.result("linearizable", "").finding(count(len(ops), "operation")), len(f.found) > 0
}

// confirmedBySearch gives a short search and porcupine the key of such a violation. If they find an order, there is no verdict.
func confirmedBySearch(ctx context.Context, f linearizability.Finding, ops []operation, begin string, limits linearizability.Options) linearizability.Finding {
	key := f.Evidence.(Result).Violation.Key
	ops = slices.DeleteFunc(slices.Clone(ops), func(op operation) bool { return op.Key != key })
	f.CheckedBy = "found by raftlab's own checker alone (over porcupine's budget)"
	if len(ops) > confirmedMax {
		return f
	}

	limits.Steps = cmp.Or(limits.Steps, int64(stepsPerHistory+stepsPerOperation*len(ops)))
	switch second := searchTexts(ctx, ops, begin, limits); {
	case second.Verdict == linearizability.Pass:
		return linearizability.Finding{Verdict: linearizability.Undecided,
			Reason: "the checkers disagree, so one has a bug: the search finds an order, although " + f.Reason}
	case second.Verdict == linearizability.Fail && second.ByPorcupine > 0:
		f.CheckedBy = "this key checked by porcupine"
	}
	return f
}

func searchTexts(ctx context.Context, ops []operation, begin string, limits linearizability.Options) linearizability.Finding {
	results := map[string]prefixes{}
	for i := range ops {
		op := &ops[i]
		if op.Kind == linearizability.Get && op.Outcome == linearizability.OK {
			results[op.Key] = append(results[op.Key], op)
		}
	}
	for key, reads := range results {
		results[key] = longest(reads)
	}
	return linearizability.CheckModel(ctx, ops, textModel(begin, results), limits, textHint(begin))
}

func textOf(got *string) string {
	if got == nil {
		return ""
	}
	return *got
}

// prefixes are the reads of a key whose results begin no other result, in the order of the results.
type prefixes []*operation

// longest sorts successful reads, and returns their prefixes. Of equal results, it keeps the one that returned first.
func longest(reads []*operation) prefixes {
	slices.SortFunc(reads, func(a, b *operation) int {
		return cmp.Or(strings.Compare(textOf(a.Got), textOf(b.Got)), cmp.Compare(b.Return, a.Return))
	})
	var kept prefixes
	for i, read := range reads {
		if i+1 == len(reads) || !strings.HasPrefix(textOf(reads[i+1].Got), textOf(read.Got)) {
			kept = append(kept, read)
		}
	}
	return kept
}

// text is the state of a key: the first `length` bytes that the results from `first` to before `end` have in common.
//
// The zero value stands for all texts that begin no result. No read accepts them, whatever is appended, and only a put leaves them.
// Without it, each order of the same appends would be another state.
type text struct{ first, end, length int }

// extend returns the state after an append.
func (p prefixes) extend(t text, value string) text {
	rest := func(i int) string {
		result := textOf(p[t.first+i].Got)[t.length:]
		return result[:min(len(result), len(value))]
	}
	first := sort.Search(t.end-t.first, func(i int) bool { return rest(i) >= value })
	end := sort.Search(t.end-t.first, func(i int) bool { return rest(i) > value })
	if first == end {
		return text{}
	}
	return text{t.first + first, t.first + end, t.length + len(value)}
}

// textModel has a text as its state, and nil before the first operation, because only an operation names the key.
func textModel(begin string, results map[string]prefixes) porcupine.Model {
	return porcupine.Model{
		Init: func() any { return nil },
		Hash: func(state any) uint64 {
			t, _ := state.(text)
			return uint64(t.first)<<32 ^ uint64(t.length)
		},
		Step: func(state, input, output any) (bool, any) {
			op := input.(operation)
			p := results[op.Key]
			empty := text{end: len(p)}
			t, isSet := state.(text)
			if !isSet {
				t = p.extend(empty, begin)
			}

			switch op.Kind {
			case linearizability.Get:
				got := textOf(output.(linearizability.Result).Got)
				return t != text{} && t.length == len(got) && strings.HasPrefix(textOf(p[t.first].Got), got), state
			case "append":
				return true, p.extend(t, op.Value)
			}
			return true, p.extend(empty, op.Value) // a put, or a delete without a value
		},
	}
}
