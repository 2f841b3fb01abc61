package clusterhunt

import (
	"context"
	"slices"
	"testing"
	"time"

	"raftlab/chaos/fault"
	"raftlab/chaos/internal/chain"
	"raftlab/chaos/internal/rounds"
	"raftlab/chaos/internal/scenarios"
	"raftlab/chaos/internal/search/hunt"
	"raftlab/chaos/internal/search/summary"
	"raftlab/chaos/internal/search/swarm"
	"raftlab/chaos/schedule"
	"raftlab/chaos/verdict"
)

// withRounds lets a hunt go on for so many runs, in which each item of each chain meets its condition.
func withRounds(runs int) func(*hunt.Hunt, *swarm.Subject, context.CancelFunc) {
	return func(h *hunt.Hunt, _ *swarm.Subject, _ context.CancelFunc) {
		h.Until = summary.UntilDeadline
		h.Runs = runs
		h.Parallel = 1

		execute := h.Execute
		h.Execute = func(ctx context.Context, file, out string, within time.Duration) (verdict.Result, error) {
			r, err := execute(ctx, file, out, within)
			for i, f := range r.Faults {
				if f.Fault.Kind == fault.Chain {
					plan, _ := chain.Parse(f.Fault.Word("plan"))
					r.Faults[i].Chain = &chain.Record{Rounds: []chain.Round{{Met: slices.Repeat([]bool{true}, len(plan))}}}
				}
			}
			return r, err
		}
	}
}

func isGenerated(run schedule.Schedule) bool { return has(run, fault.Chain) && scenarioOf(run) == "" }

func TestRoundsBeginBeforeTheListEnds(t *testing.T) {
	s, _, _ := hunted(t, healthy, withList, withRounds(scenariosFirst+1))
	if !s.HasRounds() || len(s.Rounds.Reached) == 0 {
		t.Errorf("seed 1: %v", s.Rounds)
	}
}

func TestAfterTheListRoundsShareTheRunsWithRandomOnes(t *testing.T) {
	const last = 10
	var runs []schedule.Schedule
	hunted(t, recording(&runs), withList, withRounds(3*len(scenarios.All())/2+last))

	others := slices.DeleteFunc(runs[len(runs)-last:], isGenerated)
	if len(others) != 2 || scenarioOf(others[0])+scenarioOf(others[1]) != "" {
		t.Errorf("seed 1: want two random runs among the last ten, but got %v", others)
	}
}

func TestTheNextHuntInheritsTheReachedPairs(t *testing.T) {
	first, dir, _ := hunted(t, healthy, withList, withRounds(scenariosFirst+1))
	next, _, _ := hunted(t, healthy, withList, withRounds(1), func(h *hunt.Hunt, _ *swarm.Subject, _ context.CancelFunc) { h.Earlier = []string{dir} })

	if !slices.Equal(next.Rounds.Earlier, first.Rounds.Reached) || len(next.Rounds.Earlier) == 0 {
		t.Errorf("seed 1: after %v, the next hunt has %v", first.Rounds, next.Rounds)
	}
}

func TestRandomRunsLeaveStatesOnlyToRoundsThatWereExecuted(t *testing.T) {
	space, err := swarm.New(swarm.Subject{
		Clusters: [][]string{swarm.Names(3)}, Leader: true, Virtual: true, Possible: func(fault.Fault) error { return nil },
	})
	if err != nil {
		t.Fatal(err)
	}

	for executed, want := range map[int]bool{0: true, 1: false} {
		s := &drawing{State: &hunt.State{Space: space}}
		s.Summary.Rounds = &rounds.Coverage{Rounds: executed}

		drawn := false
		for range space.Round() {
			drawn = drawn || s.draw(*space).Aim.State == swarm.CatchingUp
		}
		if drawn != want {
			t.Errorf("seed 0: after %d rounds, a random run aims at a node that catches up: %v", executed, drawn)
		}
	}
}
