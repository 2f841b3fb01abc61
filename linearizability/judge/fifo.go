package judge

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"sort"
	"time"

	"raftlab/linearizability"
)

// element contains the operations on one element of a queue.
type element struct {
	enqueue, dequeue *linearizability.Operation // dequeue is nil if no operation returned the element
}

const never = time.Duration(math.MaxInt64)

// enqueuedBy returns the time at which the element was certainly in the queue, or had already left it.
func (e element) enqueuedBy() time.Duration {
	at := never
	if e.enqueue.Outcome == linearizability.OK {
		at = e.enqueue.Return
	}
	if e.dequeue != nil {
		at = min(at, e.dequeue.Return)
	}
	return at
}

// queueKey checks one queue in O(n log n). The history of a queue can be wrong in four ways (Henzinger, Sezgin and Vafeiadis,
// 2013): a dequeue returns an element that was never enqueued, two dequeues return the same element, two elements are dequeued
// in the wrong order, or a dequeue returns nothing although the queue is not empty.
func queueKey(ops []linearizability.Operation, f *findings) {
	elements := map[string]*element{}
	var all []*element
	var empty, unknown []*linearizability.Operation // dequeues that returned nothing, and dequeues of unknown outcome
	for i := range ops {
		op := &ops[i]
		if op.Kind != "enqueue" {
			continue
		}
		if twin := elements[op.Value]; twin != nil {
			f.unclear = twin.enqueue.Name() + " and " + op.Name() + " use the same element: elements must be unique"
			return
		}
		elements[op.Value] = &element{enqueue: op}
		all = append(all, elements[op.Value])
	}
	broken := len(f.found)
	for i := range ops {
		op := &ops[i]
		switch {
		case op.Kind != "dequeue" || op.Outcome == linearizability.Failed:
		case op.Outcome != linearizability.OK:
			unknown = append(unknown, op)
		case op.Got == nil:
			empty = append(empty, op)
		default:
			dequeued(op, elements[*op.Got], f)
		}
	}
	if len(f.found) == broken {
		overtaken(all, f)
		overtakenInDrains(ops, elements, f)
		slices.SortFunc(unknown, func(a, b *linearizability.Operation) int { return cmp.Compare(a.Call, b.Call) })
		if !lost(all, empty, unknown, f) { // a lost element also makes the queue look empty
			notEmpty(all, empty, unknown, f)
		}
	}
}

func dequeued(op *linearizability.Operation, e *element, f *findings) {
	switch {
	case e == nil:
		f.add(linearizability.NeverWritten, op, nil, "%s, which no operation enqueued", op.Says())
	case e.enqueue.Outcome == linearizability.Failed:
		f.add(linearizability.PhantomFailure, op, nil, "%s, although %s had failed", op.Says(), e.enqueue.Name())
	case e.dequeue != nil:
		f.add("delivered-twice", op, nil, "%s, and %s too: the element was delivered twice", e.dequeue.Says(), op.Says())
	case op.Before(e.enqueue):
		f.add(linearizability.FutureRead, op, nil, "%s, %s before %s began", op.Says(), op.Gap(e.enqueue), e.enqueue.Name())
	default:
		e.dequeue = op
	}
}

// overtaken reports elements that were dequeued in the wrong order: the first one was enqueued before the second one, but was
// dequeued after it.
func overtaken(all []*element, f *findings) {
	var byIn, byCall []*element
	for _, e := range all {
		if e.dequeue != nil {
			byIn, byCall = append(byIn, e), append(byCall, e)
		}
	}
	slices.SortFunc(byIn, func(a, b *element) int { return cmp.Compare(a.enqueuedBy(), b.enqueuedBy()) })
	slices.SortFunc(byCall, func(a, b *element) int { return cmp.Compare(a.enqueue.Call, b.enqueue.Call) })
	var last *element // was dequeued last, of all elements that were enqueued before e
	for _, e := range byCall {
		for len(byIn) > 0 && byIn[0].enqueuedBy() < e.enqueue.Call {
			if last == nil || byIn[0].dequeue.Call > last.dequeue.Call {
				last = byIn[0]
			}
			byIn = byIn[1:]
		}
		if last != nil && e.dequeue.Before(last.dequeue) {
			f.add("wrong-order", last.dequeue, nil, "the order is wrong: %s before %s, although %s was in the queue before %s began",
				e.dequeue.Says(), last.dequeue.Says(), last.enqueue.Value, e.enqueue.Name())
		}
	}
}

