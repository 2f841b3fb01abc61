package verdict

import (
	"cmp"
	"errors"
	"io/fs"
	"path/filepath"
	"regexp"
	"syscall"
	"time"

	"raftlab/chaos/internal/application"
	"raftlab/chaos/internal/fault/operator"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/observe/exits"
	"raftlab/chaos/internal/observe/roster"
	"raftlab/chaos/internal/record"
	"raftlab/chaos/internal/record/liveness"
	"raftlab/harness"
	"raftlab/harness/workload"
	"raftlab/internal/backend/containers"
	"raftlab/internal/harness/control"
	"raftlab/internal/harness/monitoring"
	"raftlab/linearizability"
	judging "raftlab/linearizability/judge"
)

// Record is everything that a run has measured. Its times have the same zero point as those of the history. The run directory contains
// the Record in record.json, except for the fields that ReadFiles reads from other files.
type Record struct {
	Summary // Judge sets the verdict and the other fields that follow from the record

	History  linearizability.History `json:"-"` // from history.jsonl
	Changed  string                  `json:"-"` // why the history is not the one of the run; empty if it is
	RaftLogs []linearizability.Log   `json:"-"` // from nodes/*/entries.jsonl
	NodeLogs []NodeLog               `json:"-"` // from nodes/*/log
	Asserted Assertions              `json:"-"` // from nodes/*/assertions.jsonl

	// Workload contains the checkers of the history. record.json contains only its name, model and level.
	Workload     workload.Workload      `json:"-"`
	WorkloadName string                 `json:"workload"`
	Level        string                 `json:"level,omitempty"` // the isolation level that the system promises
	Model        string                 `json:"model,omitempty"` // see Workload.Promise
	Functions    []linearizability.Kind `json:"functions"`       // functions of the workload that the clients called
	TryAll       []int                  `json:"try_all"`         // clients that try all nodes; the other clients stay with one node
	Logged       []string               `json:"logged"`          // nodes and services whose logs the lab collected

	// Declared has all functions of a client program, as its field `functions` lists them.
	Declared []string `json:"declared_functions,omitempty"`

	Planned []string `json:"planned"` // the faults in the schedule
	Bounds  Bounds   `json:"bounds"`
	// Recovery is the time that the system declares for the start of a node. HasFailover is true if the system declares how long an
	// election takes.
	Recovery    time.Duration `json:"recovery_ns,omitempty"`
	HasFailover bool          `json:"has_failover,omitempty"`
	NoFailover  bool          `json:"no_failover,omitempty"` // the system declares that no other node can lead
	Interval    time.Duration `json:"interval_ns,omitempty"` // between two calls of one client, as the rate demands
	// Election is the time that the system declares for an election, or else that of the first plain failover.
	Election time.Duration `json:"election_ns,omitempty"`
	// Unmeasured means that no declaration and no failover has told the time of an election, so Bounds.Leader is a guess.
	Unmeasured bool `json:"unmeasured,omitempty"`
	// FirstElection is the time from the start of the monitor to the first leader. It sets no bound.
	FirstElection time.Duration `json:"first_election_ns,omitempty"`
	// SlowStart is the time from the first start of the nodes to their first leader. It is zero if that was quick, or Recovery is declared.
	SlowStart time.Duration `json:"slow_start_ns,omitempty"`
	// FirstStart is the time that the nodes needed to become ready for the first time. It is zero in real time.
	FirstStart time.Duration `json:"first_start_ns,omitempty"`
	// Tolerated lists the situations in which an outage is only a warning, such as "partial-partitions".
	Tolerated []string `json:"tolerated,omitempty"`
	// Guarantees is nil unless the store documents stricter limits than Bounds for each of its nodes.
	Guarantees *control.Guarantees `json:"guarantees,omitempty"`
	// Harmless matches the lines of the logs that only look like reports of bugs. It may be nil.
	Harmless *regexp.Regexp `json:"harmless,omitempty"`
	// OperationTimeout is the time that a client had for one operation. Zero means OperationMax.
	OperationTimeout time.Duration `json:"operation_timeout_ns,omitempty"`

	Observed      monitoring.Observed `json:"observed"`
	NoMonitor     string              `json:"no_monitor,omitempty"`    // why the leader is not known; empty if it is
	NoState       string              `json:"no_state,omitempty"`      // why the states of the nodes cannot be compared; empty if they can
	NoRaftLogs    string              `json:"no_raft_logs,omitempty"`  // why some Raft logs are missing; empty if all were read
	Interruptions []control.Interval  `json:"interruptions,omitempty"` // times in which the lab did not forward the connections of clients
	Work          liveness.Work       `json:"work,omitzero"`

	// Commands has what the lab has sent as an administrator, and the answers.
	Commands operator.Record `json:"commands,omitzero"`
	// Ends has the exits of the nodes and services. It is nil if the run has not recorded them.
	Ends *exits.Record `json:"exits,omitempty"`
	// Members has what the store has said about its voters.
	Members   roster.Record `json:"roster,omitempty"`
	Autopilot bool          `json:"autopilot,omitempty"` // the system declares that it changes its own voters
	Unjoined  []string      `json:"unjoined,omitempty"`  // nodes that had not joined when the faults began
	Unchecked []string      `json:"unchecked,omitempty"` // nodes that the last looks have left out, because they were no members
	// Audits has the times in which the audit chose the nodes and the operations of the clients.
	Audits []control.Interval `json:"audits,omitempty"`
	// Usage has what each node held before the first fault, and then at each audit.
	Usage []map[string]containers.Usage `json:"usage,omitempty"`

	// These fields are nil if the run ended before the step.
	Healed    *Healed     `json:"healed,omitempty"`
	Converged *Converged  `json:"converged,omitempty"`
	Final     *FinalReads `json:"final_reads,omitempty"`
	Copies    *Copies     `json:"copies,omitempty"` // also nil if the clients cannot read them
	Closed    *Closed     `json:"closed,omitempty"`
	// Beside has the services beside a cluster that passed a health check before the faults.
	Beside *application.Record `json:"beside,omitempty"`

	// ClientEnds says how often the client program has ended by itself, and how.
	ClientEnds string `json:"client_ends,omitempty"`

	// Question is nil unless the nodes have given replies whose meaning is not declared.
	Question *control.Question `json:"question,omitempty"`

	Written linearizability.Counts `json:"written"` // operations that the recorder has counted
	Failed  Failures               `json:"failed"`  // what went wrong in the lab

	samples map[string][]monitoring.Sample // of each node
}

