package launch

import (
	"slices"
	"time"

	"raftlab/chaos/internal/application"
	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/fault/chain"
	"raftlab/chaos/internal/generate/applist"
	"raftlab/chaos/internal/generate/scenarios"
	"raftlab/chaos/internal/generate/scope"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/schedule"
	"raftlab/harness"
	"raftlab/internal/host/ownname"
	"raftlab/internal/text/suggest"
)

// composer makes the draft of a schedule from --faults, a schedule file or a scenario. It changes only its own copy of Request.Scenario, to
// the name of the run.
type composer struct {
	Request
	seed        uint64
	able        abilities
	system      harness.System
	notPromised scope.Exceptions
	application *application.Record // nil for a cluster
}

// compose returns the draft. `saved` is the content of the schedule file, if the request has one.
func (c *composer) compose(saved schedule.Schedule) (*draft, error) {
	switch {
	case c.Faults != "":
		return c.fromFaults()
	case c.ScheduleFile == "":
		return c.fromScenario()
	case saved.Check != "" && c.application == nil:
		return nil, usage("--schedule %s: check lines only apply to an application, but %s is tested as a cluster", c.ScheduleFile, c.System)
	}

	if c.Seed != "" {
		saved.Seed = c.seed
	}
	if !c.Reused { // a replay must do what its run did, and the chains of a hunt are complete
		saved = c.forScenarios().CompleteChains(saved)
	}
	c.Scenario = "schedule"
	return &draft{Schedule: saved, origin: "--schedule " + c.ScheduleFile, isUsers: true}, nil
}

func (c *composer) fromScenario() (*draft, error) {
	d := &draft{origin: "scenario " + c.Scenario}
	if c.Scenario == "default" && c.application != nil {
		d.Schedule = applicationSchedule(c.seed)
		return d, nil
	}

	scenario, ok := scenarios.Named(c.Scenario)
	if !ok {
		var names []string
		for _, s := range scenarios.Runnable() {
			names = append(names, s.Name)
		}
		hint := suggest.Hint(c.Scenario, names, "`"+ownname.Command()+" list scenarios` prints them all")
		return nil, usage("%w %q is not known; %s", schedule.ErrScenario, c.Scenario, hint)
	}
	if scenario.OnlyVirtual() && !c.Virtual() {
		return nil, usage("the scenario %s delivers single messages, so it needs --backend virtual", scenario.Name)
	}

	d.Schedule, d.unsupported = scenario.ScheduleOn(c.able.backend, c.system, c.seed, c.forScenarios())
	hasOwnLimit := c.Bounds.Leader != 0 || c.Bounds.Client != 0 || c.Bounds.Terms != 0
	if !hasOwnLimit {
		d.Schedule = d.Tolerant()
	}
	return d, nil
}

// forScenarios describes the cluster to package scenarios: which faults it supports and claims to tolerate. A single run thus gets the same
// faults that a hunt would choose.
func (c *composer) forScenarios() scenarios.Cluster {
	has := func(kind fault.Kind) bool {
		return !slices.Contains(c.notPromised.OfCluster(), string(kind)) && c.able.check(fault.Fault{Kind: kind}, c.system) == nil
	}

	plans := c.Nodes >= chain.NodesMin && !c.Pace.NoFailover && has(fault.Chain)
	return scenarios.Cluster{Virtual: c.Virtual(), Plans: plans, Has: has, KeepsCluster: !c.usesRegisters()}
}

// fromFaults makes a schedule that draws the faults of --faults at random. If one is an entry of an application's hunt list, which also
// fixes its duration, the faults come one after the other instead.
func (c *composer) fromFaults() (_ *draft, err error) {
	if err := Within("for", c.For, 5*time.Second, 24*time.Hour); err != nil {
		return nil, err
	}
	c.Scenario = "composed"

	parse := func(list string) ([]fault.Fault, error) {
		return schedule.ParseSupportedFaults(list, func(f fault.Fault) error { return c.able.check(f, c.system) })
	}
	isListed := func(item string) bool {
		_, notAFault := fault.ParseFault(item)
		isTypeInCluster := notAFault == nil && c.application == nil // kill leader
		return applist.IsListed(item) && !isTypeInCluster
	}

	d := &draft{origin: "--faults", isUsers: true}
	items := humanize.SplitList(c.Faults, fault.NodeName)
	if slices.ContainsFunc(items, isListed) {
		d.Schedule, err = applist.InTurn(items, c.application, parse, c.For, c.seed)
	} else if d.asked, err = parse(c.Faults); err == nil {
		d.Schedule = schedule.Compose(d.asked, c.For, c.seed)
	}
	if err != nil {
		return nil, usage("--faults: %w", err)
	}
	return d, nil
}

// applicationSchedule returns the default scenario of an application: two crashes and two pauses in turn, each on one container.
func applicationSchedule(seed uint64) schedule.Schedule {
	s := schedule.Schedule{Seed: seed}
	for _, kind := range []fault.Kind{fault.Crash, fault.Pause, fault.Crash, fault.Pause} {
		e := schedule.Event{When: schedule.At(s.End + time.Second), For: 4 * time.Second, Fault: fault.Fault{Kind: kind, Target: fault.One}}
		s.Events = append(s.Events, e)
		s.End = e.When.Time + e.For
	}
	s.End += time.Second
	return s
}
