package launch

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"raftlab/chaos/internal/application"
	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/fault/chain"
	"raftlab/chaos/internal/generate/applist"
	"raftlab/chaos/internal/generate/scenarios"
	"raftlab/chaos/internal/generate/swarm"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/schedule"
	"raftlab/harness"
	"raftlab/internal/host/ownname"
	"raftlab/internal/text/suggest"
)

// readSchedule reads the file that --schedule names, if any.
func (p *Plan) readSchedule() error {
	if p.ScheduleFile == "" {
		return nil
	}
	file, err := os.Open(p.ScheduleFile)
	if err != nil {
		return usage("--schedule: %w", err)
	}
	defer file.Close()
	if err := p.parseSchedule(file); err != nil {
		return usage("--schedule %s: %w", p.ScheduleFile, WithoutPrefix(err))
	}
	return nil
}

// completeLoad takes from the schedule file or the scenario those values of the load that the request leaves open.
func (p *Plan) completeLoad() {
	load := p.standardLoad()
	p.Clients = cmp.Or(p.Clients, load.Clients)
	p.Keys = cmp.Or(p.Keys, load.Keys)
	p.Rate = cmp.Or(p.Rate, load.Rate)
	p.ValueSize = cmp.Or(p.ValueSize, load.ValueSize)

	if !p.ExactWorkload {
		p.Workload = cmp.Or(p.Schedule.Workload, p.Workload)
	}
	if !p.ExactNodes && p.Nodes != 0 { // zero if the nodes belong to the user
		p.Nodes = cmp.Or(p.Schedule.Nodes, p.Nodes)
	}
	if p.AtLeader == 0 && !p.ExactAtLeader {
		p.AtLeader = load.AtLeaderOf(p.Clients)
	}
}

// checkLoad checks the values of those flags for which `set` is true.
func (s Settings) checkLoad(set func(flag string) bool) error {
	for _, c := range []struct {
		flag string
		err  error
	}{
		{"clients", Within("clients", s.Clients, 1, 200)},
		{"keys", Within("keys", s.Keys, 1, 1000)},
		{"rate", Within("rate", s.Rate, 0.01, 100_000)},
	} {
		if c.err != nil && set(c.flag) {
			return c.err
		}
	}
	return nil
}

// standardLoad returns the load of the schedule file or of the scenario. The loads of the scenarios are for raftd, so another
// store gets the smaller default load. The same share of the clients then queries only the leader.
func (p *Plan) standardLoad() schedule.Load {
	planned := p.Schedule.Load.Or(applist.LoadFor(humanize.SplitList(p.Faults, fault.NodeName)))
	a, _ := findAdapter(p.System) // findSystem reports an error
	if a.isApplication() {
		return planned.Or(application.Load)
	}
	if p.ScheduleFile != "" || p.Faults != "" {
		return planned.Or(schedule.DefaultLoad)
	}

	scenario, _ := scenarios.Named(p.Scenario) // makeSchedule reports an unknown scenario
	load := scenario.Load()
	isForeign := p.Client != "" || a.folder != nil
	if isForeign && !scenario.IsHunted() {
		share := load.AtLeaderOf(schedule.DefaultLoad.Clients)
		load = schedule.DefaultLoad
		load.AtLeader = share
	}
	return load
}

// LoadedSchedule returns the schedule with the load of this run. The field p.Schedule has the load of the schedule file, which flags can
// override.
func (p *Plan) LoadedSchedule() schedule.Schedule {
	s := p.Schedule
	s.Load = schedule.Load{Clients: p.Clients, Keys: p.Keys, Rate: p.Rate, AtLeader: p.AtLeader, ValueSize: p.ValueSize}
	s.Load.Calm = s.Load.Or(p.standardLoad()).Calm
	s.Load.Readers = p.standardLoad().Readers
	if s.Workload != "" {
		s.Workload = p.Workload
	}
	if s.Nodes != 0 {
		s.Nodes = p.Nodes
	}
	return s
}

// makeSchedule sets the schedule, and checks that it fits the nodes.
func (p *Plan) makeSchedule(seed uint64) error {
	switch {
	case p.Faults != "":
		return p.composeFaults(seed)
	case p.ScheduleFile == "" && p.Scenario == "default" && p.Application():
		p.Schedule = applicationSchedule(seed)
		return p.fitsAs("scenario " + p.Scenario)
	case p.ScheduleFile == "":
		if err := p.drawScenario(seed); err != nil {
			return err
		}
		hasOwnLimit := p.Bounds.Leader != 0 || p.Bounds.Client != 0 || p.Bounds.Terms != 0
		if !hasOwnLimit {
			p.Schedule = p.Schedule.Tolerant()
		}
		return p.fitsAs("scenario " + p.Scenario)
	}
	if p.Schedule.Check != "" && !p.Application() {
		return usage("--schedule %s: check lines only apply to an application, but %s is tested as a cluster", p.ScheduleFile, p.System)
	}
	if p.Seed != "" {
		p.Schedule.Seed = seed
	}
	if !p.Reused { // a replay must do what its run did, and the chains of a hunt are complete
		p.Schedule = p.forScenarios().CompleteChains(p.Schedule)
	}
	p.Scenario = "schedule"
	return p.fitsAs("--schedule " + p.ScheduleFile)
}

