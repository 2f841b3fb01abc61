package diagnosis

import (
	"fmt"
	"slices"

	"raftlab/chaos/internal/judge/anomaly"
	"raftlab/harness"
	"raftlab/internal/harness/monitoring"
)

// This file tells where the states of two replicas differ.

func (c *incident) describeStates() {
	c.states = c.Divergence()
	if c.states == nil {
		return
	}

	if c.states[0].Node == c.states[1].Node {
		c.title = "A replica's data changed at the same log position"
	}
	for _, s := range c.states {
		c.prove(s.At, s.Node, "%s has hash %.16s at index %d", withRole(s.Node, *s.Status), s.Status.Hash, s.Status.Applied)
	}

	agreed := c.lastAgreement()
	c.beginAt(agreed.At)
	c.details = append(c.details, firstDifference(agreed.Status, c.states[1].Status.Applied))
	if c.Difference != "" {
		c.details = append(c.details, "at the end of the run, "+c.Difference)
	}
}

// divergedAtSnapshot returns the node whose first different state came with a snapshot, or nothing.
func (t *trace) divergedAtSnapshot() string {
	states := t.Divergence()
	if states == nil {
		return ""
	}

	for _, s := range slices.Backward(states[:]) {
		before, at := t.LastReport(s.Node, s.At-1)
		isNew := s.Status.Snapshot > max(before.Applied, before.Snapshot)
		isRestored := s.Status.Snapshot == s.Status.Applied && t.Happened(anomaly.Restarted, s.Node, at, s.At)
		if isNew || isRestored {
			return s.Node
		}
	}
	return ""
}

// firstDifference says where two replicas begin to differ. The lab samples the hashes, so it may know only a range of indexes.
func firstDifference(agreed *harness.Status, differs uint64) string {
	switch {
	case agreed == nil:
		return fmt.Sprintf("the replicas first differ at or before index %d", differs)
	case agreed.Applied+1 == differs:
		return fmt.Sprintf("the replicas first differ at index %d", differs)
	}
	return fmt.Sprintf("the replicas match at index %d, and diverge between index %d and %d", agreed.Applied, agreed.Applied+1, differs)
}

// lastAgreement returns the first sample with the last state that both replicas have had, or zero. A restarted node passes through its
// states again, so only the first report of each counts.
func (c *incident) lastAgreement() (agreed monitoring.Sample) {
	firsts := map[uint64]monitoring.Sample{}
	for _, s := range c.Reports {
		if s.At >= c.states[1].At || s.Status.Applied >= c.states[1].Status.Applied || !slices.Contains(c.nodes, s.Node) {
			continue
		}

		first, known := firsts[s.Status.Applied]
		isPair := first.Node != s.Node || c.nodes[0] == c.nodes[1]
		if !known {
			firsts[s.Status.Applied] = s
		} else if isPair && first.At > agreed.At {
			agreed = first
		}
	}
	return agreed
}
