package liveness

import (
	"slices"
	"strings"
	"time"

	"raftlab/harness/workload"
	"raftlab/internal/harness/control"
	"raftlab/internal/history/calls"
	"raftlab/linearizability"
)

// Symptom is a kind of stall. It appears in users' known.yml, so its name must not change.
type Symptom string

const (
	NoLeader         Symptom = "no-leader"
	EndlessElections Symptom = "endless-elections"
	NoCommit         Symptom = "no-commit"
	NoRead           Symptom = "no-read"
	UnservedClient   Symptom = "unserved-client"
	RefusedCommand   Symptom = "refused-command"
	StuckFollower    Symptom = "stuck-follower"
)

var symptomWords = map[Symptom]string{
	NoLeader:         "no leader",
	EndlessElections: "endless elections",
	NoCommit:         "no write",
	NoRead:           "no read",
	UnservedClient:   "an unserved client",
	RefusedCommand:   "a refused command",
	StuckFollower:    "a stuck follower",
}

// Words returns a phrase such as "no leader".
func (s Symptom) Words() string { return symptomWords[s] }

// stormTermMax is the average length of a term below which elections count as an election storm. It's far below the usual election
// timeouts, which begin at 150 ms.
const stormTermMax = 40 * time.Millisecond

// IsStorm reports whether terms have followed each other too fast for an election timeout between them.
func IsStorm(terms uint64, within time.Duration) bool { return terms > uint64(within/stormTermMax) }

// Stall is a violation of the rule of progress.
type Stall struct {
	control.Interval
	Check     string   `json:"check"` // that has failed because of it
	Symptom   Symptom  `json:"symptom"`
	Sentence  string   `json:"sentence"`
	Connected []string `json:"connected,omitempty"` // the voters that could reach a majority
	Follower  string   `json:"follower,omitempty"`  // a connected node that was behind its leader, and applied nothing
	Command   string   `json:"command,omitempty"`   // such as "add n3"
	Flood     *Flood   `json:"flood,omitempty"`     // nil unless the wait has used up its bound in messages
	// Beside lists the optional guarantees, such as availability during a partial partition, that make this stall a violation.
	Beside []Promise `json:"beside,omitempty"`
	// Refused means that the writes of NoCommit were refused, although the majority had a leader.
	Refused bool `json:"refused,omitempty"`

	// State, Error and Errors distinguish stalls that have the same symptom but different causes. anomaly.Identify sets them.
	State  string   `json:"state,omitempty"`  // the role of the stuck node, or the refused command
	Error  string   `json:"error,omitempty"`  // the words of the log line that names the stall
	Errors []string `json:"errors,omitempty"` // those of each error line around it
}

// RefusedWrites is the Kind of a NoCommit stall in which the leader rejected the writes. That points to a different bug than a leader
// that accepts writes and can't replicate them.
const RefusedWrites = "refused-writes"

// Kind returns the name of the stall in a finding: its symptom, or RefusedWrites.
func (s Stall) Kind() string {
	if s.Refused {
		return RefusedWrites
	}
	return string(s.Symptom)
}

// CommandName returns the first word of Command, or nothing.
func (s Stall) CommandName() string {
	name, _, _ := strings.Cut(s.Command, " ")
	return name
}

var plainWrites = []linearizability.Kind{
	linearizability.Put, workload.Append, workload.Add, workload.Enqueue, workload.Change, workload.Grant, calls.Update,
}

// IsWrite reports whether an operation is a write that a working store has no reason to refuse, unlike a transaction.
func IsWrite(op *linearizability.Operation) bool { return slices.Contains(plainWrites, op.Kind) }

// IsRead reports whether an operation is a read that a working store has no reason to refuse.
func IsRead(op *linearizability.Operation) bool {
	return op.Kind == linearizability.Get || op.Kind == workload.Read || op.Kind == calls.Query
}

// NeedsNoMajority reports whether an operation can succeed at a node that is cut off: a stale read, or a watch while its stream is open.
func NeedsNoMajority(op *linearizability.Operation) bool {
	return op.Kind == workload.Watch || op.Kind == calls.QueryStale
}

// Hangs reports whether an operation timed out, rather than being refused. Half of the timeout is enough, because a client program gives
// up before the lab's own deadline.
func Hangs(op *linearizability.Operation, timeout time.Duration) bool {
	return op.Outcome != linearizability.OK && !op.Starting && op.Return-op.Call >= timeout/2
}
