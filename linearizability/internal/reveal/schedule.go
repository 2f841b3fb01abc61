package reveal

import (
	"cmp"
	"slices"
)

// chain is writes that follow each other in the outputs. A write that no output shows is a chain by itself.
type chain struct {
	writes   []*operation
	placed   int
	lastCall int64 // of its writes and their readers
}

// schedule is an order in the making. It places a write as late as it can, when the write itself or one of its readers is about to return,
// and any other operation as early as it can.
type schedule struct {
	*history
	chains []*chain // by lastCall
	now    int64
	order  []int
}

func newSchedule(h *history) *schedule {
	s := &schedule{history: h, order: make([]int, 0, len(h.byCall))}
	for _, op := range h.byCall {
		op.isPlaced = false
		if !op.isWrite || op.previous != nil {
			continue
		}

		c := &chain{lastCall: op.call}
		for write := op; write != nil; write = write.next {
			write.chain = c
			c.writes = append(c.writes, write)
			c.lastCall = max(c.lastCall, write.call)
			for _, reader := range write.readers {
				c.lastCall = max(c.lastCall, reader.call)
			}
		}
		if !op.isLost || op.taker != nil {
			s.chains = append(s.chains, c)
		}
	}
	slices.SortStableFunc(s.chains, func(a, b *chain) int { return cmp.Compare(a.lastCall, b.lastCall) })
	return s
}

// run goes through the history, and returns the order. It passes each operation that is no write to `called` if what it shows is already
// placed, and each write to `needed` when it can wait no longer.
func (s *schedule) run(called, needed func(*operation)) []int {
	waiting := s.byCall
	for _, due := range s.byReturn {
		s.now = due.ret
		for ; len(waiting) > 0 && waiting[0].call <= s.now; waiting = waiting[1:] {
			op := waiting[0]
			if !op.isWrite && (op.shown == nil || op.shown.isPlaced) {
				called(op)
			}
		}

		showsNothing := due.shown == nil && due.taker == nil
		if due.isLost && showsNothing {
			continue
		}
		write := cmp.Or(due.shown, due)
		if write.chain != nil && !write.isPlaced {
			needed(write)
		}
		s.place(due)
	}
	return s.order
}

// place appends an operation to the order if it is open.
func (s *schedule) place(op *operation) {
	if !op.isPlaced && op.call <= s.now {
		op.isPlaced = true
		s.order = append(s.order, op.index)
	}
}

// advance places the open writes of a chain up to `last`, or all of them if that is nil, and passes each to `placed`.
func (s *schedule) advance(c *chain, last *operation, placed func(*operation)) {
	for c.placed < len(c.writes) && c.writes[c.placed].call <= s.now && (last == nil || !last.isPlaced) {
		write := c.writes[c.placed]
		c.placed++
		s.place(write)
		placed(write)
	}
}

// asText arranges the history for an object that holds one chain at a time: a text with appends and puts, a log, or a register.
//
// A chain begins with a put, which ends the one before. All chains that are completely open then, such as the writes that nobody sees, go
// just before the put, where they do no harm. This follows the zones of Gibbons and Korach ("Testing shared memories", 1997).
func asText(h *history) []int {
	s := newSchedule(h)
	appends := map[uint64]bool{} // by shape
	for _, op := range h.byCall {
		if op.previous != nil {
			appends[h.inputs.shapes[op.index]] = true
		}
	}
	isAppend := func(op *operation) bool { return appends[h.inputs.shapes[op.index]] }

	current := &chain{lastCall: h.byCall[0].call}
	first := slices.IndexFunc(h.byCall, func(op *operation) bool { return op.taker != nil && op.previous == nil && isAppend(op) })
	if first >= 0 { // it continues the initial state
		current = h.byCall[first].chain
	}

	read := func(op *operation) {
		if !op.isLost || op.shown != nil {
			s.place(op)
		}
	}
	readAll := func(write *operation) {
		for _, reader := range write.readers {
			s.place(reader)
		}
	}
	return s.run(read, func(write *operation) {
		c := write.chain
		if c.placed == 0 && current.lastCall <= s.now {
			s.advance(current, nil, readAll)
			for ; !isAppend(c.writes[0]) && len(s.chains) > 0 && s.chains[0].lastCall <= s.now; s.chains = s.chains[1:] {
				if s.chains[0] != c {
					s.advance(s.chains[0], nil, readAll)
				}
			}
			current = c
		}
		s.advance(c, write, readAll)
	})
}

// asQueue arranges the history for an object that returns its writes first in, first out. Before a write, it places those that were taken
// before its own taker was called.
func asQueue(h *history) []int {
	s := newSchedule(h)
	h.assignLostTakers()
	byTaker := slices.DeleteFunc(slices.Clone(h.byReturn), func(op *operation) bool { return op.taker == nil || op.chain == nil })
	slices.SortStableFunc(byTaker, func(a, b *operation) int { return cmp.Compare(a.taker.ret, b.taker.ret) })

	var takers []*operation // of the writes in the queue
	take := func() {
		for len(takers) > 0 && takers[0].call <= s.now && (takers[0].shown == nil || takers[0].shown.isPlaced) {
			s.place(takers[0])
			takers = takers[1:]
		}
	}
	read := func(op *operation) {
		take()
		isTaker := op.shown != nil && op.shown.taker == op
		if !isTaker && !op.isLost {
			s.place(op)
		}
	}
	added := func(write *operation) {
		if write.taker != nil {
			takers = append(takers, write.taker)
		}
		for _, reader := range write.readers {
			read(reader)
		}
		take()
	}

	return s.run(read, func(write *operation) {
		for ; len(byTaker) > 0 && byTaker[0].call <= s.now; byTaker = byTaker[1:] {
			earlier := byTaker[0]
			if write.taker != nil && earlier.taker.ret >= write.taker.call {
				break
			}
			s.advance(earlier.chain, earlier, added)
		}
		s.advance(write.chain, write, added)
	})
}

// assignLostTakers lets the operations that have timed out take the writes that nobody has seen, each as early as possible.
func (h *history) assignLostTakers() {
	lost := slices.DeleteFunc(slices.Clone(h.byCall), func(op *operation) bool { return !op.isLost || op.isWrite || op.shown != nil })
	for _, op := range h.byReturn {
		if op.isWrite && !op.isLost && op.taker == nil && len(lost) > 0 {
			op.taker = lost[0]
			lost = lost[1:]
		}
	}
}
