package diagnosis

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/fault/chain"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/judge/anomaly"
	"raftlab/internal/harness/control"
	"raftlab/internal/sets"
)

// This file has what the record of a chain adds to its injections: its leaders and their partitions.

// reignPartition is the partition under which a leader has led.
type reignPartition struct {
	start Line
	// impliedBy is the partition of the reign before, if the lines of that reign also say who is cut off now.
	impliedBy *reignPartition
}

// reignEvents returns one event for each leader, or only for its partition if it was elected after `until`.
func (t *trace) reignEvents(until time.Duration) (all []event) {
	var nodes []string
	for _, round := range t.Rounds {
		nodes = sets.Union(nodes, round.Plan.Nodes)
	}

	for _, round := range t.Rounds {
		for i, r := range round.Reigns {
			from := t.ReignStart(r)
			cutOff := sets.Except(nodes, r.Majority)
			partition := &reignPartition{start: Line{r.From, "a partition isolates " + cmp.Or(humanize.List(cutOff), "the other nodes")}}
			if i > 0 && implies(round.Reigns[i-1], r, cutOff) {
				partition.impliedBy = all[len(all)-1].partition
			}

			e := event{Name: string(fault.Partition), text: t.reignText(r, i == len(round.Reigns)-1, until)}
			if from > until {
				from = r.From
				e.text = partition.start.Text
			} else if r.Leader != "" {
				e.partition = partition
			}
			e.Interval = control.Interval{From: from, To: max(from, r.To)}
			all = append(all, e)
		}
	}
	return all
}

// implies reports whether a reign keeps the partition of the one before, or cuts off only its leader.
func implies(before, r chain.Reign, cutOff []string) bool {
	return slices.Equal(before.Majority, r.Majority) || before.Item.CutsOffLeader() && slices.Equal(cutOff, []string{before.Leader})
}

// partitionStarts returns the lines without which a story would have a leader or a heal, but not the start of its partition.
func partitionStarts(told []weighedLine) (starts []weighedLine) {
	for _, line := range told {
		p := line.fault.partition
		impliesIt := func(other weighedLine) bool { return p.impliedBy != nil && other.fault.partition == p.impliedBy }
		if p != nil && !slices.ContainsFunc(told, impliesIt) {
			starts = append(starts, weighedLine{Line: p.start, weight: line.weight})
		}
	}
	return starts
}

// reignText tells the end of a reign only if that came until a time. It leaves out an inferred term, which may differ from the logs.
func (t *trace) reignText(r chain.Reign, endsRound bool, until time.Duration) string {
	term := ""
	if len(t.Reports) > 0 && r.Term > 0 {
		term = fmt.Sprintf(" in term %d", r.Term)
	}
	leads := fmt.Sprintf("%s is the leader%s, backed by %s", r.Leader, term, humanize.List(sets.Except(r.Majority, []string{r.Leader})))
	leads += t.logBefore(r.Leader, r.Elected)

	switch {
	case r.Leader == "":
		return fmt.Sprintf("a partition isolates all but %s, and no leader is seen", humanize.List(r.Majority))
	case !anomaly.HasLeader(r):
		return fmt.Sprintf("%s requests votes%s, and is isolated before the replies arrive", r.Leader, term)
	case r.To == 0 || r.To > until || !r.Item.CutsOffLeader():
		return leads
	case endsRound:
		return fmt.Sprintf("%s; the partition heals at %.3f s", leads, r.To.Seconds())
	}
	return fmt.Sprintf("%s, and is isolated at %.3f s", leads, r.To.Seconds())
}
