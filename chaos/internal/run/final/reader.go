// Package final reads the state of a healed cluster after its clients have stopped. It is the evidence that nothing was lost.
//
//	r.Converged = reader.Converge(ctx)                // all nodes reach the same index and hash
//	r.Final, r.Copies = reader.ReadAll(ctx)           // each node answers a read of each key
//	r.RaftLogs, r.NoRaftLogs = reader.ReadLogs(ctx)
//
// Each step waits for a slow store up to a bound, and returns what it has seen. None of them gives a verdict, and none touches a node's
// process. The final operations go into the history. They are reads, or in some workloads operations that empty an object, such as a queue.
//
// In this package, a copy is a node's local replica of the data, and a peek is a read of that replica, which the node doesn't forward to
// the leader.
//
// Start with [Reader.ReadAll]. operations.go decides when the reads are complete, again.go and eventual.go repeat reads whose results
// differ, and copies.go and difference.go compare the nodes' own copies of the data.
package final

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/observe/roster"
	"raftlab/chaos/internal/record"
	"raftlab/chaos/internal/run/clients"
	"raftlab/chaos/internal/run/console"
	"raftlab/chaos/internal/run/decision"
	"raftlab/chaos/internal/run/live"
	"raftlab/chaos/internal/run/pace"
	"raftlab/chaos/internal/run/padding"
	"raftlab/harness"
	"raftlab/harness/workload"
	"raftlab/internal/harness/loadgen"
	"raftlab/internal/harness/polling"
	"raftlab/internal/history/models"
	"raftlab/internal/sets"
	"raftlab/linearizability"
)

// Reader takes the last looks at the cluster of one run. It is for one goroutine.
type Reader struct {
	Observer *live.Observer
	Pace     *pace.Pace
	Console  *console.Console
	Clients  *clients.Driver
	Watcher  *decision.Watcher

	// Unchecked has the nodes that a step has left out, because they were no members.
	Unchecked []string

	peeks     int64 // the number of reads of the nodes' own copies
	peekedAny bool  // one of them has returned a value
}

// checkedNodes returns the members, and adds the other nodes to Reader.Unchecked.
func (r *Reader) checkedNodes() []string {
	r.Unchecked = sets.Union(r.Unchecked, r.Observer.NodesWith(roster.Outside))
	return r.Observer.Members()
}

// The final operations together may take totalFactor times as long as the longest wait for one of them. A correct store can
// need minutes if a long run has used many keys.
const totalFactor = 20

// ReadAll executes the final operations of the workload at each member. It then compares the members' own copies of the keys; `copies` is
// nil if it can't.
func (r *Reader) ReadAll(ctx context.Context) (f *record.FinalReads, copies *record.Copies) {
	ctx, endLook := r.Watcher.LastLook(ctx)
	defer endLook()
	defer r.Console.Waiting(nil, "the final reads on every node")()

	f = &record.FinalReads{Nodes: r.checkedNodes(), Bound: r.Pace.Bounds().Converge, From: r.Observer.Now()}
	limit := totalFactor * f.Bound
	limited, cancel := context.WithTimeoutCause(ctx, limit, fmt.Errorf("the final operations took longer than %v", limit))
	defer cancel()
	firstPass, end := context.WithCancelCause(limited)
	defer end(nil)

	ops := newOperations(r.Clients, f, end)
	err := r.execute(firstPass, ops, refusalRecorder{r.Clients.Recorder(), ops, r.Pace.OperationTimeout}, f)
	f.Complete = ops.complete
	f.Late = ctx.Err() == nil && errors.Is(err, polling.ErrNotInTime)
	f.Enough = errors.Is(err, errOneNodeSuffices) || errors.Is(err, polling.ErrNotInTime) && ops.suffices()
	f.OneAtATime = ops.oneAtATime()

	switch {
	case err != nil && !f.Enough:
	case models.IsEventual(r.Clients.Workload.Promise):
		r.awaitAgreement(limited, f)
	case len(ops.differ.reads) > 0:
		r.Console.Say("the nodes returned different values for %s; reading them again", humanize.Count(len(ops.differ.reads), "key"))
		r.readAgain(limited, ops.differ.reads, time.Millisecond, f)
	}

	keys := slices.Sorted(slices.Values(ops.differ.registers))
	if f.Error == "" || f.Enough {
		copies = r.compareCopies(ctx, keys)
	}
	f.Difference = r.firstDifference(ctx, keys)
	return f, copies
}

// execute runs one pass of final operations, and adds its end, its successes and any error to f.
func (r *Reader) execute(ctx context.Context, ops workload.Generator, history loadgen.Recorder, f *record.FinalReads) error {
	counts, err := loadgen.ReadAll(ctx, r.Observer.Cluster, f.Nodes, r.Clients.Prepared.System, history, ops,
		r.Clients.Count, r.Pace.OperationTimeout, f.Bound)
	f.To = r.Observer.Now()
	f.OK += counts.Total.OK
	f.Error = cmp.Or(humanize.Error(err), f.Error)
	return err
}

// ReadLogs returns the Raft logs of the nodes for the check of their order, and says why some are missing. The check works with the rest.
func (r *Reader) ReadLogs(ctx context.Context) (logs []linearizability.Log, whyMissing string) {
	ctx, cancel := context.WithTimeout(ctx, r.Pace.Bounds().Converge)
	defer cancel()

	o := r.Observer
	logs, failed, err := polling.ReadLogs(ctx, o.Cluster, o.System)
	padding.Strip(logs, o.System, r.Clients.Workload, r.Clients.ValueSize)
	if errors.Is(err, harness.ErrUnsupported) {
		return logs, "the system does not report its Raft logs"
	}

	var missing []string
	for _, node := range o.Nodes() {
		if err := failed[node]; err != nil {
			missing = append(missing, fmt.Sprintf("cannot read %s's log: %s", node, humanize.Error(err)))
		}
	}
	return logs, strings.Join(missing, "; ")
}
