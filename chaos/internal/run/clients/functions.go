package clients

import (
	"context"
	"maps"
	"sync"
	"time"

	"raftlab/chaos/internal/record/liveness"
	"raftlab/chaos/internal/run/pace"
	"raftlab/chaos/internal/run/poll"
	"raftlab/internal/harness/control"
	"raftlab/linearizability"
)

// A function such as cas can stop working at one node or at all, while reads and writes succeed, so that nothing stalls. At the end of a
// run, the clients therefore go on until the function works again, or until the history shows that it has failed for longer than its bound.

// AwaitFunctions waits while a function fails at a healed node, and the checks could not decide yet.
func (d *Driver) AwaitFunctions(ctx context.Context) {
	if !d.Faults.None() {
		return
	}

	healed := d.Faults.SinceLastChange(control.Interval{To: d.Observer.Now()}).From
	bounds := d.Pace.Patience()
	bound := max(bounds.Client, bounds.Converge) + pace.BeyondBound

	defer d.Console.Waiting(d.LastErrors, "every operation to succeed on every node")()
	poll.AtMost(ctx, bound+bounds.Client, func() bool {
		for _, row := range d.functions.suspects(healed, d.FollowersServe) {
			isTried := d.Observer.Now()-row.To < bounds.Client // the clients may have left the node
			if isTried && row.To-max(row.From, healed) < bound {
				return false
			}
		}
		return true
	})
}

// FollowersServe reports whether several nodes have executed a function at the same time.
func (d *Driver) FollowersServe(kind linearizability.Kind) bool {
	together, _ := d.Load.Serving(kind)
	return together
}

// nodeFunction is one function of the workload at one node.
type nodeFunction struct {
	node string
	kind linearizability.Kind
}

// failures are the calls of a nodeFunction since its last success.
type failures struct {
	control.Interval // from the first call to the last
	hangs            bool
	isByFollower     bool // the last one had the declared refusal of a follower
}

// functionTracker follows the outcomes of each function at each node. It is safe for concurrent use.
type functionTracker struct {
	mu         sync.Mutex
	failing    map[nodeFunction]failures
	nodeServed map[string]time.Duration // the call of the last success
	kindServed map[linearizability.Kind]time.Duration
}

// note takes an operation that has returned.
func (t *functionTracker) note(op *linearizability.Operation, timeout time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.failing == nil {
		t.failing = map[nodeFunction]failures{}
		t.nodeServed = map[string]time.Duration{}
		t.kindServed = map[linearizability.Kind]time.Duration{}
	}

	key := nodeFunction{op.Node, op.Kind}
	if op.Outcome == linearizability.OK {
		delete(t.failing, key)
		t.nodeServed[op.Node] = op.Call
		t.kindServed[op.Kind] = op.Call
		return
	}

	row, continues := t.failing[key]
	if !continues {
		row.From = op.Call
	}
	row.To = op.Call
	row.hangs = liveness.Hangs(op, timeout)
	row.isByFollower = op.Marks.Follower
	t.failing[key] = row
}

// suspects returns the functions that have worked somewhere, and have failed since a time at a node that serves others. A refusal counts
// only if followers serve the function too and it is not declared, or if no node has served it since.
func (t *functionTracker) suspects(since time.Duration, followersServe func(linearizability.Kind) bool) map[nodeFunction]failures {
	t.mu.Lock()
	defer t.mu.Unlock()

	found := maps.Clone(t.failing)
	maps.DeleteFunc(found, func(key nodeFunction, row failures) bool {
		lastSuccess, hasWorked := t.kindServed[key.kind]
		isOwed := row.hangs || lastSuccess < max(row.From, since) || followersServe(key.kind) && !row.isByFollower
		return !hasWorked || !isOwed || row.To < since || t.nodeServed[key.node] < since
	})
	return found
}
