package anomaly

import (
	"cmp"
	"fmt"
	"slices"

	"raftlab/chaos/internal/humanize"
	"raftlab/internal/harness/monitoring"
	"raftlab/internal/sets"
	"raftlab/linearizability"
	"raftlab/linearizability/loss"
)

// This file tells in which situation a reply has missed a write, such as at a deposed leader.

// MissOf returns the wrong reply of a violation and the acknowledged write that it missed, if the violation is of that kind. It relies on
// the order in which each pattern lists its operations.
func (t *Trace) MissOf(v Violation) (m loss.Miss, isMiss bool) {
	ids := v.Operations
	if len(ids) < 2 {
		return m, false
	}
	m.Wrong = t.ByID[ids[0]]
	m.Proof = t.ByID[ids[1]]
	last := t.ByID[ids[len(ids)-1]]

	switch v.Pattern {
	case linearizability.StaleRead, linearizability.ResurrectedWrite, linearizability.DoubleSwap:
	case linearizability.LostWrite, linearizability.WrongRefusal:
		if !m.Proof.Before(&m.Wrong) {
			m.Proof = last
		}
	case linearizability.PhantomFailure: // with three operations, a value is gone, and the checker suspects a failed delete
		if len(ids) < 3 {
			return m, false
		}
		m.Proof = last
	default:
		return m, false
	}

	m.Write = t.WriteOf(m.Proof)
	isRegister := isRead(m.Wrong) || m.Wrong.Kind == linearizability.CAS
	return m, isRegister
}

// WriteOf returns the write whose value a read has returned. For any other operation, it returns that operation.
func (t *Trace) WriteOf(read operation) operation {
	if !isRead(read) || read.Got == nil {
		return read
	}
	for _, op := range t.ByKey[read.Key] {
		if !isRead(op) && loss.Left(op) == loss.Left(read) {
			return op
		}
	}
	return read
}

// Comeback returns an operation that saw the missed value after the wrong read, and in its term. Another term does not count, because its
// leader may have another log. The same node comes first.
func (t *Trace) Comeback(m loss.Miss) (back operation, cameBack bool) {
	for _, op := range loss.Sightings(t.ByKey[m.Write.Key], m.Write) {
		switch {
		case !isRead(m.Wrong) || !m.Wrong.Before(&op) || t.StatusAfter(op).Term != t.StatusAfter(m.Wrong).Term:
		case t.Server(op) == t.Server(m.Wrong):
			return op, true
		case !cameBack:
			back, cameBack = op, true
		}
	}
	return back, cameBack
}

// contested reports whether the term of an operation had two leaders. Their replies then disagree even if reads are implemented
// correctly.
func (t *Trace) contested(op operation) bool {
	first := t.LeaderOf(t.StatusAfter(op).Term)
	return slices.ContainsFunc(t.Elections, func(e monitoring.Election) bool { return e.Term == first.Term && e != first })
}

// readAtDeposedLeader reports whether a leader missed a write of a later term. If it still acknowledges writes too, its reads are not the bug.
func (t *Trace) readAtDeposedLeader(m loss.Miss) bool {
	term := t.StatusBefore(m.Wrong).Term
	superseded := t.LeaderAt(m.Wrong.Return).Term > term && t.StatusAfter(m.Proof).Term > term
	if !isRead(m.Wrong) || !superseded || !t.CalledLeader(m.Wrong) {
		return false
	}

	_, splitBrain := t.writeAfterDeposal(term)
	return !splitBrain
}

// writeAtDeposedLeader reports whether a deposed leader acknowledged a write that is lost. It needs a reply that cannot be stale,
// because the successor may have committed the write.
func (t *Trace) writeAtDeposedLeader(m loss.Miss) bool {
	if t.isUnseenDeposedWrite(m.Wrong) {
		return true
	}

	inSuccessorsTerm := !t.Outdated(m.Wrong) && t.StatusBefore(m.Wrong).Term <= t.StatusAfter(m.Write).Term
	current := !isRead(m.Wrong) || t.LedThroughout(m.Wrong) && !t.precedesWrites(m.Wrong)
	return t.isUnseenDeposedWrite(m.Write) && inSuccessorsTerm && !t.RefusalExplains(m) && (current || t.lost(m))
}

