package swarm

import (
	"cmp"
	"slices"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/fault/chain"
	"raftlab/chaos/internal/generate/rounds"
	"raftlab/chaos/internal/generate/scenarios"
	"raftlab/chaos/schedule"
)

// This file fits the generated rounds and the sweep to a subject.

const (
	// The rounds of a run outweigh the start of its cluster. More would leave the checker long histories.
	roundsInVirtualTime = 12
	roundsInRealTime    = 3
	// newNodesMax limits a backend that can start any number.
	newNodesMax = 6
)

// Rounds returns nil if no round fits the subject. See rounds.New for the arguments.
func (s *Space) Rounds(isOwn func(pair string) bool, earlier []string) *rounds.Generator {
	c, fits := s.forRounds()
	if !fits {
		return nil
	}
	return rounds.New(c, isOwn, earlier)
}

// Sweep returns nil if no fault can wait for a disk call of the subject. See rounds.NewSweep for the arguments.
func (s *Space) Sweep(isOwn func(target string) bool, earlier *rounds.DiskCoverage) *rounds.Sweep {
	c, fits := s.forRounds()
	if !fits {
		return nil
	}
	return rounds.NewSweep(c, isOwn, earlier)
}

func (s *Space) forRounds() (c rounds.Cluster, fits bool) {
	clusters := s.clustersFor(scenarios.OfPlans("serve:all"))
	if len(clusters) == 0 {
		return c, false
	}

	c = rounds.Cluster{Rejoins: s.describe(clusters[0]).Has(fault.Leave), Spares: cmp.Or(s.Spares, newNodesMax)}
	for _, nodes := range clusters {
		c.Sizes = append(c.Sizes, len(nodes))
	}

	allowed := map[string]bool{}
	c.Allows = func(plan chain.Plan) bool {
		text := plan.String()
		if _, known := allowed[text]; !known {
			allowed[text] = s.unfit(scenarios.OfPlans(text), clusters[0]) == ""
		}
		return allowed[text]
	}
	c.Bears = func(load schedule.Load) bool {
		fitted := s.withFixedValues(s.bearable(load))
		if load.ValueSize > 0 {
			return fitted.ValueSize == load.ValueSize && !s.describe(clusters[0]).Unsized
		}
		return fitted.Clients == load.Clients
	}
	return c, true
}

// RoundsSeed returns the seed for the nth run with rounds in a hunt: see ScenarioSeed.
func RoundsSeed(first uint64, nth int) uint64 { return first + 4_000_000 + uint64(nth) }

// RoundsRun returns the next run of a generator. Each of its rounds is one line of the schedule.
func (s *Space) RoundsRun(g *rounds.Generator, seed uint64) (Run, rounds.Run) {
	count := roundsInRealTime
	if s.Virtual {
		count = roundsInVirtualTime
	}
	drawn := g.Next(schedule.Random(seed, runStream), count)
	return s.runOfRounds(drawn, seed, "random faults, one after another"), drawn
}

// SweepSeed is like RoundsSeed.
func SweepSeed(first uint64, nth int) uint64 { return first + 6_000_000 + uint64(nth) }

// SweepRun is like RoundsRun.
func (s *Space) SweepRun(sweep *rounds.Sweep, seed uint64) (Run, rounds.Run) {
	drawn := sweep.Next(schedule.Random(seed, runStream), roundsInVirtualTime)
	return s.runOfSweep(drawn, seed), drawn
}

func (s *Space) runOfSweep(drawn rounds.Run, seed uint64) Run {
	return s.runOfRounds(drawn, seed, "faults at disk calls")
}

func (s *Space) runOfRounds(drawn rounds.Run, seed uint64, about string) Run {
	var plans []string
	for _, r := range drawn.Rounds {
		plans = append(plans, r.Plan.String())
	}
	scenario := scenarios.OfPlans(plans...).WithLoad(drawn.Load)
	nodes := s.Clusters[slices.IndexFunc(s.Clusters, func(nodes []string) bool { return len(nodes) == drawn.Nodes })]

	run := s.runOf(scenario, seed, nodes)
	run.About = about
	run.Schedule.Settings = s.drawSettings(seed)
	return run
}
