// Package reveal proposes orders for a history whose outputs show the values of its writes, as those of appends, queues and logs do.
//
// It knows nothing about the model. It guesses which field of the inputs holds a value that identifies a write, finds these values in the
// outputs, and arranges the operations as a text or a queue would need them. A wrong guess only costs time, because the model checks each order.
package reveal

import (
	"cmp"
	"iter"
	"slices"

	"github.com/anishathalye/porcupine"

	"raftlab/linearizability/internal/leaves"
)

// operation is what a guess says about an operation of the history.
type operation struct {
	index     int
	call, ret int64
	isLost    bool // it returns at the end of the history, as all operations of its shape do, so it has probably timed out
	isWrite   bool
	isPlaced  bool

	shown *operation // the last write in its output

	// The other fields describe a write.
	previous, next *operation   // its neighbours in an output
	readers        []*operation // whose outputs end with it
	taker          *operation   // the first operation to return it
	chain          *chain
}

// history is the operations in the two orders of time, with their inputs and outputs.
type history struct {
	byCall, byReturn []*operation
	inputs, outputs  *table
	spend            func(leaves int)
}

// guessesMax is the number of fields of the inputs, and also of the outputs, that are tried.
const guessesMax = 3

// Orders yields its proposals, as indexes in ops. They lack the timed-out operations of which no output shows an effect.
// It reports its work to spend, as a number of leaves.
func Orders(ops []porcupine.Operation, spend func(leaves int)) iter.Seq[[]int] {
	return func(yield func([]int) bool) {
		inputs := newTable(len(ops), func(op int) any { return ops[op].Input }, spend)
		if len(inputs.varied) == 0 {
			return
		}
		inputs.classify(make([]uint64, len(ops)), spend)
		outputs := newTable(len(ops), func(op int) any { return ops[op].Output }, spend)
		outputs.classify(slices.Clone(inputs.shapes), spend)

		h := &history{inputs: inputs, outputs: outputs, spend: spend}
		h.sort(ops)
		for written, shown := range h.guesses() {
			if !h.link(written, shown) {
				continue
			}
			for _, arrange := range []func(*history) []int{asText, asQueue} {
				spend(len(ops))
				if !yield(arrange(h)) {
					return
				}
			}
		}
	}
}

func (h *history) sort(ops []porcupine.Operation) {
	lastCall := slices.MaxFunc(ops, func(a, b porcupine.Operation) int { return cmp.Compare(a.Call, b.Call) }).Call
	hasReturned := map[uint64]bool{} // by shape
	for i, op := range ops {
		if op.Return < lastCall {
			hasReturned[h.outputs.shapes[i]] = true
		}
	}

	for i, op := range ops {
		h.byCall = append(h.byCall, &operation{index: i, call: op.Call, ret: op.Return, isLost: !hasReturned[h.outputs.shapes[i]]})
	}
	slices.SortFunc(h.byCall, func(a, b *operation) int { return cmp.Or(cmp.Compare(a.call, b.call), a.index-b.index) })
	h.byReturn = slices.Clone(h.byCall)
	slices.SortFunc(h.byReturn, func(a, b *operation) int {
		return cmp.Or(cmp.Compare(a.ret, b.ret), cmp.Compare(a.call, b.call), a.index-b.index)
	})
}

// guesses yields a field of the inputs that may identify the writes, with the fields of the outputs that may show them.
func (h *history) guesses() iter.Seq2[leaves.Field, []leaves.Field] {
	return func(yield func(leaves.Field, []leaves.Field) bool) {
		for _, written := range h.inputs.varied[:min(len(h.inputs.varied), guessesMax)] {
			all := slices.DeleteFunc(slices.Clone(h.outputs.varied), func(f leaves.Field) bool { return f.IsText != written.IsText })
			all = all[:min(len(all), guessesMax)]
			if len(all) > 0 && !yield(written, all) {
				return
			}

			// Some of them may hold versions or offsets that only look like values.
			for i := 0; i < len(all) && len(all) > 1; i++ {
				if !yield(written, all[i:i+1]) {
					return
				}
			}
		}
	}
}

// link fills the operations for one guess. It reports whether any output shows a write.
func (h *history) link(written leaves.Field, shown []leaves.Field) (isAnyShown bool) {
	all := writes{byText: map[string]*operation{}, byNumber: map[uint64]*operation{}}
	for _, op := range h.byCall {
		*op = operation{index: op.index, call: op.call, ret: op.ret, isLost: op.isLost}
		h.spend(h.inputs.values(op.index, []leaves.Field{written}, func(l leaves.Leaf) bool {
			all.add(l, op)
			return true
		}))
	}

	for _, op := range h.byReturn {
		out := output{of: op}
		if op.isWrite { // as an append that returns the old text
			out.later = op
		}
		h.spend(h.outputs.values(op.index, shown, func(l leaves.Leaf) bool { return all.findBackward(l, out.shows) }))
		isAnyShown = isAnyShown || out.later != nil && out.later != op
	}
	return isAnyShown
}

// output is the result of an operation while it is read from its end.
type output struct {
	of    *operation
	later *operation // the write that was found last
}

// shows notes a write in the output. It reports whether the rest of the output may show anything new, so a long one is not read again.
func (o *output) shows(write *operation) bool {
	switch {
	case write == o.later || write == o.of:
		return true
	case write.call > o.of.ret:
		return false
	case o.later == nil:
		o.of.shown = write
		write.readers = append(write.readers, o.of)
	case o.later.previous == nil && write.next == nil:
		o.later.previous = write
		write.next = o.later
	}

	write.taker = cmp.Or(write.taker, o.of)
	o.later = write
	return write.previous == nil
}
