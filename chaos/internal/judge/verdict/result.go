package verdict

import (
	"encoding/json"
	"errors"
	"time"

	"raftlab/chaos/internal/application"
	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/observe/overload"
	"raftlab/chaos/internal/record"
	"raftlab/chaos/internal/record/calls"
	"raftlab/chaos/internal/record/declare"
	"raftlab/chaos/internal/record/liveness"
	"raftlab/chaos/internal/story/diagnosis"
	"raftlab/harness"
	"raftlab/internal/harness/control"
	"raftlab/internal/harness/monitoring"
	"raftlab/linearizability"
	judging "raftlab/linearizability/judge"
)

// Result is a judged run. Its method Violations says what has failed. The run directory contains it as run.json (the Summary) and check.json (the other fields).
type Result struct {
	Summary
	Dir          string // path of the run directory
	Checks       []Check
	Observed     monitoring.Observed
	LeaderHidden bool // true if the system does not report its leader
	Linearizable linearizability.Report
	LogOrder     linearizability.LogOrderReport
	Missed       Missed            // what became of the acknowledged writes that reads have missed
	Evidence     judging.Result    // of the checkers of the history; check.json contains only its violations
	Cause        *judging.Cause    // the anomaly of transactions that broke the isolation level
	Violated     map[string]string // see Assertions.Violations
	Bugs         []Bug             // in the logs, without an excuse
	ServerErrors map[string]string // the first reply with each kind of internal error
	Moments      []Moment          // the earliest first
	Drawings     []string          // for each failing key, or else for one that passed: the path of its drawing, or why the drawing failed
	Undrawn      int               // number of failing keys without a drawing

	// FirstWrite is the longest time from a possible majority to the first write. Unlike an outage, it leaves out the time for which the lab
	// or a slow container engine has kept the majority away. It is zero unless the run had a fault outside of a plan.
	FirstWrite time.Duration

	Stalls     []liveness.Stall      // the first violation of the rule of progress with each symptom
	Exits      []diagnosis.Exit      // the nodes that have ended by themselves
	Exceptions []diagnosis.Exception // in the logs of a cluster, unless the run has passed

	LoggedErrors []diagnosis.LoggedError // likewise

	LastLines []string // of the services whose exits are not declared; no file has them

	// Opened has the files that the judge of a failed run has loaded, so that its story needs no second look. It is nil for a result that
	// was read. Clear it before you keep many results.
	Opened *record.Run `json:"-"`
}