// isUnseenDeposedWrite reports whether a leader took a write, and acknowledged it as it learned of its successor, and no client ever saw the value.
func (t *Trace) isUnseenDeposedWrite(op operation) bool {
	term := t.StatusBefore(op).Term
	successor := t.LeaderAt(op.Return)
	deposed := successor.Term > term && successor.Node != t.Server(op) && t.StatusAfter(op).Term > term

	return loss.Wrote(op) && deposed && t.CalledLeader(op) && len(loss.Sightings(t.ByKey[op.Key], op)) == 0
}

// readAtNewLeader reports whether a new leader missed a write of an earlier term, before it had committed one of its own.
func (t *Trace) readAtNewLeader(m loss.Miss) bool {
	_, cameBack := t.Comeback(m)
	term := t.StatusAfter(m.Wrong).Term
	elected := t.LeaderOf(term).Node != "" && t.StatusBefore(m.Proof).Term < term
	isEarly := isRead(m.Wrong) && elected && !t.contested(m.Wrong) && t.precedesWrites(m.Wrong)

	// If replicas differ, another node may return a write that the leader has lost.
	return isEarly && (t.HadWrite(m) || cameBack && t.Divergence() == nil)
}

// HadWrite reports whether the node that missed a write has shown later that it was in its log.
func (t *Trace) HadWrite(m loss.Miss) bool {
	back, cameBack := t.Comeback(m)
	return cameBack && t.Server(back) == t.Server(m.Wrong) || t.inherited(m)
}

// inherited reports whether the leader of the wrong read had the missed write in its log, although clients have replaced the value since.
// This is so if it has a later entry of the same term: see the Log Matching Property in Figure 3 of the paper.
func (t *Trace) inherited(m loss.Miss) bool {
	return t.Divergence() == nil && slices.ContainsFunc(t.Operations, func(read operation) bool {
		if !isRead(read) || read.Got == nil || !m.Wrong.Before(&read) || t.StatusAfter(read).Term != t.StatusAfter(m.Wrong).Term {
			return false
		}

		later := t.WriteOf(read)
		return m.Proof.Before(&later) && t.StatusAfter(later).Term == t.StatusBefore(m.Write).Term
	})
}

// precedesWrites reports whether no write of the operation's term had been acknowledged at its call.
func (t *Trace) precedesWrites(op operation) bool {
	term := t.StatusAfter(op).Term
	if t.firstWrites == nil {
		t.findFirstWrites()
	}

	first, written := t.firstWrites[term]
	return !written || !first.Before(&op)
}

func (t *Trace) findFirstWrites() {
	t.firstWrites = map[uint64]operation{}
	for _, op := range t.Operations {
		term := t.StatusBefore(op).Term
		first, known := t.firstWrites[term]
		if loss.Wrote(op) && (!known || op.Return < first.Return) {
			t.firstWrites[term] = op
		}
	}
}

// readAtLeader reports whether a leader showed a write of its own term only some time after the acknowledgement.
func (t *Trace) readAtLeader(m loss.Miss) bool {
	_, cameBack := t.Comeback(m)
	ownWrite := loss.Wrote(m.Proof) && t.StatusBefore(m.Proof).Term == t.StatusBefore(m.Wrong).Term

	return cameBack && ownWrite && t.LedThroughout(m.Wrong) && !t.Outdated(m.Wrong) && !t.contested(m.Wrong)
}

// readAtFollower reports whether a read at a follower missed a write that a later read there showed. Another node may have served both:
// see OnlyFollowersAreStale.
func (t *Trace) readAtFollower(m loss.Miss) bool {
	back, cameBack := t.Comeback(m)
	follows := t.StatusBefore(m.Wrong).Role == followerRole && t.StatusAfter(m.Wrong).Role == followerRole
	leaderIsSound := !t.Outdated(m.Wrong) && !t.contested(m.Wrong) && !t.precedesWrites(m.Wrong)

	return cameBack && t.Server(back) == t.Server(m.Wrong) && follows && leaderIsSound
}

