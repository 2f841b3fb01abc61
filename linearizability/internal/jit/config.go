package jit

import (
	"math/bits"
	"slices"
	"sort"
)

// slots is a set of open operations.
type slots []uint64

func (s slots) has(slot int32) bool { return s[slot>>6]>>(slot&63)&1 != 0 }
func (s slots) add(slot int32)      { s[slot>>6] |= 1 << (slot & 63) }
func (s slots) remove(slot int32)   { s[slot>>6] &^= 1 << (slot & 63) }

// config is what the future needs to know about one order of the operations so far.
type config struct {
	value int32
	putAt int64 // when the last put took effect; operations that were called by then can still hide before it
	done  slots // the open operations that have taken effect
	spent *spending
	last  *move
}

// spending counts, for each pool, the writes that have taken effect. Configurations share it, so it never changes.
type spending struct {
	all     []int32
	early   []int32 // those that were called by config.putAt; the others could not have hidden
	hasLate bool    // all and early differ
	cost    int
}

// The worth of what a configuration has done, for the choice of the most promising ones.
const (
	readWorth     = 2
	swapWorth     = 5
	putCost       = 1
	spareSwapCost = 8
	sparePutCost  = 10
	scarceWorth   = 8
)

// has reports whether a pool has a write left that can take effect at the given time, after `spent` others.
func (p *pool) has(spent int32, at int64) bool {
	return int(spent) < len(p.calls) && p.calls[spent] <= at
}

// with returns the spending with one more write of pool n. A write that need not hide is, if possible, one that could not.
func (s *spending) with(n int32, p *pool, putAt, at int64) *spending {
	if p.endless {
		return s
	}
	next := &spending{all: slices.Clone(s.all), early: s.early, hasLate: s.hasLate, cost: s.cost + spareSwapCost}
	next.all[n]++
	if p.Kind == Put {
		next.cost = s.cost + sparePutCost
	}

	calledEarly := sort.Search(len(p.calls), func(i int) bool { return p.calls[i] > putAt })
	switch {
	case p.has(int32(calledEarly)+s.all[n]-s.early[n], at):
		next.hasLate = true
	case s.hasLate:
		next.early = slices.Clone(s.early)
		next.early[n]++
	default:
		next.early = next.all
	}
	return next
}

// afterPut returns the spending after a put that is not hidden.
func (s *spending) afterPut() *spending {
	if !s.hasLate {
		return s
	}
	return &spending{all: s.all, early: s.all, cost: s.cost}
}

func (s *spending) atMost(other *spending) bool {
	for n := range s.all {
		if s.all[n] > other.all[n] || s.early[n] > other.early[n] {
			return false
		}
	}
	return true
}

// beats reports whether a can continue in every way in which b can. A put that only b has done is no burden for a, where it can hide.
func (s *sweep) beats(a, b *config) bool {
	if a.value != b.value || a.putAt < b.putAt || a.spent.cost > b.spent.cost {
		return false
	}
	for w := range a.done {
		onlyA, onlyB := a.done[w]&^b.done[w], b.done[w]&^a.done[w]
		if onlyA&^s.reads.slots[w] != 0 || onlyB&^s.puts.slots[w] != 0 {
			return false
		}
	}
	if a.spent == b.spent {
		return true
	}
	s.steps += int64(len(s.pools) / 16)
	return a.spent.atMost(b.spent)
}

// promise rates a configuration: it should have met many duties, and have many writes left.
func (s *sweep) promise(c *config) int {
	rating := -c.spent.cost
	for w, done := range c.done {
		rating += readWorth*bits.OnesCount64(done&s.reads.slots[w]) + swapWorth*bits.OnesCount64(done&s.swaps.slots[w]) -
			putCost*bits.OnesCount64(done&s.puts.slots[w])
	}
	if s.scarce != noValue {
		rating += scarceWorth * s.reserve(c)
	}
	return rating
}

// reserve counts, up to a constant, the writes of the scarce value that a configuration has left, less the operations that still need one.
func (s *sweep) reserve(c *config) (writes int) {
	if c.value == s.scarce {
		writes++
	}

	needsOne := false
	for _, read := range s.reads.list {
		op := &s.ops[read]
		needsOne = needsOne || op.Kind == Read && op.Expect == s.scarce && op != s.due && !c.done.has(op.slot)
	}
	if needsOne {
		writes--
	}

	for _, list := range [][]int32{s.puts.list, s.swaps.list} {
		for _, write := range list {
			switch op := &s.ops[write]; {
			case op == s.due || c.done.has(op.slot):
			case op.Value == s.scarce:
				writes++
			case op.Kind == Swap && op.Expect == s.scarce:
				writes--
			}
		}
	}
	for _, pools := range [][]int32{s.values[s.scarce].puts, s.values[s.scarce].swapsTo} {
		for _, p := range pools {
			writes -= int(c.spent.all[p])
		}
	}
	return writes
}
