package record

import (
	"cmp"
	"slices"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/fault/chain"
	"raftlab/chaos/internal/humanize"
	"raftlab/internal/harness/control"
	"raftlab/internal/sets"
	"raftlab/linearizability"
)

// This file converts the runs without a format version, which 770ae26e and earlier have written, when they are opened. No other code knows
// their releases. The files stay as they are, and so does the stored verdict.
//
// What such a run has not measured stays zero, and the checks that need it do not apply:
//
//	up to 5f4722a8   the planned overlaps, and the baseline of an application
//	up to 94f2b095   the stalls, so that a long wait is a violation without a kind
//	up to b8737008   the commands
//	up to 4b77d795   the exits, the roster, and the state and the errors of a stall
//	up to 126c3f8e   the excuses, signals from outside, and the ends of the client program

// former has the fields of run.json and record.json that today's files lack.
type former struct {
	World  string // the backend
	Faults []struct {
		Chain struct {
			Stall *control.Interval // a majority was connected and elected no leader; 94f2b095 has it in place of states
		}
	}
}

func readFormer(dir, name string) (f former) {
	_ = ReadJSON(dir, name, &f) // the caller has read the same file, and reports its error
	return f
}

// BackendIn returns the backend that the header of a history names.
func BackendIn(h linearizability.Header) string { return cmp.Or(h.Meta["backend"], h.Meta["world"]) }

func (s *Summary) upgrade(old former) {
	s.System = humanize.System(s.System)
	if name, isText := s.Options["system"].(string); isText {
		s.Options["system"] = humanize.System(name)
	}

	s.Backend = cmp.Or(s.Backend, old.World)

	for i, f := range s.Faults {
		if f.Chain != nil && f.Parts == nil {
			s.Faults[i].Parts = PartsFromEvents(f)
		}
	}
}

func (r *Record) upgrade(old former) {
	r.Summary.upgrade(old)

	for i, f := range r.Faults[:min(len(r.Faults), len(old.Faults))] {
		stall := old.Faults[i].Chain.Stall
		if stall == nil || f.Chain == nil {
			continue
		}

		r.Observed.Leaderless = append(r.Observed.Leaderless, *stall)
		if len(f.Chain.Spans) == 0 {
			f.Chain.Spans = []chain.Span{{Interval: *stall, Voters: f.Members}}
		}
	}
}

// upgradeStopped keeps the verdict of a run that 0.4.0 stopped at its first blocked connection. Such a run broke off, unless it had proven
// a violation by then. Only run.json tells, because record.json is written before the checks.
func (r *Record) upgradeStopped(dir string) {
	if !r.Failed.StoppedByGuard {
		return
	}

	stored, _ := ReadSummary(dir) // without it, the run has broken off
	if stored.Verdict == linearizability.Fail {
		r.Failed.Run = ""
		r.Interrupted = true
	}
}

// PartsFromEvents returns the parts of a chain of b8737008 or earlier, which has only notes of its faults and commands. Each event is the
// evidence of its fault.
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
