package verdict

import (
	"fmt"
	"slices"

	"raftlab/chaos/internal/fault/operator"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/record/liveness"
	"raftlab/internal/harness/control"
	"raftlab/internal/harness/monitoring"
	"raftlab/internal/sets"
)

// This file compares each node after a heal with itself before, and with its peers. Raft promises none of this, so a difference is a warning.

// abnormalities returns at most one warning of each kind.
func (p *progress) abnormalities() (warnings []string) {
	if !p.Overload.IsZero() {
		return nil
	}

	times := p.healedTimes()
	for _, find := range []func(control.Interval) string{p.needlessElections, p.stoppedCompaction} {
		for _, healed := range times {
			if text := find(healed); text != "" {
				warnings = append(warnings, text)
				break
			}
		}
	}
	return append(warnings, p.unservingNode()...)
}

// healedTimes returns the times after the first fault in which no fault was in force, and no command ran.
func (p *progress) healedTimes() []control.Interval {
	if len(p.states) == 0 {
		return nil
	}

	disturbed := slices.Concat(timesOf(p.Faults, anyFault), p.deaths(), p.uncounted(), p.slowed(), p.notHealed())
	for _, c := range p.Commands.Commands {
		disturbed = append(disturbed, control.Interval{From: c.From, To: c.To + noticedWithin})
	}
	return outside(control.Interval{From: p.states[0].From, To: whole(true)[0].To}, merged(disturbed))
}

// needlessElections counts leaders, because the rule of progress judges the campaigns that elect none.
func (p *progress) needlessElections(healed control.Interval) string {
	elections := sets.Filter(p.Observed.Elections, func(e monitoring.Election) bool { return healed.From+settlesWithin < e.At && e.At < healed.To })
	if len(elections) < liveness.NeedlessTerms {
		return ""
	}

	return fmt.Sprintf("%d elections in the %v after a heal, with no fault active; check that heartbeats still reset the election timer",
		len(elections), humanize.Duration(elections[len(elections)-1].At-healed.From))
}

// stoppedCompaction finds a node that applies entries, and keeps them all.
func (p *progress) stoppedCompaction(healed control.Interval) string {
	for _, node := range p.Nodes {
		own := p.answersIn(node, healed)
		if len(own) == 0 {
			continue
		}

		last := own[len(own)-1]
		since := own[slices.IndexFunc(own, func(s monitoring.Sample) bool { return s.Status.Snapshot == last.Status.Snapshot })]
		for _, peer := range p.Nodes {
			taken := snapshotsUpTo(last.Status.Applied, p.answersIn(peer, control.Interval{From: since.At, To: healed.To}))
			if taken >= liveness.MissedSnapshots {
				return fmt.Sprintf("after a heal, %s took no snapshot from index %s to %s, while %s took %d; its log may grow until the disk is full",
					node, humanize.Thousands(since.Status.Applied), humanize.Thousands(last.Status.Applied), peer, taken)
			}
		}
	}
	return ""
}

func (j *judge) answersIn(node string, during control.Interval) []monitoring.Sample {
	return sets.Filter(j.Samples[node], func(s monitoring.Sample) bool { return s.Status != nil && during.From <= s.At && s.At <= during.To })
}

// snapshotsUpTo counts the new snapshots in the answers of a node.
func snapshotsUpTo(index uint64, answers []monitoring.Sample) (count int) {
	for i := 1; i < len(answers); i++ {
		if snapshot := answers[i].Status.Snapshot; answers[i-1].Status.Snapshot < snapshot && snapshot <= index {
			count++
		}
	}
	return count
}

// ignoredSnapshots describes a node that has acknowledged its last snapshots, and taken none of them.
func (j *judge) ignoredSnapshots() string {
	for _, node := range j.Nodes {
		tries := sets.Filter(j.Commands.Commands, func(c operator.Command) bool { return c.Name == operator.Snapshot && c.At == node && c.Routine })
		isExplained := func(c operator.Command) bool { return c.Effect != operator.None }
		if len(tries) >= idleMin && !slices.ContainsFunc(tries[len(tries)-idleMin:], isExplained) {
			return node + " acknowledged the snapshot command, but no longer took snapshots"
		}
	}
	return ""
}
