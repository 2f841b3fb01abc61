package sim

import (
	"cmp"
	"slices"
	"time"
)

// clock is the virtual time of a run: the present moment, the phase, and the events that are still to come. Time passes only between
// two events.
type clock struct {
	now     time.Duration
	healing bool  // the second phase has begun: see nemesis.heal
	over    bool  // the second phase has ended: see liveness
	acting  *node // the node whose code runs, or nil; a simulated power failure hits this node

	queue              heap
	scheduled, handled uint64 // numbers of events so far
}

// later calls `do` after a delay.
func (c *clock) later(after time.Duration, do func()) {
	c.schedule(event{at: c.now + after, kind: evCall, slot: -1, do: do})
}

func (c *clock) schedule(e event) {
	c.scheduled++
	e.seq = c.scheduled
	c.queue.push(e)
}

// advance moves the time to the next event, and returns this event.
func (c *clock) advance() event {
	e := c.queue.pop()
	c.now = e.at
	c.handled++
	return e
}

// suspend delays all events. The timeouts of clients keep counting, and end when the machines wake up at the earliest.
func (c *clock) suspend(during time.Duration) {
	for i := range c.queue {
		if e := &c.queue[i]; e.kind == evTimeout {
			e.at = max(e.at, c.now+during)
		} else {
			e.at += during
		}
	}

	// A sorted slice is a heap.
	slices.SortFunc(c.queue, func(a, b event) int { return cmp.Or(cmp.Compare(a.at, b.at), cmp.Compare(a.seq, b.seq)) })
}

type eventKind uint8

const (
	evTick    eventKind = iota // the clock of a node ticks
	evArrive                   // a message reaches a node
	evWake                     // a node reads its inbox
	evSynced                   // an fsync ends
	evTimeout                  // the timeout of a client ends
	evCall                     // event.do is called
)

// event happens at a moment of virtual time. Two events at the same moment happen in the order in which they were
// scheduled.
type event struct {
	at     time.Duration
	seq    uint64
	kind   eventKind
	life   uint32  // node.life when the event was scheduled; after a restart of the node, the event is ignored
	slot   int32   // slot of the node; -1 if the event belongs to no node
	sync   int32   // evSynced: number of the fsync
	do     func()  // the function that evTimeout and evCall run
	flight *flight // the message of evArrive
}

func (e *event) before(o *event) bool {
	return e.at < o.at || e.at == o.at && e.seq < o.seq
}

// heap is a priority queue of events. Each element has four children, which is faster than a binary heap, because the tree
// has half the number of levels.
type heap []event

func (h *heap) push(e event) {
	s := append(*h, e)
	i := len(s) - 1
	for ; i > 0 && e.before(&s[(i-1)/4]); i = (i - 1) / 4 {
		s[i] = s[(i-1)/4]
	}
	s[i] = e
	*h = s
}

func (h *heap) pop() event {
	s := *h
	last := len(s) - 1
	first := s[0]
	*h = s[:last]

	hole := 0 // moves down until the last event fits into it
	for {
		least := last
		for c := 4*hole + 1; c < min(4*hole+5, last); c++ {
			if s[c].before(&s[least]) {
				least = c
			}
		}
		s[hole] = s[least]
		if least == last {
			return first
		}
		hole = least
	}
}
