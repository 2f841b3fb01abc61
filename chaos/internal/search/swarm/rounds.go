package swarm

import (
	"cmp"
	"slices"

	"raftlab/chaos/fault"
	"raftlab/chaos/internal/chain"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/rounds"
	"raftlab/chaos/internal/scenarios"
	"raftlab/chaos/schedule"
)

// This file fits the generated rounds to a subject.

const (
	// The rounds of a run outweigh the start of its cluster. More would leave the checker long histories.
	roundsInVirtualTime = 12
	roundsInRealTime    = 3
	// newNodesMax limits a backend that can start any number.
	newNodesMax = 6
)

// Rounds returns nil if no round fits the subject. See rounds.New for the arguments.
func (s *Space) Rounds(isOwn func(pair string) bool, earlier []string) *rounds.Generator {
	clusters := s.clustersFor(scenarios.OfPlans("serve:all"))
	if len(clusters) == 0 {
		return nil
	}

	c := rounds.Cluster{Rejoins: s.describe(clusters[0]).Has(fault.Leave), Spares: cmp.Or(s.Spares, newNodesMax)}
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
	return rounds.New(c, isOwn, earlier)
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

	var plans []string
	for _, r := range drawn.Rounds {
		plans = append(plans, r.Plan.String())
	}
	scenario := scenarios.OfPlans(plans...).WithLoad(drawn.Load)
	nodes := s.Clusters[slices.IndexFunc(s.Clusters, func(nodes []string) bool { return len(nodes) == drawn.Nodes })]

	run := s.runOf(scenario, seed, nodes)
	run.About = humanize.Count(len(drawn.Rounds), "generated round")
	run.Schedule.Settings = s.drawSettings(seed)
	return run, drawn
}
