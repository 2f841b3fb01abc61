package race

import (
	"cmp"
	"math/rand/v2"
	"slices"

	"raftlab/linearizability/internal/search"
)

// depthFirst is the search of Wing and Gong with Lowe's cache. It makes the calls that porcupine 1.3.1 makes, in the same order, one at a
// time. Where porcupine stores the set of operations with each state, it stores a fingerprint, so its memory is linear in its steps.
type depthFirst struct {
	search.Problem
	verdict search.Verdict

	// The events that have not taken effect form a ring, in the order of time.
	next, previous []event
	cursor         event

	cache
	top  nodeID
	set  fingerprint // of the operations up to top
	keys []fingerprint

	deepest int32    // the length of the longest order so far
	longest []nodeID // for each operation, the end of the longest order with it that has been given up
}

// event is 2i+1 for the call of operation i, and 2i+2 for its return. Zero is the head of the ring.
type event int32

func callOf(op int32) event    { return event(2*op + 1) }
func (e event) op() int32      { return int32(e-1) / 2 }
func (e event) isReturn() bool { return e%2 == 0 }

// fingerprint is the XOR of 128 random bits for each operation of a set. Among a billion sets, the chance that two have the same is below 10^-20.
type fingerprint [2]uint64

func (f *fingerprint) toggle(key fingerprint) {
	f[0] ^= key[0]
	f[1] ^= key[1]
}

func newDepthFirst(p search.Problem) *depthFirst {
	n := len(p.Operations)
	d := &depthFirst{
		Problem: p, next: make([]event, 2*n+1), previous: make([]event, 2*n+1),
		cache: newCache(p.Init, n), top: root, keys: make([]fingerprint, n), longest: make([]nodeID, n),
	}

	type timed struct {
		event
		at int64
	}
	events := make([]timed, 0, 2*n)
	random := rand.NewPCG(1, 1)
	for i, op := range p.Operations {
		events = append(events, timed{callOf(int32(i)), op.Call}, timed{callOf(int32(i)) + 1, op.Return})
		d.keys[i] = fingerprint{random.Uint64(), random.Uint64()}
	}

	// Porcupine's sort is not stable. The same algorithm on the same input breaks ties in the same way.
	slices.SortFunc(events, func(a, b timed) int { return cmp.Or(cmp.Compare(a.at, b.at), int(b.event%2-a.event%2)) })
	var last event
	for _, e := range append(events, timed{}) {
		d.next[last] = e.event
		d.previous[e.event] = last
		last = e.event
	}
	d.cursor = d.next[0]
	return d
}

// step tries the next operation, or goes back from a dead end.
func (d *depthFirst) step() {
	switch {
	case d.next[0] == 0:
		d.verdict = search.Pass
	case !d.cursor.isReturn():
		d.try(d.cursor)
	case d.top == root:
		d.verdict = search.Fail
	default:
		d.back()
	}
}

func (d *depthFirst) try(call event) {
	d.cursor = d.next[call]
	ok, state := d.Step(d.state(d.top), int(call.op()))
	if !ok {
		return
	}

	key := d.set
	key.toggle(d.keys[call.op()])
	if d.Hash != nil {
		key[0] ^= d.Hash(state)
	}
	depth := d.node(d.top).depth + 1
	added, isNew := d.add(node{key: key, op: call.op(), depth: depth, parent: d.top}, state, d.Equal)
	if !isNew {
		return
	}
	d.top = added
	d.deepest = max(d.deepest, depth)

	d.set.toggle(d.keys[call.op()])
	for _, e := range [...]event{call, call + 1} {
		d.next[d.previous[e]] = d.next[e]
		d.previous[d.next[e]] = d.previous[e]
	}
	d.cursor = d.next[0]
}

// back undoes the last operation.
func (d *depthFirst) back() {
	left := d.node(d.top)
	d.top = left.parent
	parent := d.node(d.top)
	parent.furthest = d.longer(parent.furthest, left.furthest)
	d.longest[left.op] = d.longer(d.longest[left.op], left.furthest)

	call := callOf(left.op)
	d.set.toggle(d.keys[left.op])
	for _, e := range [...]event{call + 1, call} {
		d.next[d.previous[e]] = e
		d.previous[d.next[e]] = e
	}
	d.cursor = d.next[call]
}

func (d *depthFirst) longer(a, b nodeID) nodeID {
	if d.node(b).depth > d.node(a).depth {
		return b
	}
	return a
}

// orders ends the search. It returns the longest order with each operation, which is what porcupine draws.
func (d *depthFirst) orders() (all [][]int) {
	if d.verdict == search.Pass {
		return append(all, d.order(d.top))
	}

	for d.top != root {
		d.back()
	}
	isListed := map[nodeID]bool{root: true}
	for _, end := range d.longest {
		if !isListed[end] {
			isListed[end] = true
			all = append(all, d.order(end))
		}
	}
	return all
}

func (d *depthFirst) order(end nodeID) []int {
	order := make([]int, d.node(end).depth)
	for n := d.node(end); n.depth > 0; n = d.node(n.parent) {
		order[n.depth-1] = int(n.op)
	}
	return order
}
