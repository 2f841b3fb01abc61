package final

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"raftlab/chaos/internal/record"
	"raftlab/chaos/internal/run/clients"
	"raftlab/harness/workload"
	"raftlab/internal/harness/loadgen"
	"raftlab/internal/history/refusal"
	"raftlab/internal/sets"
	"raftlab/linearizability"
)

var errOneNodeSuffices = errors.New("another node has executed all final operations")

// operations generates the final operations, such as a read of each key at each node, and decides when enough nodes have executed them. A
// node that has executed them all is complete.
//
// Normally every node must be complete. But in some stores only the leader serves, and a follower's refusal is then no failure. The reads
// end without the other nodes in three cases. The user has declared the refusal of a follower (othersAreFollowers). Or the load and the
// errors show that only the leader ever serves (onlyLeaderServes). Or nodes refused such operations during the warm-up too, and as many are
// complete as served then (suffices).
//
// Unless their refusal is declared, the other nodes get firstSuccessMax after the first is complete. If at most one node served reliably
// during the warm-up, and only the leader has served since, they get just refusalsSuffice.
type operations struct {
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
	follows  map[string]bool                 // by node: its latest attempt had the declared refusal of a follower
	firstAt  time.Time                       // when the first node was complete
	late     bool                            // firstSuccessMax has passed since the first node was complete

	servedTogether, refusedInLoad bool // see loadgen.Load.Serving; set when the first node is complete
}

const (
	firstSuccessMax = 5 * time.Second
	// refusalsSuffice is the time for about five attempts at each follower.
	refusalsSuffice = 250 * time.Millisecond
)

// newOperations returns the final operations for the nodes and the bound in f. They call `end` as soon as further nodes need not answer.
func newOperations(driver *clients.Driver, f *record.FinalReads, end context.CancelCauseFunc) *operations {
	return &operations{
		Generator: &withTrialKeys{Generator: driver.Prepared.Generator, keys: driver.TrialKeys, read: map[string]int{}},
		load:      driver.Load, nodes: f.Nodes, bound: f.Bound, end: end,
		differ: differences{first: map[string]*string{}}, executed: map[string]linearizability.Kind{}, refusals: map[string][]string{},
		follows: map[string]bool{},
	}
}

// Observe takes the last attempt of an operation.
func (f *operations) Observe(op linearizability.Operation) {
	f.Generator.Observe(op)
	if op.Outcome == linearizability.OK {
		f.mu.Lock()
		defer f.mu.Unlock()
		f.executed[op.Node] = op.Kind
		f.differ.note(op)
	}
}

// Final returns the next operation for a node. If there is none, the node is complete.
func (f *operations) Final(node string) (linearizability.Operation, bool) {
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
		f.firstAt = time.Now()
		before, refused, both := f.load.Answers(clients.WarmUp, kind)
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

// suffices reports whether the lab need not wait for further nodes, in any of the three cases above. The warm-up counts only if no node has
// stopped halfway through the final operations.
func (f *operations) suffices() bool {
	asInWarmUp := f.refused && len(f.complete) == len(f.executed) && len(f.complete) >= f.before
	return asInWarmUp || f.onlyLeaderServes() || f.othersAreFollowers()
}

// othersAreFollowers reports whether a node is complete, and each other one has given the refusal that the user has declared for followers.
func (f *operations) othersAreFollowers() bool {
	mayServe := func(node string) bool { return !f.follows[node] }
	return len(f.complete) > 0 && !slices.ContainsFunc(sets.Except(f.nodes, f.complete), mayServe)
}

// onlyLeaderServes reports whether each node that is not complete refuses as a follower does. Either nodes have refused during the load
// too, or the node says that it is not the leader. If several nodes have served at the same time, a follower that refuses may be stuck.
func (f *operations) onlyLeaderServes() bool {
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

// refusalRecorder tells the final operations of each attempt. A generator observes only the last attempt of an operation.
type refusalRecorder struct {
	loadgen.Recorder
	final   *operations
	timeout time.Duration // of an attempt
}

func (r refusalRecorder) Return(id int64, result linearizability.Result) (linearizability.Operation, error) {
	op, err := r.Recorder.Return(id, result)

	f := r.final
	f.mu.Lock()
	defer f.mu.Unlock()
	earlier := f.refusals[op.Node]
	delete(f.refusals, op.Node)
	f.follows[op.Node] = op.Marks.Follower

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
func (f *operations) oneAtATime() bool {
	return f.always <= 1 && len(f.complete) == 1
}

// endIfComplete ends the final operations if the complete nodes suffice. A follower that has served before may need a moment to do so
// again, but one that has always refused need only confirm this. The caller holds f.mu.
func (f *operations) endIfComplete() {
	isConfirmed := f.oneAtATime() && f.onlyLeaderServes() && time.Since(f.firstAt) >= refusalsSuffice
	isDeclared := len(f.complete) < len(f.nodes) && f.othersAreFollowers()
	if isConfirmed || isDeclared || f.late && f.suffices() {
		f.end(errOneNodeSuffices)
	}
}
