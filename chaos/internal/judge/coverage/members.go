package coverage

import (
	"slices"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/fault/chain"
	"raftlab/chaos/internal/fault/operator"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/judge/check"
	"raftlab/chaos/internal/observe/exits"
	"raftlab/chaos/internal/observe/roster"
	"raftlab/chaos/internal/record"
	"raftlab/chaos/internal/record/declare"
	"raftlab/harness"
	"raftlab/internal/harness/control"
	"raftlab/internal/harness/monitoring"
	"raftlab/internal/sets"
)

// This file finds gaps in coverage that concern membership, such as a node that never joined. Each function returns at most one reason.
// If a field of x-raftlab would accept the behavior, it also records that field in the report.

// leftOutByStore returns a text if the faults have begun without a node, and the store declares no autopilot. Such a node may hang in its
// first start, which a restart by the lab repairs. An exit ends the wait for the nodes early, and is judged by itself.
func leftOutByStore(rec *record.Record, c *check.Report) []string {
	endedWait := func(e exits.Judged) bool { return 0 < e.At && e.At <= rec.ScheduleFrom }
	if rec.Autopilot || len(rec.Faults) == 0 || len(rec.Unjoined) == 0 || slices.ContainsFunc(rec.JudgedExits(), endedWait) {
		return nil
	}

	if silent := sets.Filter(rec.Unjoined, func(node string) bool { return fellSilentBeforeFaults(rec, node) }); len(silent) > 0 {
		return []string{humanize.List(silent) + " returned no status before the first fault and may be hung; see its log"}
	}

	why := humanize.List(rec.Unjoined) + " had not joined the leader within --converge-within, before any fault"
	if rec.Overload.IsZero() {
		c.Lacks(declare.Missing{Why: why, Field: "autopilot", Value: `"true"`})
	}
	return []string{why + check.ToAccept("the store changes its membership automatically", check.AutopilotLine)}
}

// fellSilentBeforeFaults reports whether the last request for a node's status before the schedule has failed, although another follower
// has answered. Some adapters get a status only from the leader.
func fellSilentBeforeFaults(rec *record.Record, node string) bool {
	before := control.Interval{To: rec.ScheduleFrom}
	asked := sets.Filter(rec.Samples[node], func(s monitoring.Sample) bool { return s.At <= before.To })
	hasFollowed := func(other string) bool {
		return slices.ContainsFunc(rec.AnswersIn(other, before), func(s monitoring.Sample) bool { return s.Status.Role != "leader" })
	}
	return len(asked) > 0 && asked[len(asked)-1].Status == nil && slices.ContainsFunc(rec.Nodes, hasFollowed)
}

// slowStart returns a reason if the nodes' first start took longer than the time limit for a restart. No fault can have caused that
// delay.
func slowStart(rec *record.Record, c *check.Report) []string {
	if rec.FirstStart <= (record.Bounds{}).Or(0, harness.Pace{Recovery: rec.Recovery}).Converge {
		return nil
	}

	why := "the nodes took " + humanize.Duration(rec.FirstStart).String() + " to start for the first time"
	return []string{c.Ask(rec, declare.Missing{Why: why, Field: "recovery", Value: rec.FirstStart.Round(time.Second).String()})}
}

// unseenNewcomer returns a text if the lab has added a node, and no follower reports an index. A new node that never catches up then looks
// like one that works, because it can pass requests on to the leader.
func unseenNewcomer(rec *record.Record) []string {
	addsNode := func(f fault.Record) bool { return len(f.Joined) > 0 || f.Place.Word == chain.Start }
	if !slices.ContainsFunc(rec.Injections(), addsNode) {
		return nil
	}

	showsIndex := func(s monitoring.Sample) bool {
		return s.Status != nil && s.Status.Role != "leader" && max(s.Status.Applied, s.Status.Commit) > 0
	}
	for _, samples := range rec.Samples {
		if slices.ContainsFunc(samples, showsIndex) {
			return nil
		}
	}
	return []string{"followers report no index, so the lab cannot tell whether new nodes catch up; " +
		"add `applied` to the status, or remove the spare nodes"}
}

// droppedByStore returns a reason if the store demoted or removed a voter on its own, and declares no autopilot. This weakens the run,
// because the lab requires less of a node that isn't a voter.
func droppedByStore(rec *record.Record, report *check.Report) []string {
	if rec.Autopilot || len(rec.Faults) == 0 {
		return nil
	}

	first := rec.Faults[0]
	for _, c := range rec.Members {
		lostVote := c.Standing != roster.Voter && c.At > first.From && slices.Contains(first.Voters(), c.Node)
		isUnchecked := c == rec.Members.Last(c.Node) && slices.Contains(rec.Unchecked, c.Node)
		if (lostVote || isUnchecked) && !labTouchedVote(rec, c) {
			why := c.String() + ", although the lab had not removed it"
			report.Lacks(declare.Missing{Why: why, Field: "autopilot", Value: `"true"`})
			return []string{why + check.ToAccept("the store changes its membership automatically", check.AutopilotLine)}
		}
	}
	return nil
}

// labTouchedVote reports whether a command or a fault may have caused a change. A node that has lost its files may join as a learner.
func labTouchedVote(rec *record.Record, c roster.Change) bool {
	byCommand := slices.ContainsFunc(rec.Commands.Commands, func(sent operator.Command) bool {
		return sent.Other == c.Node && sent.Name != harness.TransferTask && sent.From <= c.At
	})
	byFault := slices.ContainsFunc(rec.Injections(), func(f fault.Record) bool {
		changesMembers := f.Fault.Kind.Type().Impact.Members != fault.Unchanged || f.Fault.Kind == fault.Command
		return f.From <= c.At && (changesMembers || record.LosesFiles(f) && slices.Contains(f.Nodes, c.Node))
	})
	return byCommand || byFault
}
