package diagnosis

import (
	"slices"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/judge/anomaly"
	"raftlab/harness"
	"raftlab/internal/harness/monitoring"
	"raftlab/linearizability/loss"
)

// hints says what the user can declare or add, so that the lab can tell more.
func (c *incident) hints(hasCause bool) (hints []string) {
	if c.usesRaft() {
		hints = c.raftHints(hasCause)
	}

	switch {
	case c.Exit != nil && c.Exit.MayBeDeliberate() && !hasCause:
		hints = append(hints, "If the node exits on purpose, declare its last line with --exits or exits in x-raftlab. "+
			"A crash loop still fails.")
	case c.Exit == nil && c.Symptom == anomaly.Crashed:
		hints = append(hints, "If the line is not a bug, declare it with --harmless or harmless in x-raftlab.")
	case len(c.Reports) == 0 && len(hints) == 0:
		hints = append(hints, "The client has no status operation, so the events show no roles, terms or indexes.")
	}
	return hints
}

// raftHints says what would decide between the possible causes, and which correct stores show the same.
func (c *incident) raftHints(hasCause bool) (hints []string) {
	lacks := func(has func(harness.Status) bool) bool {
		return !slices.ContainsFunc(c.Reports, func(s monitoring.Sample) bool { return has(*s.Status) })
	}

	switch {
	case c.rival.Term > 0 && !hasCause:
		hints = append(hints, "If a term may have several leaders by design, as in openraft, report term * N + leader id as the term, "+
			"with N greater than any ID.")
		if lacks(func(s harness.Status) bool { return s.Vote != nil }) {
			hints = append(hints, "Adding vote to the status would show whether a node voted twice.")
		}
	case hasCause:
	case c.duplicate != nil && c.duplicate.Trail.Len() < 2:
		hints = append(hints, "The client sent this write once, so a node has forwarded, proposed or applied it twice.")
	case c.duplicate != nil:
	case c.Symptom == anomaly.DeposedRead && c.missed != nil && c.outlastedTerm(c.missed.Wrong):
		hints = append(hints, "The read ended only when its node could have learned of the new leader. Candidates: a read in the log got "+
			"the result of another entry at its index, a waiting read survived the end of its term, or a lease lasted too long.")
	case c.Symptom == anomaly.FollowerRead && !c.followerServed:
		hints = append(hints, "The read was sent to a follower, but the leader may have served it. Candidates: followers read their local "+
			"state, or the leader's own reads are stale, for example because of a cache.")
	case c.Symptom == anomaly.LeaderRead:
		hints = append(hints, "The leader had the write, so its reads don't use its latest state. Candidates: a cache, an old copy of the "+
			"state, or an acknowledgement before the write is applied.")
	case len(c.Reports) == 0 && c.missed != nil && !c.Symptom.Loses() && c.followsElection(*c.missed):
		hints = append(hints, "The read came right after an election. Candidates: the new leader serves reads before it knows what is "+
			"committed, or it was elected without the write. A status with role and term would tell more.")
	case c.Stall != nil && len(c.Reports) > 0 && slices.ContainsFunc(c.Stall.Connected, c.isSilentSinceRestart):
		hints = append(hints, "A node has reported no status since it restarted. If it is just slow to start, raise --recovery.")
	case c.Symptom == anomaly.RefusedWrite && c.isRefusedSwap():
	case c.Symptom == anomaly.RefusedWrite && c.isDescribed():
		hints = append(hints, "If the write can still take effect after such a reply, remove it from not-executed.")
	case c.Symptom == anomaly.RefusedWrite:
		hints = append(hints, "A client may report failed only if the write can never take effect; otherwise the outcome is unknown.")
	case c.missed != nil && c.RefusalExplains(*c.missed):
		hints = append(hints, "A leader rejected another write to this key. If that took effect, its outcome must be unknown.")
	case c.missed != nil && len(c.Reports) == 0 && !c.Symptom.Loses():
		hints = append(hints, "A status with role and term would tell a stale read from a lost write.")
	case c.missed != nil && !c.FaultBegan(0, c.At) && c.isUndisturbed(c.missed.Write.Call, c.At):
		hints = append(hints, "No "+c.visibleDisturbances()+" came between the write and the wrong reply. "+candidatesWithoutFaults(c.missed.Wrong))
	case !slices.Contains(damage, c.Symptom):
	case c.divergedAtSnapshot() != "":
		hints = append(hints, c.divergedAtSnapshot()+" had a new snapshot, or had restarted from one, when its state first differed. "+
			"Check that a snapshot holds the whole state, and that restoring it replaces the old state.")
	case c.missed != nil && c.acknowledgedUnapplied(c.missed.Write):
		hints = append(hints, "The leader's applied index did not move during this write, so it acknowledged the write before applying it. "+
			"Check that it waits for the commit.")
	case lacks(func(s harness.Status) bool { return s.Hash != "" }):
		fields := "hash"
		if lacks(func(s harness.Status) bool { return s.Applied > 0 }) {
			fields = "applied and hash"
		}
		hints = append(hints, "Adding "+fields+" to the status would show which replica diverges first, and when.")
	case lacks(func(s harness.Status) bool { return s.LastIndex > 0 }):
		fields := "last_index"
		if lacks(func(s harness.Status) bool { return s.Commit > 0 }) {
			fields = "commit and last_index"
		}
		hints = append(hints, "Adding "+fields+" to the status would show whether a log loses a committed entry.")
	}
	return hints
}

