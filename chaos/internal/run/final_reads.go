package run

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/record"
	"raftlab/harness/workload"
	"raftlab/internal/harness/loadgen"
	"raftlab/internal/harness/polling"
	"raftlab/internal/history/models"
	"raftlab/internal/history/refusal"
	"raftlab/internal/sets"
	"raftlab/internal/sleep"
	"raftlab/linearizability"
)

var errOneNodeSuffices = errors.New("another node has executed all final operations")

// finalOperations is the generator of the final operations, such as reads. In some stores, only the primary executes them. If a node
// refused such operations during the warm-up, finalOperations therefore does not wait for all nodes. It waits for as many nodes as
// executed such operations during the warm-up, but for at least one. After the first node has executed all final operations, the other
// nodes have firstSuccessMax for their first success.
//
// The warm-up of a hunt is too short to show such refusals. So the rest of the run and the errors count too: see onlyLeaderServes.
type finalOperations struct {
	workload.Generator
	load  *loadgen.Load
	nodes []string
	bound time.Duration // longest wait for the success of one operation
	end   context.CancelCauseFunc

	mu       sync.Mutex
	differ   differences
	executed map[string]linearizability.Kind // by node: the last final operation that succeeded
	complete []string                        // nodes that have executed all final operations
	before   int                             // number of nodes that executed such operations during the warm-up; set when the first node is complete
	always   int                             // like `before`, but without the nodes that also refused several operations
	refused  bool                            // a node refused such operations during the warm-up; set when the first node is complete
	refusals map[string][]string             // by node: the errors of the latest attempts that it has refused in a row
	late     bool                            // firstSuccessMax has passed since the first node was complete

	servedTogether, refusedInLoad bool // see loadgen.Load.Serving; set when the first node is complete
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
	if !slices.Contains(f.nodes, node) {
		return linearizability.Operation{}, false
	}
	op, more := f.Generator.Final(node)

	f.mu.Lock()
	defer f.mu.Unlock()
	kind, executed := f.executed[node]
	if more || !executed {
		return op, more
	}

	f.complete = append(f.complete, node)
	if len(f.complete) == 1 {
		before, refused, both := f.load.Answers(warmUp, kind)
		f.before = before
		f.always = before - both
		f.refused = refused > 0
		f.servedTogether, f.refusedInLoad = f.load.Serving(kind)

		time.AfterFunc(min(firstSuccessMax, f.bound/2), func() {
			f.mu.Lock()
			defer f.mu.Unlock()
			f.late = true
			f.endIfComplete()
		})
	}
	f.endIfComplete()
	return op, more
}

// suffices reports whether the lab need not wait for further nodes. Unless only the leader serves, a node must have refused such
// operations during the warm-up. No node may have executed only some of the final operations. The number of complete nodes must be at
// least the number of nodes that executed such operations during the warm-up.
func (f *finalOperations) suffices() bool {
	asInWarmUp := f.refused && len(f.complete) == len(f.executed) && len(f.complete) >= f.before
	return asInWarmUp || f.onlyLeaderServes()
}

// onlyLeaderServes reports whether each node that is not complete refuses as a follower does. Either nodes have refused during the load
// too, or the node says that it is not the leader. If several nodes have served at the same time, a follower that refuses may be stuck.
func (f *finalOperations) onlyLeaderServes() bool {
	for _, node := range sets.Except(f.nodes, f.complete) {
		errs := f.refusals[node]
		if len(errs) < 2 { // a single fast failure may be an attempt that the bound has cut short
			return false
		}

		saysSo := refusal.ByFollower(errs[len(errs)-1])
		shownByLoad := f.refusedInLoad && (saysSo || f.oneAtATime())
		shownByError := saysSo && f.oneAtATime()
		if !shownByLoad && !shownByError {
			return false
		}
	}
	return len(f.complete) > 0 && !f.servedTogether
}

// refusalRecorder tells finalOperations of each attempt. A generator observes only the last attempt of an operation.
type refusalRecorder struct {
	loadgen.Recorder
	final   *finalOperations
	timeout time.Duration // of an attempt
}

func (r refusalRecorder) Return(id int64, result linearizability.Result) (linearizability.Operation, error) {
	op, err := r.Recorder.Return(id, result)

	f := r.final
	f.mu.Lock()
	defer f.mu.Unlock()
	earlier := f.refusals[op.Node]
	delete(f.refusals, op.Node)

	// A read without an answer fails too, and a client program gives up before the timeout.
	if op.Outcome == linearizability.Failed && !op.Starting && op.Return-op.Call < r.timeout/2 {
		f.refusals[op.Node] = append(earlier, op.Error)
		f.endIfComplete()
	}
	return op, err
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

// differences finds the keys for which the final reads of two nodes returned different values.
//
// One difference proves nothing, because a write of unknown outcome may take effect between two reads. But a node that has skipped
// such a write for good returns the old value again, after another node has returned the new one. The checkers refuse this.
type differences struct {
	first map[string]*string // by key
	reads []linearizability.Operation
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
		if d.first == nil {
			d.first = map[string]*string{}
		}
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
func (p *run) readAgain(ctx context.Context, reads []linearizability.Operation, pause time.Duration,
	f *record.FinalReads) []linearizability.Operation {
	sleep.For(ctx, pause)
	r := &repeater{reads: reads, next: map[string]int{}}
	for _, node := range f.Complete {
		r.next[node] = 0
	}

	counts, err := loadgen.ReadAll(ctx, p.Cluster, p.clients.System, p.recorder, r, p.Clients, p.OperationTimeout, f.Bound)
	f.To = p.recorder.Now()
	f.OK += counts.Total.OK
	if err != nil {
		f.Error = humanize.Error(err)
		f.Enough = false
		f.Late = ctx.Err() == nil && errors.Is(err, polling.ErrNotInTime)
		return nil
	}
	return r.done
}

// preserveKeys keeps some of the last writes before a crash from being overwritten, unless hashes compare the nodes. A node that skips a write
// when it restarts differs from the others only until the next write to that key.
// If reads may be stale, only the final reads can show a loss.
func (p *run) preserveKeys() {
	g, ok := p.clients.Generator.(interface{ Preserve() })
	hashed := p.monitor != nil && p.monitor.Observed().Hashes > 0
	if ok && (!hashed || models.IsEventual(p.Workload.Promise)) {
		g.Preserve()
	}
}
