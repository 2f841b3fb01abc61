package final

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"raftlab/chaos/internal/record"
	"raftlab/harness/workload"
	"raftlab/internal/harness/polling"
	"raftlab/internal/sleep"
	"raftlab/linearizability"
)

// This file repeats the final reads of keys on which the nodes disagree. It adds to the history, and to the record of the final reads.

// differences finds the keys for which the final reads of two nodes returned different values.
//
// One difference proves nothing, because a write of unknown outcome may take effect between two reads. But a node that has skipped
// such a write for good returns the old value again, after another node has returned the new one. The checkers refuse this.
type differences struct {
	first map[string]*string          // by key
	reads []linearizability.Operation // one for each key with different values
	// registers has all keys that were read with get.
	registers []string
}

// note compares the result of a final operation with the first result for its key. It must not be called concurrently.
func (d *differences) note(op linearizability.Operation) {
	if op.Kind != linearizability.Get && op.Kind != workload.Read { // other final operations change the object
		return
	}

	first, known := d.first[op.Key]
	if !known {
		d.first[op.Key] = op.Got
		if op.Kind == linearizability.Get {
			d.registers = append(d.registers, op.Key)
		}
		return
	}

	bothFound := first != nil && op.Got != nil
	same := first == op.Got || bothFound && *first == *op.Got
	if !same && !slices.ContainsFunc(d.reads, func(read linearizability.Operation) bool { return read.Key == op.Key }) {
		d.reads = append(d.reads, linearizability.Operation{Kind: op.Kind, Key: op.Key})
	}
}

// repeater is the generator of final operations that some nodes execute once more. It repeats a dequeue until the queue is empty.
type repeater struct {
	workload.Generator // nil: ReadAll calls only Final and Observe
	reads              []linearizability.Operation

	mu   sync.Mutex
	next map[string]int // for each node that reads again: its position in `reads`
	done []linearizability.Operation
}

func (r *repeater) Observe(op linearizability.Operation) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.done = append(r.done, op)
	if op.Kind != workload.Dequeue || op.Got == nil {
		r.next[op.Node]++
	}
}

func (r *repeater) Final(node string) (linearizability.Operation, bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	n, reads := r.next[node]
	if !reads || n == len(r.reads) {
		return linearizability.Operation{}, false
	}
	return r.reads[n], true
}

// readAgain executes the reads after a pause, on the nodes that have executed all final operations. In virtual time, a call at the time of
// a return would count as concurrent with it, so the pause must not be zero. It returns the successful reads, or nil after an error.
func (r *Reader) readAgain(ctx context.Context, reads []linearizability.Operation, pause time.Duration,
	f *record.FinalReads) []linearizability.Operation {
	sleep.For(ctx, pause)
	again := &repeater{reads: reads, next: map[string]int{}}
	for _, node := range f.Complete {
		again.next[node] = 0
	}

	if err := r.execute(ctx, again, r.Observer.History, f); err != nil {
		f.Enough = false
		f.Late = ctx.Err() == nil && errors.Is(err, polling.ErrNotInTime)
		return nil
	}
	return again.done
}