// visibleDisturbances names what the record of a run can rule out. If it names no leader, it doesn't show elections either.
func (t *trace) visibleDisturbances() string {
	if len(t.Elections) == 0 {
		return "fault"
	}
	return "fault or election"
}

// candidatesWithoutFaults says where a healthy cluster can go wrong between a write and a later operation.
func candidatesWithoutFaults(wrong operation) string {
	if isRead(wrong) {
		return "Candidates: the write is applied wrongly, late or not at all, or reads use a cache or an old copy of the state."
	}
	return "Candidates: the compare-and-set compares wrongly or outside the state machine, or the write was not applied."
}

// isRefusedSwap reports whether the refused write is a compare-and-set that found another value. No client can have misread that reply.
func (c *incident) isRefusedSwap() bool {
	write, isRefusal := c.RefusalOf(c.Violation.Violation)
	return isRefusal && succeeded(write)
}

// acknowledgedUnapplied reports whether the leader had the same applied index before a write and after its acknowledgement.
func (t *trace) acknowledgedUnapplied(write operation) bool {
	before, after := t.reportsAround(t.Server(write), write.Call, write.Return)
	isSampled := loss.Wrote(write) && t.LedThroughout(write) && before != nil && after != nil
	return isSampled && before.Status.Applied > 0 && before.Status.Applied == after.Status.Applied
}

func (t *trace) followsElection(m loss.Miss) bool {
	_, isEarly := t.electionBefore(m)
	return isEarly
}

// isSilentSinceRestart reports whether the last status of a node in a stall is older than a restart. A node that opens its port before
// it replays its log looks like one that hangs.
func (c *incident) isSilentSinceRestart(node string) bool {
	_, reported := c.LastReport(node, c.stalledUntil())
	return slices.ContainsFunc(c.Injections, func(f fault.Record) bool {
		hasEnded := f.Fault.Kind.Type().Impact.Nodes == fault.Ended && slices.Contains(f.Nodes, node)
		return hasEnded && reported <= f.To && f.To < c.stalledUntil()
	})
}

// isDescribed reports whether the field http describes the store, so that no client program is to blame.
func (c *incident) isDescribed() bool {
	return slices.ContainsFunc(c.Run.Operations, func(op operation) bool { return op.Exchange != nil })
}
