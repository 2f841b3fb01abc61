// Package errands lets a fault tell the clients of a load what to do, and when. A leader that lives for two messages meets no operation
// by chance, and clients that choose for themselves spend most of a partition waiting for the wrong node.
package errands

import (
	"context"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
)

// Errand is one operation at one node. The workload chooses the operation, and the history records it like any other.
// Op is the operation of a history, which the shared packages must not import.
type Errand[Op any] struct {
	Node string
	// Write asks for an operation that changes its object, whatever the object contains.
	Write bool
	// MayChangeNothing also allows a write whose effect depends on the object: a delete, or a compare-and-swap.
	MayChangeNothing bool
	// ReadOf asks for a read of the object of this write. A workload without such reads executes nothing.
	ReadOf *Op
	// Patient lets the client wait for Patience times as long as usual, so that it gets an answer that takes several elections.
	Patient bool

	// Result is nil until the errand has ended. If the client has sent nothing, the operation has no Kind.
	Result atomic.Pointer[Op]
}

// Patience is a factor: see Errand.Patient.
const Patience = 4

// Ended reports whether the errand has a result.
func (e *Errand[Op]) Ended() bool { return e.Result.Load() != nil }

// Desk is where clients wait for errands. Its zero value is open. It is safe for concurrent use.
type Desk[Op any] struct {
	// Mixed lets every third client go on with its own operations. Set it before the first client comes.
	Mixed bool
	// Busy reports whether a client takes no errands because its own operations are long. It may be nil.
	Busy func(client int) bool

	mu      sync.Mutex
	waiting map[int]chan *Errand[Op] // by client
	closed  bool
}

// Takers returns how many of the clients from 0 to clients-1 take errands.
func (d *Desk[Op]) Takers(clients int) (takers int) {
	for client := range clients {
		if !d.exempts(client) {
			takers++
		}
	}
	return takers
}

func (d *Desk[Op]) exempts(client int) bool {
	return d.Mixed && client%3 == 2 || d.Busy != nil && d.Busy(client)
}

// Await returns the next errand of a client. It returns nil if the client takes none, and when the desk closes or ctx ends.
func (d *Desk[Op]) Await(ctx context.Context, client int) *Errand[Op] {
	select {
	case e := <-d.enter(client):
		return e
	case <-ctx.Done():
		return nil
	}
}

func (d *Desk[Op]) enter(client int) <-chan *Errand[Op] {
	d.mu.Lock()
	defer d.mu.Unlock()

	next := make(chan *Errand[Op], 1)
	if d.closed || d.exempts(client) {
		close(next)
		return next
	}

	if d.waiting == nil {
		d.waiting = map[int]chan *Errand[Op]{}
	}
	d.waiting[client] = next
	return next
}

// Waiting returns the number of clients without an errand.
func (d *Desk[Op]) Waiting() int {
	d.mu.Lock()
	defer d.mu.Unlock()
	return len(d.waiting)
}

// Send reports whether a client has taken the errand. It is the one with the lowest number, so that a run in virtual time repeats.
func (d *Desk[Op]) Send(e *Errand[Op]) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	if len(d.waiting) == 0 {
		return false
	}

	client := slices.Min(slices.Collect(maps.Keys(d.waiting)))
	d.waiting[client] <- e
	delete(d.waiting, client)
	return true
}

// Close lets the clients choose their operations again.
func (d *Desk[Op]) Close() {
	d.mu.Lock()
	defer d.mu.Unlock()

	for _, next := range d.waiting {
		close(next)
	}
	d.waiting = nil
	d.closed = true
}
