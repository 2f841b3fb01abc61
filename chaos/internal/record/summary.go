package record

import (
	"fmt"
	"time"

	"raftlab/chaos/internal/application"
	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/observe/overload"
	"raftlab/chaos/internal/record/calls"
	"raftlab/chaos/internal/record/declare"
	"raftlab/chaos/internal/record/liveness"
	"raftlab/internal/harness/control"
	"raftlab/linearizability"
)

// Summary is the content of run.json.
type Summary struct {
	Verdict     linearizability.Verdict `json:"verdict"`
	ExitCode    int                     `json:"exit_code"`
	Reason      string                  `json:"reason"`
	Interrupted bool                    `json:"interrupted,omitempty"`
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
	// Excuses lists the failures that were tolerated or made inconclusive, each with its cause.
	Excuses []Excuse `json:"excuses,omitempty"`
	// WarningKinds has, for each warning of an excuse, a text that is equal for the same cause and reason in any run.
	WarningKinds map[string]string `json:"warning_kinds,omitempty"`
	// Overlaps lists the pairs of faults that the schedule planned to be in force together.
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

// Timeline returns what the lab has done during the run.
func (s Summary) Timeline() Timeline { return TimelineOf(s.Faults...) }

// Served summarizes the operations of clients over the whole run. LongestGap is the longest outage: a time in which the store
// acknowledged no write, with or without a majority.
type Served struct {
	Median     time.Duration `json:"p50_ns"`
	P99        time.Duration `json:"p99_ns"`
	LongestGap time.Duration `json:"longest_gap_ns"`
	GapFrom    time.Duration `json:"gap_from_ns"`
}

// Nothing is the verdict of a check that does not apply to the run.
const Nothing = linearizability.Verdict("NOTHING")

// Excuse records a violation that didn't fail its check, and why the system may not be at fault.
type Excuse struct {
	Cause  string           `json:"cause"` // the same text in each run
	Check  string           `json:"check"`
	Node   string           `json:"node,omitempty"`
	During control.Interval `json:"during,omitzero"` // of what was excused; zero if the lab does not know it
	Quote  string           `json:"quote"`           // what was excused
	// Verdict is what has become of the FAIL. It is PASS if the failure does not count.
	Verdict linearizability.Verdict `json:"verdict"`
	Warning string                  `json:"warning,omitempty"` // the sentence that it has added to Summary.Warnings
	More    int                     `json:"more,omitempty"`    // the number of further ones, which have no entry of their own
}

func (e Excuse) String() string {
	text := e.Quote
	if e.During.From > 0 {
		text = fmt.Sprintf("at %v, %s", humanize.Duration(e.During.From), text)
	}
	if e.More > 0 {
		return fmt.Sprintf("%s (%s; %s more like this)", text, e.Cause, humanize.Thousands(e.More))
	}
	return fmt.Sprintf("%s (%s)", text, e.Cause)
}

// Label returns the status word that introduces the excuse.
func (e Excuse) Label() string {
	if e.Verdict == linearizability.Pass || e.Verdict == Nothing {
		return "expected"
	}
	return "inconclusive"
}

// Overlap says that the fault with the number Inner was planned to begin while the fault Outer was in force.
type Overlap struct {
	Outer int `json:"outer"`
	Inner int `json:"inner"`
	// MissedBy is the time from the heal of one fault until the other took effect. It is zero if both were in force together.
	MissedBy time.Duration `json:"missed_by_ns,omitempty"`
}

// Decision is the moment at which a run began to end early, because a check had failed.
type Decision struct {
	At    time.Duration `json:"at_ns"`
	Check string        `json:"check"`
}

// Halt is the early end of a run in virtual time, after an interrupt or a busy loop: the lab has killed all nodes and clients at once.
type Halt struct {
	At   time.Duration `json:"at_ns"`
	Loop string        `json:"loop,omitempty"` // names the process that was computing without a wait, if any
	// Computed is the CPU time of that loop. It is zero for an image.
	Computed time.Duration `json:"computed_ns,omitempty"`
	Endless  bool          `json:"endless,omitempty"` // the loop has ended the run
}

// Obstacle is a machine-readable reason why a run has no verdict.
type Obstacle string

// ClientProgram means that the client program gave no valid answers in time.
const ClientProgram Obstacle = "client-program"

// WrongDescription means that the replies of the nodes do not fit what the user has said about them.
const WrongDescription Obstacle = "wrong-description"

// LostNode means that virtual time could not continue a node, as after a loop that hardly lets the clock advance, or that its status hangs.
const LostNode Obstacle = "lost-node"
