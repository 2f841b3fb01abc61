package judge

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"time"

	"raftlab/linearizability"
)

// eventualCounters checks that each final read shows the sum of the acknowledged additions and of any additions of unknown outcome. This is
// the checker of maelstrom.workload.pn-counter, which g-counter uses too.
func eventualCounters(ctx context.Context, ops []linearizability.Operation, o Options) Result {
	return countersBy(ctx, ops, o, eventualCounter, "the final count is the sum of the additions in %s")
}

func eventualCounter(ops []linearizability.Operation, begin int64, f *findings) {
	before, e := f.reads, endingOf(ops)
	reads := e.reads
	if len(reads) == 0 {
		reads = finalReads(ops)
	} else if f.disagree(e, reads) {
		return
	}
	for _, read := range reads {
		value, ok := countOf(read, f)
		if !ok {
			continue
		}
		sure, open := begin, []int64(nil)
		for i := range ops {
			op := &ops[i]
			if op.Kind != "add" || op.Outcome == linearizability.Failed || read.Before(op) {
				continue
			}
			switch n, err := strconv.ParseInt(op.Value, 10, 64); {
			case err != nil:
				f.unclear = op.Name() + ": a counter needs whole numbers"
				return
			case op.Outcome == linearizability.OK && op.Before(read):
				sure += n
			default:
				open = append(open, n)
			}
		}
		f.reads++
		switch possible, decided := sumOfSome(open, value-sure); {
		case !decided:
			f.unclear = fmt.Sprintf("%s: the %d additions of unknown outcome have too many different sums", read.Says(), len(open))
		case !possible && len(open) == 0:
			f.addAtEnd(e, "wrong-sum", read, nil, "the final %s, but the additions give %d", read.Says(), sure)
		case !possible:
			f.addAtEnd(e, "wrong-sum", read, nil,
				"the final %s, but the acknowledged additions give %d, and no choice of the %d others gives the difference",
				read.Says(), sure, len(open))
		}
	}
	if f.reads == before && f.unclear == "" {
		f.unclear = "no final read succeeded; end the test with a read in each process, or mark the reads that must show the sum with :final? true"
	}
}

func markedFinal(op linearizability.Operation) bool {
	return (op.Kind == "read" || op.Kind == linearizability.Get) && op.Origin != nil && op.Origin.Final
}

// finalReads returns the reads that the file marks as final. Without marks, such as in a log, a read is final if it is the last operation
// of its process, and began after the last addition had ended.
func finalReads(ops []linearizability.Operation) (reads []*linearizability.Operation) {
	marked := slices.ContainsFunc(ops, markedFinal)
	last, settled := map[int]int{}, time.Duration(0)
	for i := range ops {
		if last[ops[i].Process] = i; ops[i].Kind == "add" {
			settled = max(settled, ops[i].Call, ops[i].Return)
		}
	}
	for i := range ops {
		if op := &ops[i]; markedFinal(*op) || !marked && op.Call > settled && last[op.Process] == i {
			reads = append(reads, op)
		}
	}
	return reads
}

// rangesMax limits the work of sumOfSome. Small numbers give few ranges, however many they are.
const rangesMax = 1 << 16

// sumOfSome reports whether some of the numbers add up to the sum.
func sumOfSome(numbers []int64, sum int64) (possible, decided bool) {
	type span struct{ low, high int64 }
	sums := []span{{0, 0}}
	for _, n := range numbers {
		all := slices.Clone(sums)
		for _, s := range sums {
			all = append(all, span{s.low + n, s.high + n})
		}
		slices.SortFunc(all, func(a, b span) int { return cmp.Compare(a.low, b.low) })
		sums = all[:1]
		for _, s := range all[1:] {
			if end := &sums[len(sums)-1]; s.low <= end.high+1 {
				end.high = max(end.high, s.high)
			} else {
				sums = append(sums, s)
			}
		}
		if len(sums) > rangesMax {
			return false, false
		}
	}
	return slices.ContainsFunc(sums, func(s span) bool { return s.low <= sum && sum <= s.high }), true
}
