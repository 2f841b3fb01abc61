// Package processes looks after the processes of the nodes, apart from what the faults do to them. It records when each one starts and
// exits. If a node exits for a reason that is allowed, such as a full disk, it starts the node again, as an operator would.
//
//	joined := keeper.RecordExits(ctx, nil) // before the warm-up
//	joined()                               // after it
//	stop := poll.InBackground(ctx, keeper.Watch)
//	healed, err := keeper.Survivors(ctx)   // after the last heal
//
// It never restarts a node that has crashed, so the checks find such a node dead. Package exits decides which exits are allowed.
//
// Start with [Keeper]. exits.go restarts nodes, joining.go covers the time in which the cluster forms, and probes.go asks for their state.
package processes

import (
	"context"
	"slices"
	"sync"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/judge/crashes"
	"raftlab/chaos/internal/observe/exits"
	"raftlab/chaos/internal/record"
	"raftlab/chaos/internal/run/active"
	"raftlab/chaos/internal/run/console"
	"raftlab/chaos/internal/run/live"
	"raftlab/harness"
	"raftlab/internal/backend/containers"
	"raftlab/internal/harness/control"
)

// Keeper has the starts and the exits of the nodes of one run. It is safe for concurrent use.
type Keeper struct {
	observer *live.Observer
	faults   *active.Faults
	console  *console.Console
	began    time.Time // the start of the run

	// Exits is nil before RecordExits. Its methods accept that.
	Exits *exits.Log

	mu       sync.Mutex
	started  map[string]time.Time // for each node, the start of the last process that the lab has started
	early    []containers.Exit    // the exits while the cluster formed
	reviving chan struct{}        // the lock of Revive; a wait for a mutex would stop virtual time
}

// NewKeeper returns a keeper that has seen no start yet. Call it at the start of a run.
func NewKeeper(observer *live.Observer) *Keeper {
	return &Keeper{
		observer: observer, faults: observer.Faults, console: observer.Console, began: time.Now(),
		started: map[string]time.Time{}, reviving: make(chan struct{}, 1),
	}
}

// NoteStarts takes the probes of processes that the lab has started.
func (k *Keeper) NoteStarts(found map[string]harness.Probe) {
	k.mu.Lock()
	defer k.mu.Unlock()
	for node, p := range found {
		k.started[node] = p.Started
	}
}

// ProbeStarts probes nodes that the lab has started, and calls NoteStarts.
func (k *Keeper) ProbeStarts(ctx context.Context, nodes ...string) error {
	found, err := fault.Probe(ctx, k.observer.Cluster, nodes)
	k.NoteStarts(found)
	return err
}

// lastStart returns when the lab last started a node. A process with a later start shows that the node has restarted by itself. The time
// is zero for a backend that records exits, because these show it better.
func (k *Keeper) lastStart(node string) time.Time {
	if _, recordsExits := k.observer.Cluster.(containers.ExitRecorder); recordsExits {
		return time.Time{}
	}
	if c, ok := k.observer.Cluster.(control.Replacer); ok && !c.Replaced(node).IsZero() {
		return c.Replaced(node)
	}

	k.mu.Lock()
	defer k.mu.Unlock()
	return k.started[node]
}

// HiddenRestarts returns a sentence for each target of an injection that has restarted by itself. Call it before the fault restarts the
// target too, which would hide that. It skips a target that another fault in force may have restarted.
func (k *Keeper) HiddenRestarts(i *fault.Injection) (reasons []string) {
	for node, before := range i.Seen.Before {
		byOtherFault := k.faults.Any(func(o fault.Record) bool {
			return o.Number != i.Number && o.Fault.MayRestart() && slices.Contains(o.Nodes, node)
		})
		_, reason := crashes.Survived(record.Survivor{Node: node, Process: before, Started: k.lastStart(node)})
		if before.State == harness.Running && !byOtherFault && reason != "" {
			reasons = append(reasons, reason)
		}
	}
	return reasons
}
