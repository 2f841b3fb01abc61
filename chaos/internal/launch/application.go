package launch

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"raftlab/chaos/internal/application"
	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/hunt/known"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/schedule"
	"raftlab/harness"
	"raftlab/internal/backend/containers"
	"raftlab/internal/compose/composefile"
	"raftlab/internal/compose/folder"
	"raftlab/internal/host/ownname"
	"raftlab/internal/sets"
	"raftlab/internal/text/mask"
)

// Application reports whether the plan tests the services of a folder, and no cluster with a client.
func (p *Plan) Application() bool { return p.adapter.isApplication() }

func (a adapter) isApplication() bool { return a.folder != nil && a.folder.Application() }

func applicationOf(title string, f *folder.Folder) *application.System {
	s := &application.System{Title: title, Dir: f.Dir}
	written := f.Written()
	for _, service := range slices.Sorted(maps.Keys(f.Load)) {
		s.Load = append(s.Load, commandOf(service, f.Load[service], written.Load[service]))
	}
	for _, name := range slices.Sorted(maps.Keys(f.Requests)) {
		command := commandOf(f.Requests[name].Service, f.Requests[name].Command, written.Requests[name].Command)
		command.Request = strings.Join(strings.Fields(name), " ")
		s.Load = append(s.Load, command)
	}
	for i := range s.Load {
		if len(s.Load) > 1 {
			s.Load[i].Request = cmp.Or(s.Load[i].Request, s.Load[i].Service)
		}
	}

	for i, placed := range f.Setup {
		s.Setup = append(s.Setup, commandOf(placed.Service, placed.Command, written.Setup[i].Command))
	}

	writtenRules := []map[string]folder.Placed{written.Always, written.Eventually}
	for i, rules := range []map[string]folder.Placed{f.Always, f.Eventually} {
		for _, name := range slices.Sorted(maps.Keys(rules)) {
			command := commandOf(rules[name].Service, rules[name].Command, writtenRules[i][name].Command)
			s.Rules = append(s.Rules, application.Rule{Name: name, Eventually: i == 1, Command: command})
		}
	}
	return s
}

// commandOf masks the written command too, because the user may have typed a password into it.
func commandOf(service string, args, written folder.Command) application.Command {
	c := application.Command{Service: service, Args: args}
	for _, word := range written {
		c.Written = append(c.Written, mask.Text(word))
	}
	return c
}

// watchSettings gives the system of an application the settings that say how the lab watches it.
func (p *Plan) watchSettings(system *application.System) (err error) {
	system.StartWithin = p.StartWithin
	system.IdleMin = p.IdleMin
	system.Outside = p.outside()

	system.Probes, err = application.ParseProbes(p.Probe)
	if err != nil {
		return usage("--probe: %w", err)
	}
	if p.Baseline != "" {
		system.Baseline, err = application.ReadBaseline(p.Baseline)
	}
	if err != nil {
		return usage("--baseline: %w", err)
	}

	system.Regression, err = p.knownChecks(system.Load)
	return err
}

// knownChecks returns those that the field `known` accepts under the entries of a saved schedule, without the schedule's own.
func (p *Plan) knownChecks(load []application.Command) (r application.Regression, _ error) {
	if p.Schedule.Check == "" || p.knownFile() == "" {
		return r, nil
	}
	findings, err := known.Read(p.knownFile())
	if err != nil {
		return r, usage("known in x-raftlab: %w", err)
	}

	for _, f := range findings {
		checks := sets.Except(application.CoveredBy(f.Check, load), []string{p.Schedule.Check})
		switch {
		case f.Expired(time.Now()) || !slices.ContainsFunc(p.Schedule.Entries, f.Lists):
		case f.OnlyHit():
			r.KnownDamage = sets.Union(r.KnownDamage, checks)
		default:
			r.Known = sets.Union(r.Known, checks)
		}
	}
	return r, nil
}

func (p *Plan) outside() []string { return strings.Fields(strings.ReplaceAll(p.Outside, ",", " ")) }

// prepareApplication completes the system of a run if it is an application. The run keeps its baseline, so that a replay can use it.
func (p *Plan) prepareApplication(system harness.System, dir *harness.RunDir) error {
	own, ok := harness.Capability[*application.System](system)
	if !ok {
		return nil
	}
	if err := p.watchSettings(own); err != nil || own.Baseline == nil {
		return err
	}
	return dir.WriteJSON(application.BaselineFile, own.Baseline)
}

