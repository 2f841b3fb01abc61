package record

import (
	"cmp"
	"slices"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/fault/chain"
	"raftlab/internal/sets"
)

// PartsFromEvents returns the parts of a chain of b8737008 or earlier, which has only notes of its faults and commands. Each event is the
// evidence of its fault. Package verdict calls this when it opens such a run.
func PartsFromEvents(whole fault.Record) (parts []fault.Record) {
	for n, round := range whole.Chain.Rounds {
		endOfRound := whole.EndOfRound(n + 1)
		events := slices.Clone(round.Steps)
		for _, reign := range round.Reigns {
			cut, _ := whole.PartAt(n+1, chain.Event{At: reign.From, What: chain.Bare}, sets.Except(whole.Members, reign.Majority))
			parts = append(parts, completed(cut, cmp.Or(reign.To, endOfRound), whole.Members))
			events = append(events, reign.Events...)
		}

		for _, e := range events {
			part, isFault := whole.PartAt(n+1, e, []string{e.Subject(whole.Members)})
			if isFault {
				part.Place.When = e.When
				parts = append(parts, completed(part, cmp.Or(notedEnd(round, e, part.IsCommand()), endOfRound), whole.Members))
			}
		}
	}
	return parts
}

func completed(part fault.Record, end time.Duration, members []string) fault.Record {
	part.To = max(part.To, end)
	part.HealedAt = part.To
	part.Evidence.Outcome = fault.Verified
	if !part.IsCommand() {
		part.SetEffects(sets.Union(members, part.Nodes), fault.Effect{})
	}
	return part
}

// notedEnd returns when the node of an event took part again, or zero if that was at the end of the round.
func notedEnd(round chain.Round, e chain.Event, isCommand bool) time.Duration {
	if chain.Removals.Has(e.What) || e.What == chain.Fast {
		return 0
	}
	if e.What == chain.Restart || e.What == chain.Interrupt || isCommand {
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
