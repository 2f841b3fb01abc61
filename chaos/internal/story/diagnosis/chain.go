package diagnosis

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/fault/chain"
	"raftlab/chaos/internal/humanize"
	"raftlab/harness"
	"raftlab/internal/harness/control"
	"raftlab/internal/harness/monitoring"
	"raftlab/internal/sets"
)

// This file has what the record of a chain adds to its injections: the leaders, the late messages, and the work of its clients.

// commandNames has the words under which a chain records its commands.
var commandNames = map[chain.Word]string{
	chain.Transfer:    "transfer",
	chain.Start:       "add",
	chain.Add:         "add",
	chain.Learner:     "learner",
	chain.Expel:       "remove",
	chain.Remove:      "remove",
	chain.RemoveEarly: "remove",
	chain.Shrink:      "remove",
	chain.Snapshot:    "snapshot",
	chain.Replace:     "replace",
}

// lateMessages are the only faults without an injection.
var lateMessages = []chain.Word{chain.Vote, chain.LateRequest, chain.LateSnapshot, chain.LateReply, chain.StaleReply}

// bookkeeping has the notes that only say what the lab has demanded, or has not done.
var bookkeeping = chain.Item{chain.Read, chain.Spared, chain.Heal, chain.Depend, chain.Calm}

func hasLeader(r chain.Reign) bool { return r.Leader != "" && !r.Item.Has(chain.Vote) }

// endOf includes the reads at the deposed leader, which a chain sends before it connects the next majority.
func endOf(r chain.Reign) time.Duration {
	for _, e := range r.Events {
		if e.What == chain.Read {
			return max(r.To, e.At)
		}
	}
	return r.To
}

// addReigns adds the leaders that chains have seen. Many of them lead for less than the time between two samples. Without a
// status, they are only inferred, and no symptom may rest on them.
func (t *trace) addReigns() {
	t.Samples = maps.Clone(t.Samples)

	for _, r := range t.Reigns {
		if !hasLeader(r) || t.Samples == nil {
			continue
		}
		t.noteLeader(monitoring.Election{At: r.Elected, Term: r.Term, Node: r.Leader})

		seen := monitoring.Sample{At: r.Elected, Node: r.Leader, Status: &harness.Status{Role: leaderRole, Term: r.Term}}
		before, after := t.samplesAround(r.Leader, r.Elected)
		t.Samples[r.Leader] = slices.Concat(before, []monitoring.Sample{seen}, after)
	}
}

// notesOf returns the events of plans that no injection tells as well.
func notesOf(run Run) (all []event) {
	for _, seen := range run.Notes {
		command := commandNames[seen.What]
		isRoutine := bookkeeping.Has(seen.What)
		if isRoutine || seen.What == chain.Injected || seen.IsInjected && command == "" {
			continue
		}

		e := event{Interval: control.Interval{From: seen.At, To: seen.At}, nodes: []string{seen.Node}, name: command, text: seen.String()}
		e.clues |= changedMembers.given(command != "" && !chain.Item{chain.Transfer, chain.Start, chain.Snapshot}.Has(seen.What))
		e.clues |= lateRequest.given(seen.What == chain.LateRequest || seen.What == chain.LateSnapshot)
		if slices.Contains(lateMessages, seen.What) {
			e.name = "late message"
		}
		answer, text := answerTo(seen.Event, run.Commands)
		e.answer = answer
		e.text += text
		all = append(all, e)
	}
	return all
}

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
			from := max(r.From, r.Elected)
			if elected := t.leaderOf(r.Term); elected.Node == r.Leader && elected.At > r.From {
				from = min(from, elected.At)
			}

			cutOff := sets.Except(nodes, r.Majority)
			partition := &reignPartition{start: Line{r.From, "a partition isolates " + cmp.Or(humanize.List(cutOff), "the other nodes")}}
			if i > 0 && implies(round.Reigns[i-1], r, cutOff) {
				partition.impliedBy = all[len(all)-1].partition
			}

			e := event{name: string(fault.Partition), text: t.reignText(r, i == len(round.Reigns)-1, until)}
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
	if len(t.reports) > 0 && r.Term > 0 {
		term = fmt.Sprintf(" in term %d", r.Term)
	}
	leads := fmt.Sprintf("%s is the leader%s, backed by %s", r.Leader, term, humanize.List(sets.Except(r.Majority, []string{r.Leader})))
	leads += t.logBefore(r.Leader, r.Elected)

	switch {
	case r.Leader == "":
		return fmt.Sprintf("a partition isolates all but %s, and no leader is seen", humanize.List(r.Majority))
	case !hasLeader(r):
		return fmt.Sprintf("%s requests votes%s, and is isolated before the replies arrive", r.Leader, term)
	case r.To == 0 || r.To > until || !r.Item.CutsOffLeader():
		return leads
	case endsRound:
		return fmt.Sprintf("%s; the partition heals at %.3f s", leads, r.To.Seconds())
	}
	return fmt.Sprintf("%s, and is isolated at %.3f s", leads, r.To.Seconds())
}