// checkApplication refuses the settings that only a cluster has, or only an application.
func (p *Plan) checkApplication() error {
	if !p.Application() && (p.Probe != "" || p.Baseline != "" || p.Outside != "") {
		return usage("--outside, --probe and --baseline only apply to an application, but %s is tested as a cluster", p.System)
	}
	if !p.Application() {
		return nil
	}

	const why = "%s needs a cluster, but %s has no client in x-raftlab, so it is tested as an application; " +
		"%s init --nodes NAMES prepares a cluster"
	for _, setting := range []struct {
		name string
		set  bool
	}{
		{"--backend " + p.Backend, p.Backend != composeBackend{}.name() && !p.Virtual()},
		{"--project", p.Project != ""}, {"--client", p.Client != ""}, {"--nodes", p.Services != ""},
		{"--port", p.Port != 0 || p.Ports != ""}, {"--workload", p.ExactWorkload}, {"--level", p.Level != ""},
		{"--model", p.Model != ""}, {"--operation-timeout", p.OperationTimeout != 0}, {"--autopilot", p.Autopilot},
	} {
		if setting.set {
			return usage(why, setting.name, p.System, ownname.Command())
		}
	}
	return nil
}

// applicationSchedule is the scenario default of an application.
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

// fitsApplication returns an error if the schedule needs a leader, or a command names a service that the project lacks.
func (p *Plan) fitsApplication(services []string) error {
	if !p.Application() {
		return nil
	}
	for _, e := range p.Schedule.Events {
		if e.Fault.Target.NeedsLeader() || fault.Target(e.Fault.Params["from"]).NeedsLeader() || e.Fault.HitsClients() {
			return usage("%s: %s: an application has no leader and no lab clients; name its services, as in --faults 'kill %s'",
				p.origin, e.Fault, services[0])
		}
	}

	system := applicationOf("", p.adapter.folder)
	if err := p.watchSettings(system); err != nil {
		return err
	}
	for _, e := range p.Schedule.Events {
		if err := system.FitsStep(e.Fault, services); err != nil {
			return usage("%s: %s: %w", p.origin, e.Fault, err)
		}
	}
	return p.checkPlacedCommands(system, services)
}

// checkPlacedCommands returns an error if the load or an invariant cannot run in its service.
func (p *Plan) checkPlacedCommands(system *application.System, services []string) error {
	project, err := readFolder(p.adapter.folder, p.Profile)
	if err != nil { // only the installed compose understands the files
		return system.Fits(services)
	}

	inactive := project.DisabledServiceNames()
	if system.Fits(services) != nil && system.Fits(slices.Concat(services, inactive)) == nil {
		return usage("x-raftlab has a command for a service that does not start: %s", composefile.Inactive(project))
	}

	if !p.unprepared { // the command `prepare` may write the scripts
		err = p.adapter.folder.CheckScripts(project)
	}
	if err != nil {
		return usage("x-raftlab: %w", err)
	}
	return cmp.Or(system.Fits(services), checkProbePorts(system.Probes, project))
}

// onDisks returns the services of an application that the schedule needs on simulated disks. The others may have no volume.
func (p *Plan) onDisks() (services []string) {
	for _, e := range p.Schedule.Events {
		for _, service := range p.services {
			selects := func(name string) bool { return names(name, []string{service}) }
			if e.Fault.BreaksDisk() && slices.ContainsFunc(e.Fault.Target.Names(), selects) && !slices.Contains(services, service) {
				services = append(services, service)
			}
		}
	}
	return services
}

// scalings is empty if only the installed compose understands the files.
func (p *Plan) scalings() map[string]containers.Scaling {
	source, err := locateProject(folderOptions(p.adapter.folder, p.Profile))
	if err != nil {
		return nil
	}
	project, err := source.Load(context.Background())
	if err != nil {
		return nil
	}
	return source.Scalings(project)
}

// shownBy returns what a run without faults has shown of the application. Before this run, it returns what the compose file says.
func (p *Plan) shownBy(calm *verdict.Result) *application.Record {
	if calm != nil && calm.Application != nil {
		return calm.Application
	}
	system := applicationOf("", p.adapter.folder)
	r := &application.Record{Load: system.Load, Unlinked: "a hunt learns them from its runs"}
	for _, rule := range system.Rules {
		r.Invariants = append(r.Invariants, application.Invariant{Rule: rule})
	}

	nodes := p.NodeNames()
	if len(nodes) == 0 { // the command `prepare` may have to write a file of the project first
		nodes = []string{"service"}
	}
	for _, name := range nodes {
		c := application.Container{Name: name, Service: name, Movable: true}
		if i := slices.IndexFunc(p.services, func(service string) bool { return names(name, []string{service}) }); i >= 0 {
			c.Service = p.services[i]
		}
		c.Outside = slices.Contains(p.outside(), c.Service)
		r.Containers = append(r.Containers, c)
	}
	return r
}
