package judge

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"raftlab/linearizability"
)

// An eventual model judges the end of a history. In a run, the lab repeats the final reads of a key while its checker lists the key in
// Result.Unsettled. So the checker alone decides what the lab waits for, and for how long.

// diverged is the pattern of nodes that never agree.
const diverged linearizability.Pattern = "diverged"

// ending is the end of the operations on one key.
type ending struct {
	reads  []*operation  // the last successful final operation of each node; empty if the history has no final phase
	waited time.Duration // from the first final operation to the first of `reads`
}

func endingOf(ops []operation) (e ending) {
	first, last := never, map[string]*operation{}
	for i := range ops {
		op := &ops[i]
		if op.Phase != finalPhase {
			continue
		}
		first = min(first, op.Call)
		if op.Outcome == linearizability.OK {
			last[op.Node] = op
		}
	}
	for i, node := range slices.Sorted(maps.Keys(last)) {
		e.reads = append(e.reads, last[node])
		if waited := last[node].Call - first; i == 0 || waited < e.waited {
			e.waited = waited
		}
	}
	return e
}

// addAtEnd adds a violation that time could still mend, unless the history ends before the nodes have had this time.
func (f *findings) addAtEnd(e ending, pattern linearizability.Pattern, shownBy *operation, others []*operation, format string,
	args ...any) {
	sentence, wait := fmt.Sprintf(format, args...), f.wait
	if pattern == diverged {
		wait = f.agree
	}
	switch {
	case e.waited < wait:
		f.unclear = fmt.Sprintf("%s, but the final reads ended before the convergence deadline of %v", sentence, wait)
		if n := len(f.unsettled); n == 0 || f.unsettled[n-1] != shownBy.Key {
			f.unsettled = append(f.unsettled, shownBy.Key)
		}
	case wait > 0 && pattern == diverged:
		f.add(pattern, shownBy, others, "%s, after a wait of %v; if the nodes need longer, raise --converge-within", sentence, wait)
	case wait > 0:
		f.add(pattern, shownBy, others, "%s, after a wait of %v", sentence, wait)
	case pattern == diverged && len(e.reads) > 0:
		f.unclear = sentence + ", but the run did not wait for the nodes to converge; rerun it with --model"
	default:
		f.add(pattern, shownBy, others, "%s", sentence)
	}
}

// disagree reports whether the results of the reads differ, and adds this violation.
func (f *findings) disagree(e ending, reads []*operation) bool {
	i := slices.IndexFunc(reads, func(op *operation) bool { return contentOf(op.Got) != contentOf(reads[0].Got) })
	if i >= 0 {
		f.addAtEnd(e, diverged, reads[i], reads[:1], "the nodes do not agree in the end: %s, but %s", reads[i].Says(), reads[0].Says())
	}
	return i >= 0
}

// content is what a register holds.
type content struct {
	value   string
	present bool
}

func contentOf(got *string) content {
	if got == nil {
		return content{}
	}
	return content{*got, true}
}
