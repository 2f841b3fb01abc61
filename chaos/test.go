// Package chaos injects faults into a system, and decides with evidence whether the system kept its guarantees.
//
// Begin with [Test]: its System says how clients reach the store, its Backend where the nodes run, and its Schedule which faults
// they get. In `go test`, pass it to package chaostest, which has an example. A program calls [Test.Run], and reads the [Result].
//
// A run starts clients, and injects and heals the faults of a schedule.Schedule. After all faults are healed, the run waits
// until all nodes agree, reads every key on every node, and runs the checkers. The verdict is PASS only if every fault was proven
// to take effect, clients were served during the faults, and no checker found a violation. If evidence is missing, the verdict is
// UNKNOWN.
package chaos

import (
	"context"
	"time"

	"raftlab/chaos/internal/run"
	"raftlab/chaos/internal/run/live"
	"raftlab/chaos/schedule"
	"raftlab/harness"
	"raftlab/harness/workload"
)

// Test configures a run. Only the field System is required.
type Test struct {
	System   harness.System
	Workload workload.Workload // what clients do, and the checkers; default Schedule.Workload, or workload.Registers
	// Schedule lists the faults with their times. The default is the scenario "default". If the system does not
	// implement harness.Inspector, it is "each-node", or "any-node" if the backend cannot cut links. If Schedule.Seed is zero, the default scenario gets a random seed.
	// Package chaostest draws a schedule from the seed instead.
	Schedule schedule.Schedule
	Backend  harness.Backend // starts the cluster; default docker.Backend{} for a System with only an image, else process.Backend{}
	Nodes    int             // default: the Nodes in the options of Backend, Schedule.Nodes, or 5
	// Cluster is a cluster that already runs. If it is nil, Backend starts a cluster. Run closes the cluster in both cases.
	Cluster harness.Cluster

	// The defaults of the next five fields are the values in Schedule.Load or, if these are zero, in schedule.DefaultLoad.
	Clients int
	Keys    int
	Rate    float64 // operations per second over all clients
	// AtLeader is the number of clients that query only the leader. See schedule.Load.
	AtLeader int
	// ValueSize is the number of bytes to which clients pad the values of registers, at most 1 MiB. See schedule.Load.
	ValueSize int
	WarmUp    time.Duration // default 2 s, or 0.3 s with Schedule.Load.Calm, or 1 ms before a chain
	// OperationTimeout is the time that a client has for one operation; default 1 s. A longer one raises the default of Bounds.Client.
	OperationTimeout time.Duration
	// StartTimeout limits the start of the cluster, and then again the wait until every node is ready. The default is 60 s, or
	// three times the recovery time in Pace if that is longer.
	StartTimeout time.Duration
	// Deadline is the time at which the process ends, such as the -timeout of `go test`. If it is set, Run stops closing the
	// cluster and checking the history early enough to write the report. A check that is not finished then is UNKNOWN.
	Deadline time.Time
	Bounds   Bounds // limits of the availability check
	// Pace says how long elections and recoveries take in this system. A zero field gets the value that the system declares as a
	// harness.Pacer. If the system declares no value, the lab measures the time.
	Pace harness.Pace
	// NotPromised limits the faults that package chaostest draws for a test without a Schedule. It lists what the system does not promise:
	// "durability", "restarts", "majority-restarts", "damaged-files", "disk-errors", "clocks", or types of faults such as "pause".
	NotPromised []string
	// Promised lists where the system keeps serving although plain Raft need not: "partial-partitions", "asymmetric-partitions",
	// "fast-clocks", "bad-disks", "removed-nodes", or "all". An outage there is otherwise a warning, unless Schedule names the fault.
	Promised []string
	// Exits is a regular expression for the last line of a node that exits on purpose, such as "no quorum for". The lab starts such a
	// node again. Any other exit fails the run, or gives a warning if a fault explains it.
	Exits string
	// Harmless is a regular expression for the lines of the logs that only look like reports of bugs, such as "panic: off". The lab records
	// each such line as an excuse. It does not excuse an exit.
	Harmless string
	// Autopilot declares that the store drops and adds voters by itself. The lab can miss such a change if no leader answers before the
	// store undoes it. So a stall that lasts until an absent voter returns is a warning, and no FAIL.
	Autopilot bool
	// KeepGoing executes the whole schedule of a cluster, and waits for each bound, even if the run has already failed.
	KeepGoing bool

	Scenario string          // title of the report; default: the name of the system
	Out      string          // directory in which the run directory is created; default "runs"
	Dir      *harness.RunDir // default: a new directory below Out
	Began    time.Time       // date of the report; default: the time at which Run or Record was called
	About    About           // how the run was started, for the report
	Limits   []string        // a sentence for each setting that the run does not apply; the verdict names them

	// Say, if set, receives the progress of the run as lines of text.
	Say func(line string)
	// Progress, if set, receives the state of the run ten times a second. Only one goroutine calls Progress.
	Progress func(Progress)
}

// Run starts the cluster, injects the faults, heals them, and checks the history. Run always heals all faults, closes the cluster,
// and writes the report to Result.Dir, even after an error or the end of ctx.
//
// If the system could not be tested, for example because the cluster did not start, Run returns an error and the verdict
// Environment. If the schedule or an option is wrong, Run also returns an error, and the exit code is 64. In most cases, Run finds
// this error before it starts the load, and then leaves no run directory. Run also leaves no directory if another run still tests
// these nodes.
func (t Test) Run(ctx context.Context) (Result, error) { return run.Test(t).Run(ctx) }

// Record executes the test like Run, but does not judge it. Recorded is nil if there is nothing to judge, because the test was refused. In
// all other cases, call Recorded.Judge, even after an error. A test in virtual time calls Record inside of the synctest bubble, and Judge
// outside of it.
func (t Test) Record(ctx context.Context) (*Recorded, error) { return run.Test(t).Record(ctx) }

// Recorded is a run that has ended. Its method Judge returns the Result.
type Recorded = run.Recorded

// Progress is the state of a run: the time At, the numbers OK and Total of operations, the Leader, and the latest active Fault.
type Progress = live.Progress
