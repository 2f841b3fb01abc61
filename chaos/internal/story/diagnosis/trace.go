package diagnosis

import (
	"slices"
	"sort"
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

// isUndisturbed reports whether there was no fault and no election between two times, and the replicas never differed.
func (t *trace) isUndisturbed(from, to time.Duration) bool {
	_, _, hasRivals := t.rivals(to)
	lasts := func(e event) bool { return e.Name != "" && !e.IsIdle && e.Overlaps(from, to) }
	hasFault := t.FaultBegan(from, to) || slices.ContainsFunc(t.events, lasts)

	return !hasFault && t.LeaderAt(from) == t.LeaderAt(to) && !hasRivals && t.Divergence() == nil
}

// missesOwnWrite reports whether the leader missed a write that it had acknowledged, before any fault or change of the leader. Unlike
// readAtLeader, it needs no roles: a node that has acknowledged all writes so far has forwarded none.
func (t *trace) missesOwnWrite(m loss.Miss) bool {
	node := t.Server(m.Wrong)
	calm := !slices.ContainsFunc(t.Scheduled, func(f fault.Record) bool { return f.From <= m.Wrong.Return })
	oneTerm := t.StatusBefore(m.Proof).Term == t.StatusAfter(m.Wrong).Term

	isWriteElsewhere := func(op operation) bool { return loss.Wrote(op) && op.Call <= m.Wrong.Return && t.Server(op) != node }
	isLeader := t.LedThroughout(m.Wrong) || len(t.Reports) == 0 && !slices.ContainsFunc(t.Run.Operations, isWriteElsewhere)

	return loss.Wrote(m.Proof) && isRead(m.Wrong) && t.Server(m.Proof) == node && isLeader && calm && oneTerm
}

// appliesLate reports whether the reads that missed a write at one node, in one term, fit only a state machine that lags behind the
// acknowledgements. A dropped write never shows, and a cache or an old copy also misses writes that are known to be applied.
func (t *trace) appliesLate(m loss.Miss) (isShownLater bool) {
	for _, other := range t.ReadsThatMissAWrite() {
		isAlike := t.Server(other.Wrong) == t.Server(m.Wrong) && t.StatusBefore(other.Write).Term == t.StatusBefore(m.Wrong).Term
		if !isAlike || t.Outdated(other.Wrong) {
			continue
		}
		if t.wasApplied(other) {
			return false
		}

		later := loss.SeenAfter(t.ByKey[other.Wrong.Key], other.Wrong, loss.Left(other.Write))
		isShownLater = isShownLater || slices.ContainsFunc(later, isRead)
	}
	return isShownLater
}

// wasApplied reports whether a reply had shown, before the wrong read began, that the missed write or a later one was applied. A state
// machine applies its log in order, and only the state machine knows whether a compare-and-set succeeds.
func (t *trace) wasApplied(m loss.Miss) bool {
	ops := t.Run.Operations
	first := sort.Search(len(ops), func(i int) bool { return ops[i].Call >= m.Write.Call })

	for _, op := range ops[first:] {
		if op.Call > m.Wrong.Call {
			break
		}

		shown := t.WriteOf(op)
		showsState := op.Swapped || isRead(op) && !isRead(shown) && t.Server(op) == t.Server(m.Wrong)
		if showsState && op.Before(&m.Wrong) && (shown.ID == m.Write.ID || m.Write.Before(&shown)) {
			return true
		}
	}
	return false
}

func end(op operation) time.Duration { return max(op.Call, op.Return) }

func succeeded(op operation) bool { return op.Outcome == linearizability.OK }

func isRead(op operation) bool { return op.Kind == linearizability.Get }