// Failures describes what went wrong in the lab. An empty text means that nothing did.
type Failures struct {
	Run      string `json:"run,omitempty"`       // why the run could not start or continue
	Load     string `json:"load,omitempty"`      // why the clients stopped early
	Files    string `json:"files,omitempty"`     // why files of the run are not complete
	NodeLogs string `json:"node_logs,omitempty"` // why logs of nodes are missing
	Slow     string `json:"slow,omitempty"`      // a sentence about a container platform that was too slow
	Disk     string `json:"disk,omitempty"`      // a sentence about a failed power cut, which may have destroyed durable data
	Full     string `json:"full,omitempty"`      // a sentence about a disk that had no space for the files of the run

	// OfNodes means that Run is about nodes that did not form a cluster, although the lab and the client program worked.
	OfNodes bool `json:"of_nodes,omitempty"`
}

// Healed describes the nodes after the last heal.
type Healed struct {
	Nodes    []Survivor `json:"nodes"`
	Problems []string   `json:"problems,omitempty"` // heals that failed, nodes that restarted by themselves, nodes without an answer
}

// Survivor is the process of a node after the last heal. Started is the time at which the lab last started it, or zero if the lab did
// not start it.
type Survivor struct {
	Node    string        `json:"node"`
	Process harness.Probe `json:"process"`
	Started time.Time     `json:"started"`
}

// Converged describes the wait until all nodes had the same state.
type Converged struct {
	control.Interval
	Nodes       int           `json:"nodes"`
	Hashes      bool          `json:"hashes,omitempty"` // the nodes report hashes of their states
	Bound       time.Duration `json:"bound_ns"`
	Error       string        `json:"error,omitempty"` // why the nodes did not agree; empty if they did
	Interrupted bool          `json:"interrupted,omitempty"`
	Unreported  string        `json:"unreported,omitempty"` // why the lab could not compare the nodes; the other fields are then zero
	// Unreadable names the nodes whose status the lab could not read, separated by spaces, if all other nodes agreed.
	Unreadable string `json:"unreadable,omitempty"`
}

