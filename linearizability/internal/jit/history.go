package jit

import (
	"slices"
)

// history has the operations in the form that a sweep needs.
type history struct {
	ops     []certain // in the order of their calls
	returns []int32   // positions in ops, in the order of their returns
	words   int       // length of a set of slots

	pools    []pool
	putPools []int32    // positions in pools
	values   []poolsFor // by value
}

// certain is an operation that has returned.
type certain struct {
	Operation
	position int32 // in the caller's history
	slot     int32 // no two open operations have the same slot
}

// pool has equal writes of unknown outcome. They can replace each other, so a configuration only counts how many it has spent.
type pool struct {
	Operation         // the first one
	positions []int32 // in the caller's history
	calls     []int64
	endless   bool // each write can take effect any number of times; only in a relaxation
}

// poolsFor has the positions of the pools that concern one value.
type poolsFor struct {
	puts      []int32 // at most one
	swapsFrom []int32
	swapsTo   []int32
}

func newHistory(ops []Operation) *history {
	h := &history{ops: make([]certain, 0, len(ops))}
	highest := int32(0)
	for _, op := range ops {
		highest = max(highest, op.Expect, op.Value)
	}
	h.values = make([]poolsFor, highest+1)

	pools := map[Operation]int32{}
	for i, op := range ops {
		if op.Kind == Swap && op.Expect == op.Value {
			op.Kind = Read
		}
		switch {
		case op.Return != Never:
			h.ops = append(h.ops, certain{Operation: op, position: int32(i)})
		case op.writes():
			h.addToPool(pools, op, int32(i))
		}
	}

	h.assignSlots()
	return h
}

func (op *Operation) writes() bool { return op.Kind == Put || op.Kind == Swap }

func (h *history) addToPool(pools map[Operation]int32, op Operation, position int32) {
	if op.Kind == Put {
		op.Expect = 0
	}
	effect := Operation{Kind: op.Kind, Expect: op.Expect, Value: op.Value}
	n, exists := pools[effect]
	if !exists {
		n = int32(len(h.pools))
		pools[effect] = n
		h.pools = append(h.pools, pool{Operation: op})

		from, to := &h.values[op.Expect], &h.values[op.Value]
		if op.Kind == Put {
			h.putPools, to.puts = append(h.putPools, n), append(to.puts, n)
		} else {
			from.swapsFrom, to.swapsTo = append(from.swapsFrom, n), append(to.swapsTo, n)
		}
	}

	p := &h.pools[n]
	p.positions, p.calls = append(p.positions, position), append(p.calls, op.Call)
}

// assignSlots gives each operation a slot, and sorts the returns. A call and a return at the same time overlap.
func (h *history) assignSlots() {
	var open, free []int32
	slots := int32(0)
	h.returns = make([]int32, 0, len(h.ops))
	for i := range h.ops {
		op := &h.ops[i]
		for len(open) > 0 && h.ops[open[0]].Return < op.Call {
			h.returns, free = append(h.returns, open[0]), append(free, h.ops[open[0]].slot)
			open = slices.Delete(open, 0, 1)
		}

		if len(free) == 0 {
			free = append(free, slots)
			slots++
		}
		op.slot, free = free[len(free)-1], free[:len(free)-1]
		open = h.insertByReturn(open, int32(i))
	}
	h.returns = append(h.returns, open...)
	h.words = int(slots)/64 + 1
}

// insertByReturn adds an operation to a list that is in the order of the returns.
func (h *history) insertByReturn(list []int32, op int32) []int32 {
	at := len(list)
	list = append(list, op)
	for ; at > 0 && h.ops[list[at-1]].Return > h.ops[op].Return; at-- {
		list[at] = list[at-1]
	}
	list[at] = op
	return list
}

// bytesPerWidth estimates the memory that a sweep needs for each configuration that it keeps.
func (h *history) bytesPerWidth() int64 {
	const nodeBytes = 256
	return 2 * nodesPerWidth * int64(nodeBytes+8*h.words+4*len(h.pools))
}

// source is a write: a position in history.ops, or the complement of a position in history.pools.
type source int32

// move is a write that has taken effect in a configuration.
type move struct {
	before *move
	at     int64
	source source
	hidden bool // it takes effect just before the last put that is not hidden
}

// order returns the writes of a configuration in the order in which they take effect.
func (h *history) order(last *move) []Write {
	var moves []*move
	for m := last; m != nil; m = m.before {
		moves = append(moves, m)
	}

	order := make([]Write, 0, len(moves))
	spent := make([]int, len(h.pools))
	place := func(moves ...*move) {
		for _, m := range moves {
			if m.source >= 0 {
				order = append(order, Write{h.ops[m.source].position, m.at})
				continue
			}
			order = append(order, Write{h.pools[^m.source].positions[spent[^m.source]], m.at})
			spent[^m.source]++
		}
	}

	var run []*move // since the last put that is not hidden
	for _, m := range slices.Backward(moves) {
		switch {
		case m.hidden:
			place(m)
		case h.write(m.source).Kind == Put:
			place(run...)
			run = append(run[:0], m)
		default:
			run = append(run, m)
		}
	}
	place(run...)
	return order
}

func (h *history) write(s source) *Operation {
	if s < 0 {
		return &h.pools[^s].Operation
	}
	return &h.ops[s].Operation
}