// Summary is the content of run.json.
type Summary struct {
	Verdict     Verdict `json:"verdict"`
	ExitCode    int     `json:"exit_code"`
	Reason      string  `json:"reason"`
	Interrupted bool    `json:"interrupted,omitempty"`
	// Weaker is a model that accepts the violation of a run without faults, as far as its history shows.
	Weaker    string            `json:"weaker_model,omitempty"`
	Scenario  string            `json:"scenario"`
	Seed      uint64            `json:"seed"`
	Started   time.Time         `json:"started"`
	Backend   string            `json:"backend,omitempty"` // empty if the cluster did not start
	System    string            `json:"system"`
	Nodes     []string          `json:"members,omitempty"`         // nodes at the end of the run
	Services  []string          `json:"services,omitempty"`        // of a compose project, which are not nodes
	Addresses map[string]string `json:"addresses,omitempty"`       // for each node, the address that other nodes use
	Claims    map[string]string `json:"member_versions,omitempty"` // for each node, the version that it reports
	Schedule  []string          `json:"schedule"`
	Took      time.Duration     `json:"took_ns"`
	Served    Served            `json:"served"`
	Elections int               `json:"elections"`
	Dropped   uint64            `json:"packets_dropped"`
	Unit      string            `json:"dropped_unit,omitempty"` // unit of Dropped, such as packets

	Leaderless time.Duration          `json:"without_leader_ns"`
	Gaps       []control.Interval     `json:"leaderless,omitempty"` // times without a leader
	Digest     string                 `json:"history_sha256,omitempty"`
	Faults     []fault.Record         `json:"faults"`
	Failure    string                 `json:"failure,omitempty"` // type of a FAIL: safety or liveness
	Counts     linearizability.Counts `json:"operations"`
	Calls      calls.Counts           `json:"calls,omitempty"`  // of the functions and commands of a cluster
	Limits     []string               `json:"limits,omitempty"` // how the backend was kinder than real machines: see control.Lenient
	// Emulated is true if the system lacks the operations of the workload, so that the clients have composed them from registers.
	Emulated bool `json:"emulated,omitempty"`
	// WithoutWrite is the longest outage of a cluster, and equals Served.LongestGap.
	WithoutWrite time.Duration `json:"without_write_ns,omitempty"`
	// Warnings has a sentence for each weakness that does not change the verdict, such as an outage during a partial partition.
	Warnings []string `json:"warnings,omitempty"`
	// Undeclared has the fields of x-raftlab without which the run cannot pass.
	Undeclared []declare.Missing `json:"undeclared,omitempty"`
	// Excuses has each excuse that has changed a result.
	Excuses []Excuse `json:"excuses,omitempty"`
	// WarningKinds has, for each warning of an excuse, a text that is equal for the same cause and reason in any run.
	WarningKinds map[string]string `json:"warning_kinds,omitempty"`
	// Overlaps has those that the schedule has planned.
	Overlaps []Overlap `json:"overlaps,omitempty"`
	// ScheduleFrom is the end of the warm-up, from which the times of the schedule count.
	ScheduleFrom time.Duration `json:"schedule_from_ns,omitempty"`
	// LimitReached is the limit of the schedule if it has ended the faults, and otherwise zero.
	LimitReached time.Duration `json:"limit_reached_ns,omitempty"`
	// UnprovenFlood is nil unless a wait has used up its bound in messages, and the history does not prove the stall.
	UnprovenFlood *liveness.Flood `json:"unproven_flood,omitempty"`
	// Decided is nil unless the run has ended early, because it had failed.
	Decided *Decision `json:"decided,omitempty"`
	// Halt is nil unless the lab has killed the nodes to end the run.
	Halt *Halt `json:"halt,omitempty"`
	// Obstacle is empty unless the lab knows what kept the run from a verdict.
	Obstacle Obstacle `json:"obstacle,omitempty"`
	// Signalled describes the first exit of a node by a signal that the lab has not sent.
	Signalled string `json:"signalled,omitempty"`
	// Overload is the last sign that the machine was overloaded during the run.
	Overload overload.Sign `json:"overload,omitzero"`
	// Application is nil for a cluster.
	Application *application.Record `json:"application,omitempty"`
	// BesideCluster is Record.Beside.
	BesideCluster *application.Record `json:"beside_cluster,omitempty"`
	// NoTakeover is true if a node was stopped or cut off, and the others took no write within Bounds.Client although they were a majority.
	// It is false for a store that is known to hold elections, which fails the check "availability" then.
	NoTakeover bool `json:"no_takeover,omitempty"`
	// Fingerprint is equal for two runs in which the nodes have done the same: see control.Exact.
	Fingerprint string `json:"fingerprint,omitempty"`
	// Speed is nil unless the nodes were programs in virtual time.
	Speed *control.Speed `json:"speed,omitempty"`
	About
}

// About describes how a run was started.
type About struct {
	Argv     []string          `json:"argv"`
	Again    string            `json:"again"` // the command that repeats the run
	Versions map[string]string `json:"versions"`
	Tested   map[string]string `json:"tested,omitempty"` // program of the nodes: path and hash of the binary, or name and id of the image
	Origin   map[string]string `json:"origin,omitempty"` // of a compose project: its commit, and the command line of each service
	Options  map[string]any    `json:"options"`
}

// Mutant returns the name of the planted bug, or an empty string.
func (s Summary) Mutant() string {
	name, _ := s.Options["mutant"].(string)
	return name
}

// Served summarizes the operations of clients over the whole run. LongestGap is the longest outage: a time in which the store
// acknowledged no write, with or without a majority.
type Served struct {
	Median     time.Duration `json:"p50_ns"`
	P99        time.Duration `json:"p99_ns"`
	LongestGap time.Duration `json:"longest_gap_ns"`
	GapFrom    time.Duration `json:"gap_from_ns"`
}

const (
	summaryFile = "run.json"
	checksFile  = "check.json"
)