// FinalReads describes the final operations of the workload at each node.
type FinalReads struct {
	control.Interval
	OK       int           `json:"ok"` // successful operations
	Nodes    []string      `json:"nodes"`
	Complete []string      `json:"complete"` // nodes that have executed all final operations
	Bound    time.Duration `json:"bound_ns"` // for one operation
	Error    string        `json:"error,omitempty"`
	Late     bool          `json:"late,omitempty"` // an operation did not succeed within Bound
	// Enough is true if the nodes in Complete are as many as executed such operations before the first fault, or if only
	// the leader executes them.
	Enough bool `json:"enough,omitempty"`
	// OneAtATime is true if at most one node at a time executed such operations before the first fault, for example the primary.
	OneAtATime bool `json:"one_at_a_time,omitempty"`
	// Difference describes the first key in which replicas with different hashes differed afterwards.
	Difference string `json:"difference,omitempty"`
}

// Closed describes what was left after the end of the cluster.
type Closed struct {
	Nodes int      `json:"nodes"`
	Left  []string `json:"left,omitempty"`  // processes and containers that remain
	Error string   `json:"error,omitempty"` // why it is not known what remains
	// Unlisted is true if the cluster was closed, but is no control.Sweeper.
	Unlisted bool `json:"unlisted,omitempty"`
}

const recordFile = "record.json"

// savedRecordFile is record.json.
type savedRecordFile struct {
	record.Versioned
	Record
}

// Write writes record.json, and the Raft logs of the nodes.
func (r Record) Write(dir *harness.RunDir) error {
	err := dir.WriteJSON(recordFile, savedRecordFile{record.Current(), r})
	for _, log := range r.RaftLogs {
		err = errors.Join(err, writeRaftLog(dir, log))
	}
	return err
}

// ErrNoRecord means that a run directory contains no record.json: an older version of raftlab wrote it, or the lab was killed.
var ErrNoRecord = errors.New("the run directory has no " + recordFile)

// ReadMeasurements reads only record.json, which is enough for a story.
func ReadMeasurements(dir string) (Record, error) {
	var saved savedRecordFile
	err := readJSON(dir, recordFile, &saved)
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR) {
		return Record{}, ErrNoRecord
	}

	err = cmp.Or(saved.Check(), err)
	if err != nil {
		return Record{}, FileError{recordFile, err}
	}

	if saved.IsOld() {
		saved.upgrade(readFormer(dir, recordFile))
	}
	return saved.Record, nil
}

// ReadRecord reads the record of a run from its directory. If the workload is not one of workload.All, set Record.Workload before you
// call Judge.
func ReadRecord(dir string) (Record, error) {
	r, err := ReadMeasurements(dir)
	if err != nil {
		return r, err
	}

	r.Workload, err = workload.Find(r.WorkloadName)
	if err == nil && r.Level != "" {
		r.Workload, err = r.Workload.Promising(r.Level)
		if err != nil {
			return r, FileError{recordFile, err}
		}
	}
	if r.Model != "" {
		r.Workload, err = r.Workload.JudgedBy(judging.Options{Model: r.Model})
		if err != nil {
			return r, FileError{recordFile, err}
		}
	}

	r.RaftLogs, err = readRaftLogs(dir)
	if err != nil {
		r.RaftLogs = nil
		r.NoRaftLogs = humanize.Error(err)
	}
	r.ReadFiles(record.Open(dir))
	return r, nil
}

// ReadFiles reads the history, and what the nodes have written to their logs and assertions.
func (r *Record) ReadFiles(run *record.Run) {
	var err error
	r.History, err = run.History()
	if err != nil {
		r.Changed = humanize.Error(err)
	} else {
		r.Changed = run.HistoryChanged(r.Digest)
	}

	j := &judge{Record: *r, ends: r.JudgedExits()}
	j.NodeLogs = j.readNodeLogs(run)
	j.excuseReports() // for NodeLog.Bug; Judge records the excuses
	r.NodeLogs = j.NodeLogs

	r.samples, _ = run.Samples() // the report names a damaged file
	r.Asserted = readAssertions(filepath.Clean(run.Dir))
}
