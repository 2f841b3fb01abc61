package diagnosis

import (
	"slices"

	"raftlab/chaos/internal/fault"
	"raftlab/harness"
	"raftlab/internal/harness/monitoring"
)

// hints says what would decide between the possible causes, and which correct stores show the same.
func (c *incident) hints(hasCause bool) (hints []string) {
	lacks := func(has func(harness.Status) bool) bool {
		return !slices.ContainsFunc(c.reports, func(s monitoring.Sample) bool { return has(*s.Status) })
	}

	switch {
	case c.Symptom == TwoLeaders:
		hints = append(hints, "If a term may have several leaders by design, as in openraft, report term * N + leader id as the term, "+
			"with N above all ids.")
		if lacks(func(s harness.Status) bool { return s.Vote != nil }) {
			hints = append(hints, "The field vote in the status would show whether a node has voted twice.")
		}
	case hasCause:
	case c.Stall != nil && len(c.reports) > 0 && slices.ContainsFunc(c.Stall.Connected, c.isSilentSinceRestart):
		hints = append(hints, "A node has given no status since its restart. If it only starts slowly, declare that time with --recovery.")
	case c.Symptom == RefusedWrite:
		hints = append(hints, "A client may report failed only if the write can never take effect; otherwise the outcome is unknown.")
	case c.missed != nil && c.refusalExplains(*c.missed):
		hints = append(hints, "A leader has refused another write of this key. If that took effect, its outcome must be unknown.")
	case c.missed != nil && len(c.reports) == 0 && !c.Symptom.Loses():
		hints = append(hints, "A status with role and term would tell a stale read from a lost write.")
	case !slices.Contains(damage, c.Symptom):
	case lacks(func(s harness.Status) bool { return s.Hash != "" }):
		hints = append(hints, "The fields applied and hash in the status would show which replica goes wrong first, and when.")
	case lacks(func(s harness.Status) bool { return s.LastIndex > 0 }):
		hints = append(hints, "The fields commit and last_index in the status would show whether a log loses a committed entry.")
	}
	return hints
}

// isSilentSinceRestart reports whether the last status of a node in a stall is older than a restart. A node that opens its port before
// it replays its log looks like one that hangs.
func (c *incident) isSilentSinceRestart(node string) bool {
	_, reported := c.lastReport(node, c.stalledUntil())
	return slices.ContainsFunc(c.Injections, func(f fault.Record) bool {
		hasEnded := f.Fault.Kind.Type().Impact.Nodes == fault.Ended && slices.Contains(f.Nodes, node)
		return hasEnded && reported <= f.To && f.To < c.stalledUntil()
	})
}
