// Package clients drives the load of a run: the clients that send the operations of the workload, and record them in the history.
//
//	err := driver.Prepare(keys)      // when the nodes are ready
//	err = driver.Start(ctx, config)
//	driver.AwaitServed(ctx, phase, time.Minute)
//	driver.Stop()
//
// Package loadgen runs the clients. The [Driver] adds what they need from the rest of the run, such as the node that is the leader, and
// tells the rest of the run whether they are served. It passes the outcome of each operation on to the observer's tracker.
//
// A function is one kind of operation, such as get or put. A phase is a time in which the set of faults in force doesn't change; the
// history names the phase of each operation.
//
// Start with driver.go. served.go and functions.go wait for successes, hurry.go sets the rate, keys.go keeps the clients away from the
// user's data, and trial.go lets an adapter try its description.
package clients

import (
	"cmp"
	"context"
	"sync/atomic"
	"time"

	"raftlab/chaos/internal/observe/pending"
	"raftlab/chaos/internal/record/liveness"
	"raftlab/chaos/internal/run/active"
	"raftlab/chaos/internal/run/console"
	"raftlab/chaos/internal/run/live"
	"raftlab/chaos/internal/run/pace"
	"raftlab/chaos/internal/run/padding"
	"raftlab/harness"
	"raftlab/harness/cluster/proxy"
	"raftlab/harness/workload"
	"raftlab/internal/harness/control"
	"raftlab/internal/harness/loadgen"
	"raftlab/internal/history/refusal"
	"raftlab/linearizability"
)

// WarmUp is the phase before the first fault.
const WarmUp = "warm up"

// Driver has the clients of one run. After the warm-up, its methods are safe for concurrent use.
type Driver struct {
	// The run sets these fields. Of the parts, the driver changes only the observer's history and tracker.
	Observer  *live.Observer
	Faults    *active.Faults
	Pace      *pace.Pace
	Console   *console.Console
	Workload  workload.Workload
	Count     int       // the number of clients
	ValueSize int       // to which the clients pad their values; zero for no padding
	Began     time.Time // the start of the run

	Prepared  loadgen.Clients // the generator and the functions of the workload; set by Prepare
	Load      *loadgen.Load   // set by Start, or by the application that has its own load
	Front     *proxy.Clients  // the proxy that can cut clients off from a node; nil if no fault needs it
	WarmUpOps int             // the number of operations that ended during the warm-up; set by EndWarmUp
	TrialKeys []string        // the keys to which ProveAdapter has written
	Failed    error           // why the load has ended early; set by Stop

	calm      atomic.Pointer[loadgen.Load] // Load if it has a calm rate; the monitor's goroutines read it during Start
	functions functionTracker
}

// Prepare fits the workload to the system and to this number of keys.
func (d *Driver) Prepare(keys int) (err error) {
	system, isPadded := padding.Wrap(d.Observer.System, d.Workload, d.ValueSize)
	if d.ValueSize > 0 && !isPadded {
		d.Console.Say("values are not padded, because the %s workload does not write registers", d.Workload.Name)
	}
	d.Prepared, err = loadgen.Prepare(system, d.withFreshKeys(), keys)
	return err
}

// AddFront puts a proxy between the clients and the nodes, unless the backend can cut clients off by itself. Call it before Start.
func (d *Driver) AddFront() {
	if _, cutsClients := d.Observer.Cluster.(control.ClientCutter); !cutsClients {
		d.Front = proxy.NewClients(d.Observer.Cluster, d.Observer.System)
	}
}

// Start starts the clients of a cluster. They outlast an interrupt, so that their pending operations can complete after the last heal.
func (d *Driver) Start(ctx context.Context, config loadgen.LoadConfig) (err error) {
	config.Recorder = d.Recorder()
	config.Timeout = d.Pace.OperationTimeout
	config.Generator = d.Prepared.Generator
	config.Leader = d.leaderTarget

	reached := d.Observer.Cluster
	if d.Front != nil {
		reached = d.Front
	}
	d.Load, err = loadgen.StartLoad(context.WithoutCancel(ctx), reached, d.Prepared.System, config)
	if config.Calm > 0 {
		d.calm.Store(d.Load)
	}
	return err
}

// Stop stops the clients if they have started, and waits for their pending operations.
func (d *Driver) Stop() {
	if d.Load != nil {
		d.Failed = d.Load.Stop()
	}
}

// leaderTarget returns the node for clients that query the leader. While a fault affects the leader, these clients continue to
// query this node, because only an old leader can return stale reads.
func (d *Driver) leaderTarget() string {
	hit := ""
	for _, f := range d.Faults.InForce() {
		if f.From > 0 && f.HitLeader {
			hit = f.Leader
		}
	}
	return cmp.Or(hit, d.Observer.LastElected())
}

// Recorder returns the history for clients whose operations count as the cluster's progress.
func (d *Driver) Recorder() loadgen.Recorder {
	return trackingRecorder{d.Observer.History, &d.Observer.Tracker, &d.functions, d.Pace.OperationTimeout}
}

// trackingRecorder shows each operation to two trackers.
type trackingRecorder struct {
	loadgen.Recorder
	progress  *pending.Tracker
	functions *functionTracker
	timeout   time.Duration // of an operation
}

// Return implements loadgen.Recorder.
func (r trackingRecorder) Return(id int64, result linearizability.Result) (linearizability.Operation, error) {
	op, err := r.Recorder.Return(id, result)
	mayBeByDesign := op.Phase == harness.FinalReads && (op.Marks.Follower || refusal.ByFollower(op.Error))
	if op.Starting || mayBeByDesign {
		return op, err
	}

	r.functions.note(&op, r.timeout)

	try := pending.Try{Call: op.Call, Return: op.Return, OK: op.Outcome == linearizability.OK}
	r.progress.Try(pending.Answer, try)
	if liveness.IsWrite(&op) {
		r.progress.Try(pending.Write, try)
	} else if liveness.IsRead(&op) {
		r.progress.Try(pending.Read, try)
	}
	return op, err
}

// Program is the adapter of a system whose clients are a program of the user.
type Program interface {
	// Ended returns how often the program has exited by itself, and its last error.
	Ended() (int, error)
}
