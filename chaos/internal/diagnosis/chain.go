package diagnosis

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"raftlab/chaos/fault"
	"raftlab/chaos/internal/chain"
	"raftlab/chaos/internal/humanize"
	"raftlab/harness"
)

// chainClues has the events of a chain of leaders that point to certain bugs.
var chainClues = map[chain.Word]clue{
	chain.Pile:   cutOff,
	chain.Narrow: cutOff,
	chain.Pause:  paused,

	chain.Kill:      restarted,
	chain.Restart:   restarted,
	chain.Power:     restarted | lostPower,
	chain.Tear:      restarted | lostPower | tornWrite,
	chain.Rename:    restarted | betweenFiles,
	chain.Interrupt: restarted | betweenFiles,

	chain.Vote:         lateVote,
	chain.LateRequest:  lateRequest,
	chain.LateSnapshot: lateRequest | lateSnapshot,
	chain.LateReply:    lateReply,
	chain.StaleReply:   lateReply,

	chain.Shrink:      changedMembers,
	chain.Remove:      changedMembers,
	chain.RemoveEarly: changedMembers | earlyChange,
}

// reignsOf returns those of all chains, in order.
func reignsOf(faults ...fault.Record) (all []chain.Reign) {
	for _, f := range faults {
		if f.Chain == nil {
			continue
		}
		for _, round := range f.Chain.Rounds {
			all = append(all, round.Reigns...)
		}
	}
	return all
}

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

// addReigns adds the leaders that chains have seen. Many of them lead for less than the time between two samples.
func (t *timeline) addReigns() {
	t.reigns = reignsOf(t.Faults...)
	t.Samples = maps.Clone(t.Samples)

	for _, r := range t.reigns {
		if !hasLeader(r) || t.Samples == nil {
			continue
		}
		t.noteLeader(harness.Election{At: r.Elected, Term: r.Term, Node: r.Leader})

		seen := harness.Sample{At: r.Elected, Node: r.Leader, Status: &harness.Status{Role: leaderRole, Term: r.Term}}
		before, after := t.samplesAround(r.Leader, r.Elected)
		t.Samples[r.Leader] = slices.Concat(before, []harness.Sample{seen}, after)
	}
}

// eventsOfChain has no event for the majority of a new leader, because the line of its election names it.
func eventsOfChain(f fault.Record) (all []event) {
	all = eventsOfSteps(f)
	reigns := reignsOf(f)
	for i, r := range reigns {
		if !hasLeader(r) {
			text := fmt.Sprintf("only %s reach each other", humanize.List(r.Majority))
			if r.Leader != "" {
				text = fmt.Sprintf("%s asks for votes in term %d, and is cut off before the replies", r.Leader, r.Term)
			}
			all = append(all, event{Interval: harness.Interval{From: max(r.From, r.Elected), To: r.To}, clues: cutOff, text: text})
		}

		removals := 0
		for _, seen := range r.Events {
			e := event{Interval: harness.Interval{From: seen.At, To: seen.At}, nodes: []string{seen.Node}, text: seen.String()}
			e.clues = chainClues[seen.What]

			switch seen.What {
			case chain.Read: // the story has the read if it was wrong
				continue
			case chain.Pause:
				e.To = f.To
				if i+1 < len(reigns) {
					e.To = cmp.Or(reigns[i+1].To, f.To) + sampleLag
				}
			case chain.Remove:
				removals++
				e.clues |= overlappingChanges.given(removals > 1)
			}
			all = append(all, e)
		}
	}
	return all
}

// electionText also says which nodes a chain let the leader reach, and when it cut the leader off.
func (t *timeline) electionText(e harness.Election) string {
	text := fmt.Sprintf("%s leads in term %d", e.Node, e.Term)
	for _, r := range t.reigns {
		if !hasLeader(r) || r.Leader != e.Node || r.Term != e.Term || !r.Item.CutsOffLeader() || r.To == 0 {
			continue
		}

		followers := humanize.List(fault.Except(r.Majority, []string{e.Node}))
		endsRound := func(round chain.Round) bool {
			return len(round.Reigns) > 0 && round.Reigns[len(round.Reigns)-1].To == r.To
		}
		if slices.ContainsFunc(t.rounds(), endsRound) {
			return fmt.Sprintf("%s with %s; all are connected after %.3f s", text, followers, r.To.Seconds())
		}
		return fmt.Sprintf("%s with %s, and is cut off at %.3f s", text, followers, r.To.Seconds())
	}
	return text
}
