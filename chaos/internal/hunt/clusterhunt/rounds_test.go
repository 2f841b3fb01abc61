package clusterhunt

import (
	"context"
	"slices"
	"testing"
	"time"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/fault/chain"
	"raftlab/chaos/internal/generate/swarm"
	"raftlab/chaos/internal/hunt"
	"raftlab/chaos/internal/hunt/huntlist"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/internal/harness/control"
	"raftlab/internal/testenv"
)

// withRounds lets a hunt go on for so many runs, in which each item of each chain meets its condition.
func withRounds(runs int) func(*hunt.Hunt, *swarm.Subject, context.CancelFunc) {
	return func(h *hunt.Hunt, _ *swarm.Subject, _ context.CancelFunc) {
		h.Until = huntlist.UntilDeadline
		h.Runs = runs
		h.Parallel = 1

		execute := h.Execute
		h.Execute = func(ctx context.Context, file, out string, within time.Duration) (verdict.Result, error) {
			r, err := execute(ctx, file, out, within)
			for i, f := range r.Faults {
				if f.Fault.Kind == fault.Chain {
					r.Faults[i] = asPlanned(f)
				}
			}
			return r, err
		}
	}
}

// asPlanned completes the record of a chain.
func asPlanned(f fault.Record) fault.Record {
	round := chain.Round{Met: slices.Repeat([]bool{true}, len(f.Fault.Plan()))}
	if f.Fault.Plan().HasStorm() {
		round.Storms = []control.Interval{{}}
	}
	f.Chain = &chain.Record{Rounds: []chain.Round{round}}

	for _, part := range f.Fault.Planned() {
		f.Parts = append(f.Parts, fault.Record{Number: f.Number, Fault: part, Place: chain.Place{Round: 1}, Evidence: f.Evidence})
	}
	return f
}

func TestRoundsBeginBeforeTheListEnds(t *testing.T) {
	testenv.Long(t)
	s, _, _ := hunted(t, healthy, withList, withRounds(2*scenariosBeforeRounds))
	if !s.HasRounds() || len(s.Rounds.Reached) == 0 {
		t.Errorf("seed 1: %v", s.Rounds)
	}
}

func TestTheNextHuntInheritsTheReachedPairs(t *testing.T) {
	testenv.Long(t)
	first, dir, _ := hunted(t, healthy, withList, withRounds(2*scenariosBeforeRounds))
	next, _, _ := hunted(t, healthy, withList, withRounds(1), func(h *hunt.Hunt, _ *swarm.Subject, _ context.CancelFunc) { h.Earlier = []string{dir} })

	if !slices.Equal(next.Rounds.Earlier, first.Rounds.Reached) || len(next.Rounds.Earlier) == 0 {
		t.Errorf("seed 1: after %v, the next hunt has %v", first.Rounds, next.Rounds)
	}
}