// overtakenInDrains is overtaken for the elements of one drain, whose list shows their order. They follow each other in ops.
func overtakenInDrains(ops []linearizability.Operation, elements map[string]*element, f *findings) {
	var youngest *element // was enqueued last, of the elements earlier in the list
	for i := range ops {
		op := &ops[i]
		if op.Origin == nil || op.Origin.Part == 0 {
			continue
		}
		e := elements[*op.Got]
		if op.Origin.Part == 1 || e.enqueue.Call > youngest.enqueue.Call {
			youngest = e
		} else if e.enqueuedBy() < youngest.enqueue.Call {
			f.add("wrong-order", op, []*operation{youngest.dequeue},
				"the order is wrong: %s before %s, although %s was in the queue before %s began",
				youngest.dequeue.Says(), e.enqueue.Value, e.enqueue.Value, youngest.enqueue.Name())
		}
	}
}

// notEmpty finds a dequeue that returned nothing, although the queue was never empty during this dequeue.
//
// An element that no dequeue returned stays in the queue, unless a dequeue of unknown outcome removes it. The first of these dequeues can
// remove the oldest such element, the second one the next, and so on.
func notEmpty(all []*element, empty, unknown []*linearizability.Operation, f *findings) {
	type span struct{ from, to time.Duration }
	var held []span
	var left []time.Duration // when the elements arrived that no dequeue returned
	for _, e := range all {
		if e.dequeue == nil {
			left = append(left, e.enqueuedBy())
		} else {
			held = append(held, span{e.enqueuedBy(), e.dequeue.Call})
		}
	}
	slices.Sort(left)
	for i, from := range left {
		s := span{from, never}
		if i < len(unknown) {
			s.to = unknown[i].Call
		}
		held = append(held, s)
	}
	held = slices.DeleteFunc(held, func(s span) bool { return s.from >= s.to })
	slices.SortFunc(held, func(a, b span) int { return cmp.Compare(a.from, b.from) })
	var joined []span // periods in which the queue was certainly not empty, sorted and without overlaps
	for _, s := range held {
		if n := len(joined); n > 0 && s.from < joined[n-1].to {
			joined[n-1].to = max(joined[n-1].to, s.to)
		} else {
			joined = append(joined, s)
		}
	}
	for _, op := range empty {
		i := sort.Search(len(joined), func(i int) bool { return joined[i].from >= op.Call })
		if i > 0 && op.Return < joined[i-1].to {
			f.add("not-empty", op, nil, "%s, although the queue was not empty at any time during this call", op.Says())
		}
	}
}

// The function lost reports an element that is no longer in the queue, although no dequeue returned it. A dequeue of unknown outcome
// may have removed one such element.
func lost(all []*element, empty, unknown []*linearizability.Operation, f *findings) (found bool) {
	// A proof is a dequeue that shows that the queue no longer held any element from before the time `after`.
	type proof struct {
		after time.Duration
		op    *linearizability.Operation
	}
	var proofs []proof
	for _, op := range empty {
		proofs = append(proofs, proof{op.Call, op})
	}
	for _, e := range all {
		if e.dequeue != nil {
			proofs = append(proofs, proof{e.enqueue.Call, e.dequeue})
		}
	}
	slices.SortFunc(proofs, func(a, b proof) int { return cmp.Compare(a.after, b.after) })
	for i := len(proofs) - 2; i >= 0; i-- { // a proof for a later time also holds for an earlier time; keep the earliest return
		if proofs[i+1].op.Return < proofs[i].op.Return {
			proofs[i].op = proofs[i+1].op
		}
	}
	type removal struct {
		e  *element
		by *linearizability.Operation
	}
	var removed []removal
	for _, e := range all {
		if e.dequeue != nil || e.enqueue.Outcome != linearizability.OK {
			continue
		}
		if i := sort.Search(len(proofs), func(i int) bool { return proofs[i].after > e.enqueuedBy() }); i < len(proofs) {
			removed = append(removed, removal{e, proofs[i].op})
		}
	}
	slices.SortFunc(removed, func(a, b removal) int { return cmp.Compare(a.by.Return, b.by.Return) })
	for i, r := range removed {
		if i < len(unknown) && unknown[i].Call <= r.by.Return {
			continue
		}
		others := ""
		if i > 0 {
			others = fmt.Sprintf("; %d dequeues of unknown outcome cannot have removed all %d missing elements", i, i+1)
		}
		f.add(linearizability.LostWrite, r.by, []*linearizability.Operation{r.e.enqueue}, "%s is lost: %s, and no operation returned %s%s", r.e.enqueue.Name(), r.by.Says(), r.e.enqueue.Value, others)
		return true
	}
	return false
}
