package verdict

import (
	"errors"
	"time"

	"raftlab/chaos/internal/record"
	"raftlab/chaos/internal/record/liveness"
	"raftlab/chaos/internal/record/logs"
	"raftlab/harness"
	"raftlab/internal/harness/monitoring"
	"raftlab/linearizability"
	judging "raftlab/linearizability/judge"
	"raftlab/linearizability/loss"
)

// Result is a judged run. Its method Violations says what has failed. The run directory contains it as run.json (the Summary) and check.json (the other fields).
type Result struct {
	record.Summary
	Dir            string // path of the run directory
	Checks         []Check
	Observed       monitoring.Observed
	LeaderHidden   bool // true if the system does not report its leader
	Linearizable   linearizability.Report
	LogOrder       linearizability.LogOrderReport
	Missed         loss.Missed       // what became of the acknowledged writes that reads have missed
	Evidence       judging.Result    // of the checkers of the history; check.json contains only its violations
	Cause          *judging.Cause    // the anomaly of transactions that broke the isolation level
	Violated       map[string]string // see Assertions.Violations
	Bugs           []Bug             // in the logs, without an excuse
	ServerErrors   map[string]string // the first reply with each kind of internal error
	ServerErrorIDs map[string]int64  // the operation with that reply, by the Kind of its Violation
	Moments        []Moment          // the earliest first
	Drawings       []string          // for each failing key, or else for one that passed: the path of its drawing, or why the drawing failed
	Undrawn        int               // number of failing keys without a drawing

	// FirstWrite is the longest time from a possible majority to the first write. Unlike an outage, it leaves out the time for which the lab
	// or a slow container engine has kept the majority away. It is zero unless the run had a fault outside of a plan.
	FirstWrite time.Duration

	Stalls     []liveness.Stall // the first violation of the rule of progress with each symptom
	Exits      []logs.Exit      // the nodes that have ended by themselves
	Exceptions []logs.Exception // in the logs of a cluster, unless the run has passed

	LoggedErrors []logs.LoggedError // likewise

	LastLines []string // of the services whose exits are not declared; no file has them

	// Opened has the files that the judge of a failed run has loaded, so that its story needs no second look. It is nil for a result that
	// was read. Clear it before you keep many results.
	Opened *record.Run `json:"-"`
}

const checksFile = "check.json"

// checks is the content of check.json.
type checks struct {
	Verdict      Verdict                        `json:"verdict"`
	Checks       []Check                        `json:"checks"`
	Linearizable linearizability.Report         `json:"linearizable"`
	LogOrder     linearizability.LogOrderReport `json:"log_order"`
	Observed     monitoring.Observed            `json:"observed"`
	loss.Missed
	Violation  *judging.Violation                 `json:"violation,omitempty"`
	Violations map[linearizability.Pattern]int    `json:"violations,omitempty"`
	Sentences  map[linearizability.Pattern]string `json:"sentences,omitempty"`
	Cause      *judging.Cause                     `json:"cause,omitempty"`
	Violated   map[string]string                  `json:"violated_assertions,omitempty"`
	Bugs       []Bug                              `json:"bugs,omitempty"`
	Errors     map[string]string                  `json:"server_errors,omitempty"`
	ErrorIDs   map[string]int64                   `json:"server_error_operations,omitempty"`
	Moments    []Moment                           `json:"moments,omitempty"`
	Exits      []logs.Exit                        `json:"exits,omitempty"`
	Exceptions []logs.Exception                   `json:"exceptions,omitempty"`
	Stalls     []liveness.Stall                   `json:"stalls,omitempty"`
	Logged     []logs.LoggedError                 `json:"logged_errors,omitempty"`
}

// Write writes run.json and check.json.
func (r Result) Write(dir *harness.RunDir) error {
	return errors.Join(r.Summary.Write(dir),
		dir.WriteJSON(checksFile, checks{r.Verdict, r.Checks, r.Linearizable, r.LogOrder, r.Observed, r.Missed,
			r.Evidence.Violation, r.Evidence.Violations, r.Evidence.Sentences, r.Cause, r.Violated, r.Bugs, r.ServerErrors, r.ServerErrorIDs,
			r.Moments, r.Exits, r.Exceptions, r.Stalls, r.LoggedErrors}))
}

// ReadResult reads the result of a finished run. Every error is a FileError. If only check.json cannot be read, the Summary is complete.
func ReadResult(dir string) (r Result, err error) {
	r.Dir = dir
	saved, err := record.ReadSavedSummary(dir)
	r.Summary = saved.Summary
	if err != nil {
		return r, record.FileError{Name: record.SummaryFile, Err: err}
	}

	var c checks
	err = record.ReadJSON(dir, checksFile, &c)
	if err != nil {
		err = record.FileError{Name: checksFile, Err: err}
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
	r.ServerErrorIDs = c.ErrorIDs
	r.Moments = c.Moments
	r.Stalls = c.Stalls
	r.Exits = c.Exits
	r.Exceptions = c.Exceptions
	r.LoggedErrors = c.Logged
	if saved.IsOld() {
		r.upgrade()
	}
	return r, err
}
