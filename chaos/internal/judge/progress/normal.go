package progress

import (
	"fmt"
	"slices"

	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/judge/duty"
	"raftlab/chaos/internal/record"
	"raftlab/chaos/internal/record/intervals"
	"raftlab/chaos/internal/record/liveness"
	"raftlab/internal/harness/control"
	"raftlab/internal/harness/monitoring"
	"raftlab/internal/sets"
)

// This file compares each node after a heal with itself before, and with its peers. Raft promises none of this, so a difference is a warning.

// abnormalities returns at most one warning of each kind.
func abnormalities(rec *record.Record, model *duty.Model) (warnings []string) {
	if !rec.Overload.IsZero() {
		return nil
	}

	times := healedTimes(model)
	for _, find := range []func(*record.Record, control.Interval) string{needlessElections, stoppedCompaction} {
		for _, healed := range times {
			if text := find(rec, healed); text != "" {
				warnings = append(warnings, text)
				break
			}
		}
	}
	return append(warnings, unservingNode(rec, model)...)
}

// healedTimes returns the times after the first fault in which no fault was in force, and no command ran.
func healedTimes(model *duty.Model) []control.Interval {
	if len(model.States) == 0 {
		return nil
	}

	return intervals.Outside(control.Interval{From: model.States[0].From, To: intervals.Whole(true)[0].To}, model.Times(duty.Healed))
}

// needlessElections describes repeated elections after a heal. It counts leaders, because the rule of progress has the campaigns
// that elect none.
func needlessElections(rec *record.Record, healed control.Interval) string {
	elections := sets.Filter(rec.Observed.Elections, func(e monitoring.Election) bool { return healed.From+settlesWithin < e.At && e.At < healed.To })
	if len(elections) < liveness.NeedlessTerms {
		return ""
	}

	return fmt.Sprintf("%d elections in the %v after a heal, with no fault active; check that heartbeats still reset the election timer",
		len(elections), humanize.Duration(elections[len(elections)-1].At-healed.From))
}

// stoppedCompaction finds a node that applies entries, and keeps them all.
func stoppedCompaction(rec *record.Record, healed control.Interval) string {
	for _, node := range rec.Nodes {
		own := rec.AnswersIn(node, healed)
		if len(own) == 0 {
			continue
		}

		last := own[len(own)-1]
		since := own[slices.IndexFunc(own, func(s monitoring.Sample) bool { return s.Status.Snapshot == last.Status.Snapshot })]
		for _, peer := range rec.Nodes {
			taken := snapshotsUpTo(last.Status.Applied, rec.AnswersIn(peer, control.Interval{From: since.At, To: healed.To}))
			if taken >= liveness.MissedSnapshots {
				return fmt.Sprintf("after a heal, %s took no snapshot from index %s to %s, while %s took %d; its log may grow until the disk is full",
					node, humanize.Thousands(since.Status.Applied), humanize.Thousands(last.Status.Applied), peer, taken)
			}
		}
	}
	return ""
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
