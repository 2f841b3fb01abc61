// Package live is what the lab knows about a cluster while it runs: the time, the last status of each node, the members, and the work that
// the cluster still owes its clients and followers. Every other part of a run looks at the cluster through one [Observer].
//
//	err := observer.Open(ctx, header) // the history, its clock and the monitor begin
//	observer.AwaitProgress(ctx)       // returns at once unless the clients stall
//	seen := observer.StopMonitor()
//
// The observer only asks the nodes, and never changes them. What it learns decides how long the run waits, but no verdict: the checks read
// the record.
//
// The monitor is a set of goroutines that poll the status of each node. A system that reports no status has none. The methods then answer
// as if nothing had been seen yet.
//
// Start with observer.go. monitor.go starts the monitor, statuses.go reads it, requests.go asks the nodes anew, members.go keeps the
// list of members up to date, and stalls.go waits for progress.
package live

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"raftlab/chaos/internal/fault/operator"
	"raftlab/chaos/internal/observe/pending"
	"raftlab/chaos/internal/record/liveness"
	"raftlab/chaos/internal/record/traffic"
	"raftlab/chaos/internal/run/active"
	"raftlab/chaos/internal/run/console"
	"raftlab/chaos/internal/run/pace"
	"raftlab/harness"
	"raftlab/internal/harness/control"
	"raftlab/internal/harness/monitoring"
	"raftlab/linearizability"
)

// Observer has the lab's knowledge of one running cluster. After the warm-up, its methods are safe for concurrent use.
type Observer struct {
	// The run sets these fields. The observer only reads the pace and the faults.
	Cluster  harness.Cluster // nil until the backend has started it
	System   harness.System  // FindLeader replaces it by one that reports statuses
	Dir      *harness.RunDir
	Console  *console.Console
	Pace     *pace.Pace
	Faults   *active.Faults
	Progress func(Progress) // called ten times per second while there is a monitor; may be nil
	// OnLeaderChange is called when a node gains or loses the leadership.
	OnLeaderChange func()

	// Open sets these fields.
	History  *linearizability.Recorder
	Zero     time.Time     // at which the clock of the history began
	Commands *operator.Log // the lab's administrative commands, with the roster of the members and the exits of the nodes

	Tracker   pending.Tracker  // follows the statuses and the outcomes of the operations
	Traffic   traffic.Recorder // follows the messages of the nodes, if the backend shows them
	NoMonitor error            // why the statuses are missing or only inferred; nil if the system reports them

	monitor        atomic.Pointer[monitoring.Monitor]
	samples        *monitoring.Samples // the files with all statuses
	stopAnnouncing func()              // nil without a monitor
}

// Open creates the history, whose clock all times of the record use, and starts the monitor.
func (o *Observer) Open(ctx context.Context, header linearizability.Header) (err error) {
	o.History, err = linearizability.Create(o.Dir.Path(harness.HistoryFile), header)
	if err != nil {
		return err
	}

	o.Zero = time.Now().Add(-o.Now())
	o.Console.Clock = o.Now
	o.Commands = operator.NewLog(o.Zero)
	o.samples = monitoring.NewSamples(o.Dir)
	return o.startMonitor(ctx)
}

// Close closes the files that Open has created.
func (o *Observer) Close() error {
	return errors.Join(o.History.Close(), o.samples.Close())
}

// Now returns the time on the clock of the history.
func (o *Observer) Now() time.Duration { return o.History.Now() }

// Nodes returns the names of the nodes that exist now. They need not be members.
func (o *Observer) Nodes() []string { return control.Names(o.Cluster) }

// Work returns the periods in which the nodes have sent each other far more messages than their load explains.
func (o *Observer) Work() liveness.Work { return o.Traffic.Work(o.Zero) }

// Operator returns a sender of administrative commands that records them.
func (o *Observer) Operator() operator.Operator {
	return operator.Operator{Cluster: o.Cluster, System: o.System, Log: o.Commands}
}

// BackOff returns how much longer connections between nodes wait for a retransmission, after the heal of a fault that dropped packets.
func (o *Observer) BackOff() time.Duration {
	if c, ok := o.Cluster.(control.Retransmitter); ok {
		return max(0, time.Until(c.Retransmitted()))
	}
	return 0
}
