// Package anomaly classifies the violations in a history of registers, and identifies stalls.
//
//	report := linearizability.Check(ctx, run.Operations, linearizability.Options{})
//	for _, v := range anomaly.Separate(ctx, run, report) {
//		fmt.Println(v.Symptom, v.Operations) // stale-read-at-deposed-leader [17 12]
//	}
//
// The checker names one violation for each key. This package adds what the statuses and the faults show, such as who led when, to give
// each violation a [Symptom] and its guilty operations. So a stale read hides no lost write, and two bugs give two findings. Whether a
// write is lost is decided by package loss.
//
// Nothing here changes a verdict, or reads a file. Symptoms appear in users' known.yml, so their names must not change.
//
// The files use these terms:
//
//   - A miss is a reply that doesn't reflect an acknowledged write. Either the read was stale, or the write is lost.
//   - A signature is the test that recognizes one symptom in a miss.
//   - To set a reply aside is to treat its outcome as unknown, so that the next linearizability check finds a different violation.
//   - The server of an operation is the node that was asked, unless the client has named another one. It may have passed the request on.
//   - A sample is one polled status of a node.
//   - A reign is one leader's time in office under a plan of package chain.
//
// Start with [Separate]. A [Trace] answers its questions about leaders and faults, and package diagnosis tells its story from the same one.
package anomaly

import (
	"time"

	"raftlab/chaos/internal/record"
	"raftlab/chaos/internal/record/records"
	"raftlab/internal/harness/monitoring"
	"raftlab/linearizability"
)

type operation = linearizability.Operation

func end(op operation) time.Duration { return max(op.Call, op.Return) }

func succeeded(op operation) bool { return op.Outcome == linearizability.OK }

func isRead(op operation) bool { return op.Kind == linearizability.Get }

// Run is the part of a record that this package reads. All times are on the clock of its history.
type Run struct {
	record.Timeline
	Operations []operation // ServedBy counts only if it is the name of a node
	Samples    map[string][]monitoring.Sample
	Logs       map[string][]records.LogLine // only Identify needs them
}

// Violation is one anomaly in a run. Its Explanation lists the operations that prove it, starting with the wrong reply.
type Violation struct {
	Symptom Symptom       // may be empty
	At      time.Duration // from when on the record proves it; zero if unknown
	Key     string
	linearizability.Explanation
}

// Symptom is a kind of violation. Those of a history appear in users' known.yml, so their names must not change.
type Symptom string

// The symptoms of a history. Separate also returns the patterns of values that no successful write explains.
const (
	StaleRead     Symptom = Symptom(linearizability.StaleRead) // the class of the next four, and the symptom if no role is known
	DeposedRead   Symptom = "stale-read-at-deposed-leader"
	NewLeaderRead Symptom = "stale-read-at-new-leader"
	LeaderRead    Symptom = "stale-read-at-leader"
	FollowerRead  Symptom = "stale-read-at-follower"
	DeposedWrite  Symptom = "lost-write-at-deposed-leader"
	LostWrite     Symptom = Symptom(linearizability.LostWrite)
	RefusedWrite  Symptom = Symptom(linearizability.PhantomFailure)
	MissedWrite   Symptom = "missed-write"       // the record does not show whether the read was stale or the write is lost
	Conflict      Symptom = "conflicting-writes" // no stale read explains it, but the record shows no single lost write
	Unordered     Symptom = Symptom(linearizability.Unordered)
)

// The symptoms of other checks.
const (
	TwoLeaders Symptom = "two-leaders"
	TwoVotes   Symptom = "two-votes"
	Diverged   Symptom = "diverged-replicas"
	LostEntry  Symptom = "lost-entry"
	NoMajority Symptom = "commit-without-majority"
	CommitFell Symptom = "commit-fell"
	TermFell   Symptom = "term-fell"
	Crashed    Symptom = "crashed"
	Stalled    Symptom = "stalled"
)

// Class returns the symptom without the role of the node, such as StaleRead for DeposedRead. The history alone proves the class, whereas
// the role comes from samples, and can differ between runs of the same bug.
func (s Symptom) Class() Symptom {
	switch s {
	case DeposedRead, NewLeaderRead, LeaderRead, FollowerRead:
		return StaleRead
	case DeposedWrite:
		return LostWrite
	}
	return s
}

// Independent reports whether the symptom points to a separate bug, rather than being a possible consequence of another violation in the
// run.
func (s Symptom) Independent() bool { return s.Class() == StaleRead || s == DeposedWrite }

// Loses reports whether a write is gone for good.
func (s Symptom) Loses() bool { return s == LostWrite || s == DeposedWrite }

// Vague reports whether the symptom says too little to tell bugs apart.
func (s Symptom) Vague() bool { return s == MissedWrite || s == Unordered || s == Conflict }

// Explains reports whether the bug behind a precise symptom of a history can cause a vague one too.
func (s Symptom) Explains(vague Symptom) bool {
	return s != "" && !s.Vague() && vague.Vague() && (vague != Conflict || s.Loses())
}
