package run

import (
	"context"
	"maps"
	"sync"
	"time"

	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/record/liveness"
	"raftlab/harness"
	"raftlab/harness/systems/program"
	"raftlab/internal/harness/control"
	"raftlab/internal/sets"
	"raftlab/linearizability"
)

// A function such as cas can die at one node or at all, while the rule of progress sees reads and writes succeed. So the clients go on
// until it works again, or until the record shows that it has failed for longer than the bound. Only package verdict judges.

// nodeFunction is one function of the workload at one node.
type nodeFunction struct {
	node string
	kind linearizability.Kind
}

// failures are the calls of a nodeFunction since its last success.
type failures struct {
	control.Interval // from the first call to the last
	hangs            bool
}

// functionTracker follows the outcomes of each function at each node. It is safe for concurrent use.
type functionTracker struct {
	mu         sync.Mutex
	failing    map[nodeFunction]failures
	nodeServed map[string]time.Duration // the call of the last success
	kindServed map[linearizability.Kind]time.Duration
}

func (t *functionTracker) note(op *linearizability.Operation, timeout time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.failing == nil {
		t.failing = map[nodeFunction]failures{}
		t.nodeServed = map[string]time.Duration{}
		t.kindServed = map[linearizability.Kind]time.Duration{}
	}

	key := nodeFunction{op.Node, op.Kind}
	if isOK(op) {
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
	t.failing[key] = row
}

// suspects returns the functions that have worked somewhere, and have failed since a time at a node that serves others. A refusal counts
// only if followers serve the function too, or if no node has served it since.
func (t *functionTracker) suspects(since time.Duration, followersServe func(linearizability.Kind) bool) map[nodeFunction]failures {
	t.mu.Lock()
	defer t.mu.Unlock()

	found := maps.Clone(t.failing)
	maps.DeleteFunc(found, func(key nodeFunction, row failures) bool {
		lastSuccess, hasWorked := t.kindServed[key.kind]
		isOwed := row.hangs || lastSuccess < max(row.From, since) || followersServe(key.kind)
		return !hasWorked || !isOwed || row.To < since || t.nodeServed[key.node] < since
	})
	return found
}

// declaredFunctions returns record.Record.Declared.
func (p *run) declaredFunctions() []string {
	_, hasStatus := harness.Capability[*program.LeaderSystem](p.System)
	_, isProgram := harness.Capability[interface{ Ended() (int, error) }](p.System)
	if !isProgram {
		return nil
	}

	names := humanize.Strings(harness.Kinds(p.System))
	if hasStatus {
		names = sets.Union(names, []string{"status"})
	}
	return names
}

// awaitFunctions waits while a function fails at a healed node, and the judge cannot decide yet.
func (p *run) awaitFunctions(ctx context.Context) {
	if len(p.active.now()) > 0 {
		return
	}

	healed := p.sinceLastChange(control.Interval{To: p.recorder.Now()}).From
	bounds := p.patience()
	bound := max(bounds.Client, bounds.Converge) + beyondBound
	followersServe := func(kind linearizability.Kind) bool {
		together, _ := p.load.Serving(kind)
		return together
	}

	ctx, cancel := context.WithTimeout(ctx, bound+bounds.Client)
	defer cancel()
	defer p.waiting("every operation to succeed on every node", p.lastErrors)()
	p.awaitCondition(ctx, func() bool {
		for _, row := range p.functions.suspects(healed, followersServe) {
			isTried := p.recorder.Now()-row.To < bounds.Client // the clients may have left the node
			if isTried && row.To-max(row.From, healed) < bound {
				return false
			}
		}
		return true
	})
}