// checks is the content of check.json.
type checks struct {
	Verdict      Verdict                        `json:"verdict"`
	Checks       []Check                        `json:"checks"`
	Linearizable linearizability.Report         `json:"linearizable"`
	LogOrder     linearizability.LogOrderReport `json:"log_order"`
	Observed     monitoring.Observed            `json:"observed"`
	Missed
	Violation  *judging.Violation                 `json:"violation,omitempty"`
	Violations map[linearizability.Pattern]int    `json:"violations,omitempty"`
	Sentences  map[linearizability.Pattern]string `json:"sentences,omitempty"`
	Cause      *judging.Cause                     `json:"cause,omitempty"`
	Violated   map[string]string                  `json:"violated_assertions,omitempty"`
	Bugs       []Bug                              `json:"bugs,omitempty"`
	Errors     map[string]string                  `json:"server_errors,omitempty"`
	Moments    []Moment                           `json:"moments,omitempty"`
	Exits      []diagnosis.Exit                   `json:"exits,omitempty"`
	Exceptions []diagnosis.Exception              `json:"exceptions,omitempty"`
	Stalls     []liveness.Stall                   `json:"stalls,omitempty"`
	Logged     []diagnosis.LoggedError            `json:"logged_errors,omitempty"`
}

// savedSummary is run.json.
type savedSummary struct {
	record.Versioned
	Summary
}

// Write writes run.json and check.json.
func (r Result) Write(dir *harness.RunDir) error {
	return errors.Join(dir.WriteJSON(summaryFile, savedSummary{record.Current(), r.Summary}),
		dir.WriteJSON(checksFile, checks{r.Verdict, r.Checks, r.Linearizable, r.LogOrder, r.Observed, r.Missed,
			r.Evidence.Violation, r.Evidence.Violations, r.Evidence.Sentences, r.Cause, r.Violated, r.Bugs, r.ServerErrors, r.Moments,
			r.Exits, r.Exceptions, r.Stalls, r.LoggedErrors}))
}

// FileError is an error of ReadResult: the file cannot be read.
type FileError struct {
	Name string // run.json or check.json
	Err  error
}

func (e FileError) Error() string { return e.Name + ": " + e.Err.Error() }
func (e FileError) Unwrap() error { return e.Err }

// ReadResult reads the result of a finished run. Every error is a FileError. If only check.json cannot be read, the Summary is complete.
func ReadResult(dir string) (r Result, err error) {
	r.Dir = dir
	saved, err := readSummary(dir)
	r.Summary = saved.Summary
	if err != nil {
		return r, FileError{summaryFile, err}
	}

	var c checks
	err = readJSON(dir, checksFile, &c)
	if err != nil {
		err = FileError{checksFile, err}
	}

	r.Checks = c.Checks
	r.Observed = c.Observed
	r.LeaderHidden = c.Observed.Samples == 0
	r.Linearizable = c.Linearizable
	r.LogOrder = c.LogOrder
	r.Missed = c.Missed
	r.Evidence.Violation = c.Violation
	r.Evidence.Violations = c.Violations
	r.Evidence.Sentences = c.Sentences
	r.Cause = c.Cause
	r.Violated = c.Violated
	r.Bugs = c.Bugs
	r.ServerErrors = c.Errors
	r.Moments = c.Moments
	r.Stalls = c.Stalls
	r.Exits = c.Exits
	r.Exceptions = c.Exceptions
	r.LoggedErrors = c.Logged
	if saved.IsOld() {
		r.upgrade(readFormer(dir, checksFile))
	}
	return r, err
}

// ReadSummary reads run.json.
func ReadSummary(dir string) (Summary, error) {
	saved, err := readSummary(dir)
	return saved.Summary, err
}

func readSummary(dir string) (saved savedSummary, err error) {
	err = readJSON(dir, summaryFile, &saved)
	if newer := saved.Check(); newer != nil {
		return savedSummary{}, newer
	}

	if saved.IsOld() {
		saved.upgrade(readFormer(dir, summaryFile))
	}
	return saved, err
}

func readJSON(dir, name string, into any) error {
	data, err := harness.ReadFile(dir, name)
	if err != nil {
		return err
	}
	return json.Unmarshal(data, into)
}
