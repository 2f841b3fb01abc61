package chaos

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/verdict"
	"raftlab/harness"
	"raftlab/harness/workload"
	"raftlab/linearizability"
)

var errOneNodeSuffices = errors.New("another node has executed all final operations")

// finalOperations is the generator of the final operations, such as reads. In some stores, only the primary executes them. If a node
// refused such operations during the warm-up, finalOperations therefore does not wait for all nodes. It waits for as many nodes as
// executed such operations during the warm-up, but for at least one. After the first node has executed all final operations, the other
// nodes have firstSuccessMax for their first success.
type finalOperations struct {
	workload.Generator
	load  *harness.Load
	bound time.Duration // longest wait for the success of one operation
	end   context.CancelCauseFunc

	mu       sync.Mutex
	differ   differences
	executed map[string]linearizability.Kind // by node: the last final operation that succeeded
	complete []string                        // nodes that have executed all final operations
	before   int                             // number of nodes that executed such operations during the warm-up; set when the first node is complete
	always   int                             // like `before`, but without the nodes that also refused several operations
	refused  bool                            // a node refused such operations during the warm-up; set when the first node is complete
	late     bool                            // firstSuccessMax has passed since the first node was complete
}

const firstSuccessMax = 5 * time.Second

func (f *finalOperations) Observe(op linearizability.Operation) {
	f.Generator.Observe(op)
	if op.Outcome == linearizability.OK {
		f.mu.Lock()
		defer f.mu.Unlock()
		f.executed[op.Node] = op.Kind
		f.differ.note(op)
	}
}

func (f *finalOperations) Final(node string) (linearizability.Operation, bool) {
	op, more := f.Generator.Final(node)
	f.mu.Lock()
	defer f.mu.Unlock()
	if kind, ok := f.executed[node]; ok && !more {
		f.complete = append(f.complete, node)
		if len(f.complete) == 1 {
			before, refused, both := f.load.Answers(warmUp, kind)
			f.before, f.always, f.refused = before, before-both, refused > 0
			time.AfterFunc(min(firstSuccessMax, f.bound/2), func() {
				f.mu.Lock()
				defer f.mu.Unlock()
				f.late = true
				f.endIfComplete()
			})
		}
		f.endIfComplete()
	}
	return op, more
}

// suffices reports whether the lab need not wait for further nodes. A node must have refused such operations during the warm-up. No node
// may have executed only some of the final operations. The number of complete nodes must be at least the number of nodes that
// executed such operations during the warm-up.
func (f *finalOperations) suffices() bool {
	return f.refused && len(f.complete) == len(f.executed) && len(f.complete) >= f.before
}

// oneAtATime reports whether the store might let only one node execute the final operations, for example the primary. The warm-up cannot
// show this if it has few operations, if the other nodes do not answer them, or if another node becomes the primary. If the primary moves
// during the final operations, the old primary has executed only some of them.
func (f *finalOperations) oneAtATime() bool {
	return f.always <= 1 && len(f.complete) == 1
}

// endIfComplete ends the final operations if the complete nodes suffice. The caller holds f.mu.
func (f *finalOperations) endIfComplete() {
	if f.late && f.suffices() {
		f.end(errOneNodeSuffices)
	}
}

// differences finds the keys for which the final reads of two nodes returned different values. As a generator, it reads these keys once more on
// each node.
//
// One difference proves nothing, because a write of unknown outcome may take effect between two reads. But a node that has skipped
// such a write for good returns the old value again, after another node has returned the new one. The checkers refuse this.
type differences struct {
	workload.Generator // nil: ReadAll calls only Final and Observe

	first map[string]*string // by key
	reads []linearizability.Operation

	mu   sync.Mutex
	next map[string]int // for each node that reads again: its position in `reads`
}

// note compares the result of a final operation with the first result for its key. It must not be called concurrently.
func (d *differences) note(op linearizability.Operation) {
	if op.Kind != linearizability.Get && op.Kind != workload.Read { // other final operations change the object
		return
	}
	first, known := d.first[op.Key]
	if !known {
		if d.first == nil {
			d.first = map[string]*string{}
		}
		d.first[op.Key] = op.Got
		return
	}
	same := first == op.Got || first != nil && op.Got != nil && *first == *op.Got
	if !same && !slices.ContainsFunc(d.reads, func(read linearizability.Operation) bool { return read.Key == op.Key }) {
		d.reads = append(d.reads, linearizability.Operation{Kind: op.Kind, Key: op.Key})
	}
}

func (*differences) Observe(linearizability.Operation) {}

func (d *differences) Final(node string) (linearizability.Operation, bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	n, reads := d.next[node]
	if !reads || n == len(d.reads) {
		return linearizability.Operation{}, false
	}
	d.next[node]++
	return d.reads[n], true
}

// readDifferences reads the keys again whose values differed, on the nodes that have executed all final operations.
func (p *run) readDifferences(ctx context.Context, final *finalOperations, f *verdict.FinalReads) {
	d := &final.differ
	if len(d.reads) == 0 || f.Error != "" && !f.Enough {
		return
	}
	p.say("the nodes returned different values for %s, so the lab reads them again", humanize.Count(len(d.reads), "key"))
	wait(ctx, time.Millisecond) // in virtual time, a call at the time of a return would count as concurrent with it
	d.next = map[string]int{}
	for _, node := range f.Complete {
		d.next[node] = 0
	}
	counts, err := harness.ReadAll(ctx, p.Cluster, p.clients.System, p.recorder, d, p.Clients, operationMax, f.Bound)
	f.To, f.OK = p.recorder.Now(), f.OK+counts.Total.OK
	if err != nil {
		f.Error, f.Enough, f.Late = humanize.Error(err), false, ctx.Err() == nil && errors.Is(err, harness.ErrNotInTime)
	}
}

// preserveKeys keeps some of the last writes before a crash from being overwritten, unless hashes compare the nodes. A node that skips a write
// when it restarts differs from the others only until the next write to that key.
func (p *run) preserveKeys() {
	if g, ok := p.clients.Generator.(interface{ Preserve() }); ok && (p.monitor == nil || p.monitor.Observed().Hashes == 0) {
		g.Preserve()
	}
}
