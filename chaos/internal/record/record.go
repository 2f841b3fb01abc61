// Package record holds what a run has measured, and reads it from the run's directory.
//
//	r, err := record.Read("runs/latest")
//	result := judge.Run(ctx, r)
//
// A [Record] is the only input of the checks, so a stored run is judged by the code that judged it live. It contains observations and
// declarations: the history, the statuses, the logs, the faults with their evidence, and the time limits. All times have the zero point
// of the history.
//
// The [Timeline] lists the faults of a record, and its [State] values say which nodes were down or isolated at each moment. A [Run] is an
// opened directory, which loads each large file once for the judge, the story and the pages. Files of older releases are converted when
// they are opened (upgrade.go), so no other code knows their formats.
//
// The files use these terms:
//
//   - A plan, or chain, is a scripted sequence of faults from package chain. It's one line of the schedule, and its parts are the faults
//     that it injects. It runs in rounds, in which a reign is one leader's time in office, and a storm is a burst of random faults.
//   - A span is a period in which a plan leaves the cluster alone and requires progress. The rest of a plan is directed: the lab controls
//     clients and messages.
//   - A function is a type of client operation, such as cas, and a command is an administrative request, such as transfer.
//   - A bound is a time limit, a promise is a guarantee of the store, and an excuse is a tolerated failure with its cause.
//
// Start with record.go. The packages below this one derive from a record what several of its readers need.
package record

import (
	"cmp"
	"regexp"
	"slices"
	"time"

	"raftlab/chaos/internal/application"
	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/fault/operator"
	"raftlab/chaos/internal/observe/exits"
	"raftlab/chaos/internal/observe/roster"
	"raftlab/chaos/internal/record/liveness"
	"raftlab/harness"
	"raftlab/harness/workload"
	"raftlab/internal/backend/containers"
	"raftlab/internal/backend/egress"
	"raftlab/internal/harness/control"
	"raftlab/internal/harness/monitoring"
	"raftlab/internal/sets"
	"raftlab/linearizability"
)

// Record is everything that a run has measured. Its times have the same zero point as those of the history. The run directory contains
// the Record in record.json, except for the fields that ReadFiles reads from other files.
type Record struct {
	Summary // the judge sets the verdict and the other fields that follow from the record

	History  linearizability.History `json:"-"` // from history.jsonl
	Changed  string                  `json:"-"` // why the history is not the one of the run; empty if it is
	RaftLogs []linearizability.Log   `json:"-"` // from nodes/*/entries.jsonl
	NodeLogs []NodeLog               `json:"-"` // from nodes/*/log
	Asserted Assertions              `json:"-"` // from nodes/*/assertions.jsonl

	// Samples has the statuses of each node, from its file.
	Samples map[string][]monitoring.Sample `json:"-"`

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
	// Unmeasured means that the duration of an election was neither declared nor measured in a failover, so Bounds.Leader is a guess.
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
	// Blocked has the undeclared attempts to leave the private copy.
	Blocked egress.Question `json:"blocked,omitzero"`

	Written linearizability.Counts `json:"written"` // operations that the recorder has counted
	Failed  Failures               `json:"failed"`  // what went wrong in the lab

	injections []fault.Record // see WithFaults
	inferred   *Record        // see WithoutInferred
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
	// Bootstrap means that these nodes had been started as the store's guide says, in virtual time. No slow machine explains that.
	Bootstrap bool `json:"bootstrap,omitempty"`
	// StoppedByGuard is only in the files of 0.4.0: see upgradeStopped.
	StoppedByGuard bool `json:"blocked,omitempty"`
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

// Copies describes the comparison of the nodes' local replicas, which the lab reads after the final reads.
type Copies struct {
	control.Interval
	Keys   int           `json:"keys"`
	Bound  time.Duration `json:"bound_ns"`
	Differ string        `json:"differ,omitempty"` // the first key whose copies still differed in the end, with the values
	Unread string        `json:"unread,omitempty"` // why a copy could not be read in the end
	Empty  bool          `json:"empty,omitempty"`  // no read has returned a value
}

// Closed describes what was left after the end of the cluster.
type Closed struct {
	Nodes int      `json:"nodes"`
	Left  []string `json:"left,omitempty"`  // processes and containers that remain
	Error string   `json:"error,omitempty"` // why it is not known what remains
	// Unlisted is true if the cluster was closed, but is no control.Sweeper.
	Unlisted bool `json:"unlisted,omitempty"`
}

// NodeLog is the log that a node or a service has written.
type NodeLog struct {
	Node  string
	Text  string
	Times string // see records.LogTimes
	Error string // why the log, or a part of it, cannot be read
}

// JudgedExits returns each exit with its cause, without the kills with which the lab has halted the run.
func (r Record) JudgedExits() []exits.Judged {
	return sets.Filter(r.Ends.Judge(), func(e exits.Judged) bool { return r.Halt == nil || e.At < r.Halt.At })
}

// AnsweredBy returns the name of the node that answered an operation. The client may have asked another node, which forwarded the
// operation, or the client may have chosen another node itself.
func (r Record) AnsweredBy(op linearizability.Operation) string {
	for name, address := range r.Addresses {
		if op.ServedBy != "" && (op.ServedBy == address || op.ServedBy == name) {
			return name
		}
	}
	return op.Node // ServedBy is empty, or an id that the lab does not know
}

// Unreported returns an empty string if the nodes report the values that the check compares, and otherwise the reason. The check is
// "converged" or a monitoring.Rule.
func (r Record) Unreported(check string, seen monitoring.Observed) string {
	if r.NoMonitor != "" || check == string(monitoring.OneLeaderPerTerm) {
		return r.NoMonitor
	}
	if check == string(monitoring.CommitMonotonic) && seen.Commit > 0 {
		return ""
	}
	if r.NoState != "" || seen.Samples == seen.Failed {
		return r.NoState
	}

	value := "a commit index"
	reported := seen.Commit > 0
	switch check {
	case "converged":
		value = "an applied index"
		reported = seen.Applied > 0
	case string(monitoring.EqualStateHash):
		value = "a state hash"
		reported = seen.Hashes > 0
	}
	if !reported {
		return "no node reported " + value
	}
	return ""
}

// LastAnswer returns when a node answered for the last time. It prefers the samples, because a client may have used another node than the
// lab has named.
func (r *Record) LastAnswer(node string) (at time.Duration) {
	for _, s := range slices.Backward(r.Samples[node]) {
		if s.Status != nil {
			return s.At
		}
	}

	for _, op := range r.History.Operations {
		if op.Outcome == linearizability.OK && cmp.Or(op.ServedBy, op.Node) == node {
			at = max(at, op.Return)
		}
	}
	return at
}
