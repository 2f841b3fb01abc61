// Package errands lets a fault tell the clients of a load what to do, and when. A leader that lives for two messages meets no operation
// by chance, and clients that choose for themselves spend most of a partition waiting for the wrong node.
package errands

import (
	"context"
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"raftlab/linearizability"
)

// Errand is one operation at one node. The workload chooses the operation, and the history records it like any other.
type Errand struct {
	Node string
	// Write asks for an operation that changes its object, whatever the object contains.
	Write bool
	// ReadOf asks for a read of the object of this write. A workload without such reads executes nothing.
	ReadOf *linearizability.Operation
	// Patient lets the client wait for Patience times as long as usual, so that it gets an answer that takes several elections.
	Patient bool

	// Result is nil until the errand has ended. If the client has sent nothing, the operation has no Kind.
	Result atomic.Pointer[linearizability.Operation]
}

// Patience is a factor: see Errand.Patient.
const Patience = 4

// Ended reports whether the errand has a result.
func (e *Errand) Ended() bool { return e.Result.Load() != nil }

// Succeeded reports whether the store has executed the operation.
func (e *Errand) Succeeded() bool { return e.Ended() && e.Result.Load().Outcome == linearizability.OK }

// Desk is where clients wait for errands. Its zero value is open. It is safe for concurrent use.
type Desk struct {
	mu      sync.Mutex
	waiting map[int]chan *Errand // by client
	closed  bool
}

// Await returns the next errand of a client, or nil when the desk closes or ctx ends.
func (d *Desk) Await(ctx context.Context, client int) *Errand {
	select {
	case e := <-d.enter(client):
		return e
	case <-ctx.Done():
		return nil
	}
}

func (d *Desk) enter(client int) <-chan *Errand {
	d.mu.Lock()
	defer d.mu.Unlock()

	next := make(chan *Errand, 1)
	if d.closed {
		close(next)
		return next
	}

	if d.waiting == nil {
		d.waiting = map[int]chan *Errand{}
	}
	d.waiting[client] = next
	return next
}

// Waiting returns the number of clients without an errand.
func (d *Desk) Waiting() int {
	d.mu.Lock()
	defer d.mu.Unlock()
	return len(d.waiting)
}

// Send reports whether a client has taken the errand. It is the one with the lowest number, so that a run in virtual time repeats.
func (d *Desk) Send(e *Errand) bool {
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
func (d *Desk) Close() {
	d.mu.Lock()
	defer d.mu.Unlock()

	for _, next := range d.waiting {
		close(next)
	}
	d.waiting = nil
	d.closed = true
}