// readAlone reports whether one read is all that is wrong: no other reply has its old value, and later ones show the missed write.
func (t *Trace) readAlone(m loss.Miss) bool {
	old, _ := loss.Found(m.Wrong)
	isOnlyMiss := loss.MayBeStale(m.Wrong) && len(loss.SeenAfter(t.ByKey[m.Proof.Key], m.Proof, old)) == 1
	isUndamaged := !t.contested(m.Wrong) && t.Divergence() == nil

	return isOnlyMiss && isUndamaged && len(loss.SeenAfter(t.ByKey[m.Wrong.Key], m.Wrong, loss.Left(m.Write))) > 0
}

// lost reports whether package loss finds that the write is lost, given who led when.
func (t *Trace) lost(m loss.Miss) bool {
	return m.IsLoss(t.ByKey[m.Wrong.Key], loss.Cluster{
		IsCurrent: func(op operation) bool {
			return t.StatusBefore(op).Term > t.StatusBefore(m.Proof).Term && t.atCurrentState(op)
		},
		MayBeLogged: t.MayBeLogged,
		HasDiverged: func() bool { return t.Divergence() != nil },
	})
}

// atCurrentState reports whether the current leader answered after it had applied an entry of its own term, and thus all earlier ones.
func (t *Trace) atCurrentState(op operation) bool {
	if !t.LedThroughout(op) || t.Outdated(op) {
		return false
	}

	elected := t.LeaderAt(op.Call).At
	return op.Swapped || slices.ContainsFunc(t.Operations, func(read operation) bool {
		earlier := read.Call > elected && read.Before(&op) && t.Server(read) == t.Server(op)
		return earlier && isRead(read) && read.Got != nil && t.WriteOf(read).Call > elected
	})
}

// BlameStaleRead reinterprets an apparently lost write as a single stale read, if that explains the history too. Otherwise it returns v.
//
// Suppose that the put X overlaps the put Y, or has an unknown outcome. After Y, one read returns X, and all later reads return Y. The
// checker trusts that read, and concludes that X is lost. But in the order X, Y, only that read is wrong.
func (t *Trace) BlameStaleRead(v Violation) Violation {
	m, isMiss := t.MissOf(v)
	current, shown := loss.Found(m.Wrong)
	if !isMiss || !shown || loss.Replaced(t.ByKey[v.Key], m.Write, m.Wrong) {
		return v
	}

	// The last two sightings tell whether exactly one came after a proof.
	sightings := sets.Filter(t.ByKey[v.Key], func(op operation) bool { return loss.Saw(op, loss.Left(m.Write)) })
	slices.SortStableFunc(sightings, func(a, b operation) int { return cmp.Compare(a.Call, b.Call) })
	sightings = sightings[max(0, len(sightings)-2):]

	for _, proof := range slices.Backward(t.ByKey[v.Key]) {
		if !proof.Before(&m.Wrong) || !loss.Shows(proof, current) {
			continue
		}
		suspects := sets.Filter(sightings, func(op operation) bool { return proof.Before(&op) })
		if len(suspects) != 1 || !loss.MayBeStale(suspects[0]) {
			continue
		}

		stale := suspects[0]
		later := loss.SeenAfter(t.ByKey[stale.Key], stale, current)
		if len(later) == 0 || len(later) == 1 && loss.MayBeStale(later[0]) { // either of the two reads may be the stale one
			return v
		}

		v.At = stale.Return
		v.Pattern = linearizability.StaleRead
		v.Operations = []int64{stale.ID, proof.ID}
		v.Sentence = fmt.Sprintf("%s although %s %v before it began, and later reads agree with that",
			stale.Says(), proof.Says(), humanize.Duration(stale.Call-proof.Return))
		return v
	}
	return v
}