func (p *Plan) drawScenario(seed uint64) error {
	scenario, ok := scenarios.Named(p.Scenario)
	if !ok {
		var names []string
		for _, s := range scenarios.Runnable() {
			names = append(names, s.Name)
		}
		hint := suggest.Hint(p.Scenario, names, "`"+ownname.Command()+" list` prints all scenarios")
		return usage("%w %q is not known; %s", schedule.ErrScenario, p.Scenario, hint)
	}
	if scenario.OnlyVirtual() && !p.Virtual() {
		return usage("the scenario %s delivers single messages, so it needs --backend virtual", scenario.Name)
	}

	p.Schedule, p.Unsupported = scenario.ScheduleOn(p.able, p.open("", ""), seed, p.forScenarios())
	return nil
}

// forScenarios describes the system, so that a single run has the faults that a hunt would choose.
func (p *Plan) forScenarios() scenarios.Cluster {
	notPromised, _ := swarm.ParseExceptions(p.notPromised()) // checkRanges reports the error
	has := func(kind fault.Kind) bool {
		return !slices.Contains(notPromised.OfCluster(), string(kind)) && p.possible(fault.Fault{Kind: kind}, p.open("", "")) == nil
	}

	nodes := p.Nodes
	if p.Virtual() && p.adapter.folder != nil {
		nodes = len(p.machineNames())
	}
	plans := nodes >= chain.NodesMin && !p.Pace.NoFailover && has(fault.Chain)
	return scenarios.Cluster{Virtual: p.Virtual(), Plans: plans, Has: has}
}

func (p *Plan) composeFaults(seed uint64) error {
	system := p.open("", "")
	parse := func(list string) ([]fault.Fault, error) {
		return schedule.ParseSupportedFaults(list, func(f fault.Fault) error { return p.possible(f, system) })
	}
	if err := Within("for", p.For, 5*time.Second, 24*time.Hour); err != nil {
		return err
	}
	p.Scenario = "composed"

	items := humanize.SplitList(p.Faults, fault.NodeName)
	isListed := func(item string) bool {
		_, notAFault := fault.ParseFault(item)
		isTypeInCluster := notAFault == nil && !p.Application() // kill leader
		return applist.IsListed(item) && !isTypeInCluster
	}
	if slices.ContainsFunc(items, isListed) {
		return p.scheduleInTurn(items, parse, seed)
	}

	faults, err := parse(p.Faults)
	if err != nil {
		return usage("--faults: %w", err)
	}
	p.Schedule = schedule.Compose(faults, p.For, seed)
	if err := p.fitsAs("--faults"); err != nil {
		return err
	}
	for _, f := range faults {
		if err := p.possible(f, system); err != nil {
			return err
		}
	}
	return nil
}

// scheduleInTurn is for a list with a name from the hunt of an application, which also says how long its fault lasts.
func (p *Plan) scheduleInTurn(items []string, parse func(string) ([]fault.Fault, error), seed uint64) (err error) {
	var known *application.Record
	if p.Application() {
		known = p.shownBy(nil)
	}

	p.Schedule, err = applist.InTurn(items, known, parse, p.For, seed)
	if err != nil {
		return usage("--faults: %w", err)
	}
	if err := p.fitsAs("--faults"); err != nil {
		return err
	}
	return p.refuseImpossible()
}

// fitsAs checks the new schedule. Errors call it `origin`.
func (p *Plan) fitsAs(origin string) error {
	p.origin = origin
	hasOldBuild := p.OldBinary != "" || p.OldImage != ""
	if !p.Schedule.Upgrades() && hasOldBuild && !p.Reused {
		return usage("--binary-old and --image-old need a schedule with an upgrade fault, but %s has none; "+
			"use the rolling-upgrade scenario", p.Scenario)
	}
	p.fitSpares()
	if err := p.fitRunning(); err != nil {
		return err
	}
	return p.backend.fits(p)
}

// refuseImpossible returns an error if the schedule has a fault that the backend or the system does not support.
func (p *Plan) refuseImpossible() error {
	system := p.open("", "")
	for _, e := range p.Schedule.Events {
		if err := p.possible(e.Fault, system); err != nil {
			return err
		}
	}
	return nil
}

// possible returns an error if the backend or the system does not support the fault.
func (p *Plan) possible(f fault.Fault, system harness.System) error {
	ctx := context.Background()
	hint := "; " + ownname.Command() + " doctor shows what each backend supports"
	err := f.PossibleOn(ctx, p.ableFor(f), nil)
	if err == nil || errors.Is(err, errKeepsMembers) {
		hint = ""
		err = f.PossibleOn(ctx, p.ableFor(f), system)
	}
	if errors.Is(err, harness.ErrUnsupported) {
		return fmt.Errorf("the fault %s is not possible here: %w%s", f, err, hint)
	}
	return err
}
