// Package active keeps the list of a run's faults: those in force, and those that have ended. It never touches the cluster.
//
// Package inject is the only writer. It takes each fault through three calls:
//
//	err := faults.Activate(view, injection) // selects targets that the other faults leave free
//	faults.Change(injection, setTime)       // at each step of the injection and the heal
//	faults.End(injection.Record)
//
// The other parts of a run only ask, for example whether the faults in force leave a majority.
//
// A fault is in force from the selection of its targets until the nodes have recovered from its heal. The times in its record tell how far
// it has come: From, InForce, To and HealedAt are zero until it reaches them. Start with [Faults].
package active

import (
	"slices"
	"sync"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/internal/sets"
)

// Faults has the records of the faults of one run. It is safe for concurrent use.
type Faults struct {
	// NoFailover is true for a system in which no other node takes over when the leader fails.
	NoFailover bool

	mu       sync.Mutex
	inForce  []fault.Record // in the order in which their targets were selected
	over     []fault.Record // the faults that have ended or were skipped
	ended    chan struct{}  // see NextEnd; nil if nobody waits
	reserved []int          // the numbers of the faults for which ReserveForHeal has succeeded
}

// InForce returns the faults in force.
func (a *Faults) InForce() []fault.Record {
	a.mu.Lock()
	defer a.mu.Unlock()
	return slices.Clone(a.inForce)
}

// Past returns the faults that have ended or were skipped, in the order of their ends until SortPast is called.
func (a *Faults) Past() []fault.Record {
	a.mu.Lock()
	defer a.mu.Unlock()
	return slices.Clone(a.over)
}

// SortPast puts the past faults into the order of the schedule. Call it after the last one has ended.
func (a *Faults) SortPast() {
	a.mu.Lock()
	defer a.mu.Unlock()
	slices.SortFunc(a.over, func(a, b fault.Record) int { return a.Number - b.Number })
}

// Since returns the faults that are in force, or were healed after a time. It leaves out the fault with the number `except`.
func (a *Faults) Since(at time.Duration, except int) []fault.Record {
	a.mu.Lock()
	defer a.mu.Unlock()
	lately := sets.Filter(a.over, func(f fault.Record) bool { return f.HealedAt > at })
	return sets.Filter(append(lately, a.inForce...), func(f fault.Record) bool { return f.Number != except })
}

// All returns the faults that are in force or were healed.
func (a *Faults) All() []fault.Record { return a.Since(0, 0) }

// Change changes the record of an injection, and its copy among the faults in force.
func (a *Faults) Change(i *fault.Injection, change func(*fault.Record)) {
	a.mu.Lock()
	defer a.mu.Unlock()
	change(&i.Record)
	a.inForce[slices.IndexFunc(a.inForce, func(o fault.Record) bool { return o.Number == i.Number })] = i.Record
}

// End makes f a past fault, and calls Wake.
func (a *Faults) End(f fault.Record) {
	defer a.Wake()
	a.mu.Lock()
	defer a.mu.Unlock()
	a.inForce = slices.DeleteFunc(a.inForce, func(o fault.Record) bool { return o.Number == f.Number })
	a.over = append(a.over, f)
}

// NextEnd returns a channel that the next call of Wake closes. A fault that the faults in force block waits for it, and then tries again.
func (a *Faults) NextEnd() <-chan struct{} {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.ended == nil {
		a.ended = make(chan struct{})
	}
	return a.ended
}

// Wake closes the channel of NextEnd.
func (a *Faults) Wake() {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.ended != nil {
		close(a.ended)
		a.ended = nil
	}
}
