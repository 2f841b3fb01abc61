package swarm

import (
	"cmp"
	"slices"

	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/generate/scenarios"
	"raftlab/chaos/internal/generate/scope"
	"raftlab/chaos/schedule"
)

// This file fits the named scenarios to a subject. A hunt begins with them.

// Scenarios returns those that fit the subject, in their order. It groups the others by the reason.
func (s *Space) Scenarios() (fitting []scenarios.Scenario, unfit []scope.Gap) {
	for _, scenario := range scenarios.All() {
		why := s.Unfit(scenario)
		if why == "" {
			fitting = append(fitting, scenario)
			continue
		}

		if i := slices.IndexFunc(unfit, func(gap scope.Gap) bool { return gap.Why == why }); i >= 0 {
			unfit[i].What += ", " + scenario.Name
		} else {
			unfit = append(unfit, scope.Gap{What: scenario.Name, Why: why})
		}
	}

	if s.Extension > 0 { // a system that elects slowly also starts slowly, so restarts or chains of leaders could take the whole hunt
		isQuick := func(scenario scenarios.Scenario) bool {
			return len(scenario.Plan()) == 0 && scenario.Subject != scenarios.Liveness && !slices.ContainsFunc(scenario.Kinds(), kills)
		}
		fitting = append(where(fitting, isQuick), slices.DeleteFunc(fitting, isQuick)...)
	}
	return fitting, unfit
}

// Unfit returns why no cluster of the subject can have the scenario, or an empty string.
func (s *Space) Unfit(scenario scenarios.Scenario) string {
	if len(s.clustersFor(scenario)) > 0 {
		return ""
	}
	return s.unfit(scenario, s.Clusters[0])
}

func (s *Space) clustersFor(scenario scenarios.Scenario) [][]string {
	return where(s.Clusters, func(nodes []string) bool { return s.unfit(scenario, nodes) == "" })
}

// unfit returns why a cluster with these nodes cannot have the scenario, or an empty string.
func (s *Space) unfit(scenario scenarios.Scenario, nodes []string) string {
	events := s.scheduleOf(scenario, 0, nodes).Events
	for _, e := range events {
		// A scenario restarts nodes while others lag or are cut off, so it needs the promises of a fault at all nodes.
		atAll := e.Fault
		atAll.Target = fault.All
		word := s.NotPromised.Excludes(atAll, len(nodes))
		if word != "" {
			return scope.NotPromised + word
		}
		if !s.selects(e.Fault) {
			return scope.Unnamed
		}
	}

	why := scenario.Unfit(s.describe(nodes))
	if len(scenario.Plan()) > 0 {
		why = cmp.Or(s.lacksElections(), why)
	}
	for _, e := range events {
		why = cmp.Or(why, s.refuses(e.Fault, nodes))
	}
	return why
}

// lacksElections returns why a majority of the nodes may be unable to elect a leader, or an empty string.
func (s *Space) lacksElections() string {
	switch {
	case s.NoFailover:
		return "needs elections, and the settings say no-failover"
	case len(s.Services) > 0 && !slices.Contains(s.Only, string(fault.Chain)):
		return "a service other than the nodes may choose the leader; if the nodes elect it among themselves, hunt with --faults chain"
	}
	return ""
}

// scheduleOf hits random nodes if the system does not tell its leader.
func (s *Space) scheduleOf(scenario scenarios.Scenario, seed uint64, nodes []string) schedule.Schedule {
	plan := scenario.Schedule(seed, s.describe(nodes))
	if !s.Leader {
		for i, e := range plan.Events {
			plan.Events[i].Fault, _ = withoutLeader(e.Fault)
		}
	}
	return plan
}

// selects reports whether Only allows any fault of this type, or of each type of which it consists.
func (s *Space) selects(f fault.Fault) bool {
	isLeftOut := func(part fault.Fault) bool { return s.speltOut(part.Kind) }
	return !s.speltOut(f.Kind) || !slices.ContainsFunc(f.Planned(), isLeftOut)
}

func (s *Space) describe(nodes []string) scenarios.Cluster {
	has := func(kind fault.Kind) bool {
		return slices.ContainsFunc(s.templatesOf(kind), func(f fault.Fault) bool { return s.refuses(f, nodes) == "" })
	}
	unsized := len(s.Workloads) > 0 && !slices.Contains(s.Workloads, "registers")
	plans := !s.NoElections && s.lacksElections() == "" && s.Possible(fault.Fault{Kind: fault.Chain, Target: fault.All}) == nil
	return scenarios.Cluster{
		Nodes: len(nodes), Status: s.Leader, Virtual: s.Virtual, Plans: plans, NoFailover: s.NoFailover, Unsized: unsized, Has: has,
	}
}

// ScenarioSeed returns the seed for the nth run of a scenario in a hunt. The random runs count from `first`, and never get so far.
func ScenarioSeed(first uint64, nth int) uint64 { return first + 8_000_000 + uint64(nth) }

// ScenarioRun returns a run of a scenario that fits. Only a `varied` one draws its cluster and its settings.
func (s *Space) ScenarioRun(scenario scenarios.Scenario, seed uint64, varied bool) Run {
	r := schedule.Random(seed, varietyStream)
	clusters := s.clustersFor(scenario)
	nodes := clusters[0]
	if varied {
		nodes = pick(r, clusters)
	}

	run := s.runOf(scenario, seed, nodes)
	if varied {
		run.Schedule.Settings = s.drawSettings(seed)
	}
	return run
}

func (s *Space) runOf(scenario scenarios.Scenario, seed uint64, nodes []string) Run {
	run := Run{Schedule: s.OnPromisedDisk(s.scheduleOf(scenario, seed, nodes)), About: scenario.Name}
	plan := &run.Schedule
	plan.Load = s.withFixedValues(s.bearable(plan.Load))
	if s.Load.Rate != 0 {
		plan.Load.Calm = 0
	}
	if s.Resizes {
		plan.Nodes = len(nodes)
	}
	if len(s.Workloads) > 0 {
		plan.Workload = s.Workloads[0]
	}
	if len(scenario.Plan()) > 0 && slices.Contains(s.Workloads, "registers") { // a chain asks for single reads and writes
		plan.Workload = "registers"
	}
	return run
}
