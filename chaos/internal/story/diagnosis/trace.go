package diagnosis

import (
	"slices"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/judge/anomaly"
	"raftlab/internal/harness/monitoring"
	"raftlab/linearizability"
	"raftlab/linearizability/loss"
)

const leaderRole = "leader"

// trace adds to a run who led when, and the words for what the faults did.
type trace struct {
	Run
	*anomaly.Trace
	events []event // by time
}

func newTrace(run Run) *trace {
	indexed := anomaly.NewTrace(run.Observed())
	run.Operations = indexed.Operations
	run.Samples = indexed.Samples
	return &trace{Run: run, Trace: indexed, events: eventsOf(run)}
}

// Observed returns the part of the run that package anomaly reads.
func (r Run) Observed() anomaly.Run {
	return anomaly.Run{Timeline: r.Timeline, Operations: r.Operations, Samples: r.Samples, Logs: r.Logs}
}

// rivals returns the first two leaders of one term until a time.
func (t *trace) rivals(until time.Duration) (first, second monitoring.Election, found bool) {
	for _, e := range t.Elections {
		first = t.LeaderOf(e.Term)
		if e.At <= until && e.Term > 0 && first != e {
			return first, e, true
		}
	}
	return first, second, false
}

// missesOwnWrite reports whether a node missed a write that it had acknowledged, before any fault or change of the leader. Unlike
// readAtLeader, it needs no roles, and no later read.
func (t *trace) missesOwnWrite(m loss.Miss) bool {
	calm := !slices.ContainsFunc(t.Scheduled, func(f fault.Record) bool { return f.From <= m.Wrong.Return })
	oneTerm := t.StatusBefore(m.Proof).Term == t.StatusAfter(m.Wrong).Term

	return loss.Wrote(m.Proof) && isRead(m.Wrong) && t.Server(m.Proof) == t.Server(m.Wrong) && calm && oneTerm
}

func end(op operation) time.Duration { return max(op.Call, op.Return) }

func succeeded(op operation) bool { return op.Outcome == linearizability.OK }

func isRead(op operation) bool { return op.Kind == linearizability.Get }
