package fault

import (
	"cmp"
	"slices"
	"time"

	"raftlab/chaos/internal/fault/chain"
	"raftlab/internal/sets"
)

// partsFromEvents converts a chain of b8737008 or earlier, which has only notes of its faults and commands.
func (r Record) partsFromEvents() (parts []Record) {
	if r.Chain == nil {
		return nil
	}

	for n, round := range r.Chain.Rounds {
		end := r.endOfRound(n + 1)
		events := slices.Clone(round.Steps)
		for _, reign := range round.Reigns {
			cut := chain.Event{At: reign.From, What: chain.Bare}
			parts = append(parts, r.notedPart(n+1, cut, sets.Except(r.Members, reign.Majority), cmp.Or(reign.To, end)))
			events = append(events, reign.Events...)
		}

		for _, e := range events {
			if _, injects := faultOfWord[e.What]; injects {
				parts = append(parts, r.notedPart(n+1, e, []string{subjectOf(e, r.Members)}, cmp.Or(notedEnd(round, e), end)))
			}
		}
	}
	return parts
}

// notedPart takes an event for the evidence of its fault.
func (r Record) notedPart(round int, e chain.Event, nodes []string, end time.Duration) Record {
	f, _ := r.Fault.faultOf(chain.Step{Does: e.What})
	f.Target = Named(nodes)

	part := Record{
		Number: r.Number, Fault: f, Text: f.String(), Nodes: nodes, Place: chain.Place{Round: round, Word: e.What, When: e.When},
		From: e.At, InForce: e.At, To: max(end, e.At+1), HealedAt: max(end, e.At+1),
		Evidence: Evidence{Outcome: Verified, Says: e.String()},
	}
	if !isCommand(e.What) {
		part.SetEffects(sets.Union(r.Members, nodes), Effect{})
	}
	return part
}

// notedEnd returns when the node of an event took part again, or zero if that was at the end of the round.
func notedEnd(round chain.Round, e chain.Event) time.Duration {
	if chain.Removals.Has(e.What) || e.What == chain.Fast {
		return 0
	}
	if e.What == chain.Restart || e.What == chain.Interrupt || isCommand(e.What) {
		return e.At
	}

	var ends []time.Duration
	for _, reign := range round.Reigns {
		switch {
		case reign.From < e.At:
		case e.What == chain.Pause:
			ends = append(ends, max(reign.From, reign.To))
		case slices.Contains(reign.Majority, e.Node):
			ends = append(ends, reign.From)
		}
	}
	for _, heal := range round.Steps[slices.Index(round.Steps, e)+1:] {
		if heal.What == chain.Heal && heal.Node == e.Node && heal.At >= e.At {
			ends = append(ends, heal.At)
		}
	}

	if len(ends) == 0 {
		return 0
	}
	return slices.Min(ends)
}

// subjectOf returns the node that a command was about, or else the node of the event.
func subjectOf(e chain.Event, members []string) string {
	if e.What == chain.Transfer && !slices.Contains(members, e.Peer) { // the leader has chosen
		return e.Node
	}
	return cmp.Or(e.Peer, e.Node)
}
