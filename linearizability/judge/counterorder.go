package judge

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"time"

	"github.com/anishathalye/porcupine"

	"raftlab/linearizability"
)

const linearizableCounter = "linearizable-counter"

// linearizableCounters checks the bounds first, because they need no search and explain a violation best.
func linearizableCounters(ctx context.Context, ops []operation, o Options) Result {
	r := counters(ctx, ops, o)
	if r.Verdict != linearizability.Pass {
		return r
	}
	var begin int64
	if r.Initial != nil {
		begin = number(*r.Initial)
	}

	f := findings{}
	var searched []operation
	keys := linearizability.ByKey(ops)
	swept := 0
	for _, key := range keys {
		key = slices.DeleteFunc(slices.Clone(key), func(op operation) bool {
			return op.Kind != "add" && op.Outcome != linearizability.OK || op.Outcome == linearizability.Failed
		})
		amount, isOne := commonAmount(key)
		if !isOne {
			searched = append(searched, key...)
			continue
		}
		swept++
		sweepCounter(key, begin, amount, &f)
	}

	finding := linearizability.Finding{Verdict: linearizability.Pass}
	switch {
	case len(f.found) > 0:
		finding = f.result(linearizableCounter, "").finding("")
	case len(searched) > 0:
		finding = linearizability.CheckModel(ctx, searched, counterModel(begin), o.Limits, linearizability.ReadOnly(isRead))
	}
	if finding.Verdict == linearizability.Undecided {
		finding.Reason += "; --model counter checks only the bounds and needs no search"
	}
	if finding.Verdict == linearizability.Pass {
		finding.CheckedBy = withUnsearched(finding.CheckedBy, swept)
		finding.Examined = "one order of the additions explains all reads; " + finding.CheckedBy
	}
	r.Found(ops, "linearizable", finding)
	return r
}

// number returns an amount or a count that has passed the check of the bounds.
func number(text string) int64 {
	n, _ := strconv.ParseInt(text, 10, 64)
	return n
}

func isRead(input, _ any) bool { return input.(operation).Kind == "read" }

func counterModel(begin int64) porcupine.Model {
	return porcupine.Model{
		Init: func() any { return begin },
		Step: func(state, input, _ any) (bool, any) {
			op := input.(operation)
			if op.Kind == "add" {
				return true, state.(int64) + number(op.Value)
			}
			return op.Kind != "read" || number(output(&op)) == state, state
		},
	}
}

// commonAmount returns the amount of the additions, if all have the same.
func commonAmount(ops []operation) (amount int64, isOne bool) {
	for i := range ops {
		if ops[i].Kind != "add" {
			continue
		}
		next := number(ops[i].Value)
		if next == 0 || amount != 0 && next != amount {
			return 0, false
		}
		amount = next
	}
	return cmp.Or(amount, 1), true
}

// sweepCounter decides a counter whose additions are all alike. A search would try each subset of those with an unknown outcome.
//
// Each addition takes effect as late as possible: when it returns, or when a read returns that needs it. Of the open additions, a read takes
// those that return first. No other order has a lower count at any time, and the count passes each number on its way. So a read is
// impossible only if the count was beyond its result at its call, or if too few additions were called before its return.
func sweepCounter(ops []operation, begin, amount int64, f *findings) {
	end := func(op *operation) time.Duration {
		if op.Outcome != linearizability.OK {
			return never
		}
		return op.Return
	}
	byEnd := func(a, b *operation) int { return cmp.Or(cmp.Compare(end(a), end(b)), cmp.Compare(a.ID, b.ID)) }

	var byCall []*operation
	for i := range ops {
		byCall = append(byCall, &ops[i])
	}
	slices.SortStableFunc(byCall, func(a, b *operation) int { return cmp.Compare(a.Call, b.Call) })

	var open []*operation // the additions without an effect so far, sorted by byEnd
	var steps int64       // the additions with one
	var cause *operation  // it has needed the last step
	needs := func(read *operation) int64 { return (number(output(read)) - begin) / amount }

	for _, returned := range slices.SortedFunc(slices.Values(byCall), byEnd) {
		for ; len(byCall) > 0 && byCall[0].Call <= end(returned); byCall = byCall[1:] {
			called := byCall[0]
			switch {
			case called.Kind == "add":
				at, _ := slices.BinarySearchFunc(open, called, byEnd)
				open = slices.Insert(open, at, called)
			case called.Kind != "read":
			case begin+needs(called)*amount != number(output(called)) || needs(called) < 0:
				f.add("wrong-sum", called, nil, "%s, but each addition has the amount %d", called.Says(), amount)
				return
			case needs(called) < steps:
				f.add(linearizability.StaleRead, called, []*operation{cause}, "%s, but the count had reached %d before it began, at the end of %s",
					called.Says(), begin+steps*amount, cause.Name())
				return
			}
		}

		var missing int64
		if returned.Kind == "read" {
			missing = needs(returned) - steps
		} else if len(open) > 0 && open[0] == returned {
			missing = 1
		}
		if missing > int64(len(open)) {
			f.add("extra-update", returned, nil, "%s, but too few additions were called before its end", returned.Says())
			return
		}
		if missing > 0 {
			open = open[missing:]
			steps += missing
			cause = returned
		}
	}
}
