package diagnosis

import (
	"slices"
	"time"

	"raftlab/chaos/internal/judge/anomaly"
	"raftlab/internal/harness/monitoring"
	"raftlab/linearizability/loss"
)

// This file tells in which situation a store without a status has served a stale read. It rests on the history, the faults, and the leaders
// that the lab has inferred. These may be wrong, so they shape only the story, and never the identity of a finding.

// earlyMax is the longest time after an election in which a read counts as early.
const earlyMax = time.Second

// inferSymptom returns the symptom of a miss, or nothing.
func (t *trace) inferSymptom(m loss.Miss) anomaly.Symptom {
	switch elected, isEarly := t.electionBefore(m); {
	case t.readAtIsolatedLeader(m):
		return anomaly.DeposedRead
	case isEarly && t.heldSince(elected, m):
		return anomaly.NewLeaderRead
	}
	return ""
}

// inferredElections returns those that the logs, the writes or a plan have shown, by time.
func (t *trace) inferredElections() []monitoring.Election {
	return anomaly.NewTrace(anomaly.Run{Timeline: t.Run.Timeline, Samples: t.Inferred}).Elections
}

// inferredLeaderAt returns the last election until a time, or the zero value.
func (t *trace) inferredLeaderAt(at time.Duration) (latest monitoring.Election) {
	for _, e := range t.inferredElections() {
		if e.At <= at {
			latest = e
		}
	}
	return latest
}

// readAtIsolatedLeader reports whether a former leader answered a read while it was cut off, and missed a write of its successor. If it
// acknowledged writes too, its reads are not the bug.
func (t *trace) readAtIsolatedLeader(m loss.Miss) bool {
	node := t.Server(m.Wrong)
	healed := t.IsolatedUntil(m.Wrong)
	if !isRead(m.Wrong) || healed < m.Wrong.Return {
		return false
	}

	elections := slices.DeleteFunc(t.inferredElections(), func(e monitoring.Election) bool { return e.At > m.Proof.Return+sampleLag })
	n := len(elections)
	isSuperseded := n >= 2 && elections[n-2].Node == node && elections[n-1].Node != node
	writesAlone := func(op operation) bool {
		return loss.Wrote(op) && t.Server(op) == node && t.IsolatedUntil(op) == healed && op.Return < healed
	}
	return isSuperseded && !slices.ContainsFunc(t.Run.Operations, writesAlone)
}

// electionBefore returns the election of the node with the wrong read, if it came after the missed write, and no write lies between it and
// the read.
func (t *trace) electionBefore(m loss.Miss) (e monitoring.Election, isEarly bool) {
	e = t.inferredLeaderAt(m.Wrong.Return + sampleLag)
	isRecent := m.Proof.Return < e.At && m.Wrong.Return-e.At <= earlyMax
	liesBetween := func(op operation) bool { return loss.Wrote(op) && op.Call > e.At && op.Before(&m.Wrong) }
	return e, isRead(m.Wrong) && e.Node == t.Server(m.Wrong) && isRecent && !slices.ContainsFunc(t.Run.Operations, liesBetween)
}

// heldSince reports whether a new leader had the missed write in its log: while it still leads, it returns this write, or a later one of
// the same predecessor. That rules out a lost write.
func (t *trace) heldSince(elected monitoring.Election, m loss.Miss) bool {
	predecessor := t.inferredLeaderAt(m.Proof.Return)
	var inherited []operation
	for _, op := range t.Run.Operations {
		if op.ID == m.Write.ID || loss.Wrote(op) && m.Proof.Before(&op) && op.Return < elected.At && t.inferredLeaderAt(op.Return) == predecessor {
			inherited = append(inherited, op)
		}
	}

	return slices.ContainsFunc(inherited, func(write operation) bool {
		return slices.ContainsFunc(loss.Sightings(t.ByKey[write.Key], write), func(op operation) bool {
			return m.Wrong.Before(&op) && t.Server(op) == elected.Node && t.inferredLeaderAt(max(op.Return, elected.At)) == elected
		})
	})
}
