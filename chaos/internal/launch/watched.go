package launch

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"raftlab/chaos/internal/application"
	"raftlab/chaos/internal/fault"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/schedule"
	"raftlab/harness"
	"raftlab/internal/compose/folder"
	"raftlab/internal/sets"
	"raftlab/internal/text/mask"
)

// watched is an application's compose project, with the settings that say how the lab watches it. It fills in the application.System of a
// run, and changes nothing else.
type watched struct {
	WatchSettings
	project userProject
}

func (w watched) outside() []string { return strings.Fields(strings.ReplaceAll(w.Outside, ",", " ")) }

// configure gives the system of an application the settings that say how the lab watches it.
func (w watched) configure(system *application.System, s schedule.Schedule) (err error) {
	system.StartWithin = w.StartWithin
	system.IdleMin = w.IdleMin
	system.Outside = w.outside()

	system.Probes, err = application.ParseProbes(w.Probe)
	if err != nil {
		return usage("--probe: %w", err)
	}
	if w.Baseline != "" {
		system.Baseline, err = application.ReadBaseline(w.Baseline)
	}
	if err != nil {
		return usage("--baseline: %w", err)
	}

	system.Regression, err = w.knownChecks(system.Load, s)
	return err
}

// knownChecks returns the checks that may fail in the regression test of a finding, because the field `known` accepts them under
// the same faults. The check that the schedule is meant to test is never among them.
func (w watched) knownChecks(load []application.Command, s schedule.Schedule) (r application.Regression, _ error) {
	if s.Check == "" {
		return r, nil
	}

	findings, err := w.project.knownFindings()

	for _, f := range findings {
		checks := sets.Without(application.CoveredBy(f.Check, load), s.Check)
		switch {
		case f.Expired(time.Now()) || !slices.ContainsFunc(s.Entries, f.Lists):
		case f.OnlyHit():
			r.KnownDamage = sets.Union(r.KnownDamage, checks)
		default:
			r.Known = sets.Union(r.Known, checks)
		}
	}
	return r, err
}

// prepare completes the system of a run if it is an application. The run keeps its baseline, so that a replay can use it.
func (w watched) prepare(system harness.System, s schedule.Schedule, dir *harness.RunDir) error {
	own, ok := harness.Capability[*application.System](system)
	if !ok {
		return nil
	}
	if err := w.configure(own, s); err != nil || own.Baseline == nil {
		return err
	}
	return dir.WriteJSON(application.BaselineFile, own.Baseline)
}

// fits returns an error if the schedule needs a leader, or a command names a service that the project lacks.
func (w watched) fits(d *draft) error {
	if !w.project.isApplication() {
		return nil
	}

	services := w.project.services
	for _, e := range d.Events {
		if e.Fault.Target.NeedsLeader() || fault.Target(e.Fault.Params["from"]).NeedsLeader() || e.Fault.HitsClients() {
			return usage("%s: %s: an application has no leader and no lab clients; name its services, as in --faults 'kill %s'",
				d.origin, e.Fault, services[0])
		}
	}

	system := applicationOf("", w.project.folder)
	if err := w.configure(system, d.Schedule); err != nil {
		return err
	}
	for _, e := range d.Events {
		if err := system.FitsStep(e.Fault, services); err != nil {
			return usage("%s: %s: %w", d.origin, e.Fault, err)
		}
	}
	return w.project.checkPlacedCommands(system, services)
}

// shownBy returns what `calm`, a run without faults, has shown of the application. Without such a run, it returns what the compose
// file says about these nodes.
func (w watched) shownBy(calm *verdict.Result, nodes []string) *application.Record {
	if calm != nil && calm.Application != nil {
		return calm.Application
	}
	system := applicationOf("", w.project.folder)
	r := &application.Record{Load: system.Load, Unlinked: "a hunt learns them from its runs"}
	for _, rule := range system.Rules {
		r.Invariants = append(r.Invariants, application.Invariant{Rule: rule})
	}

	if len(nodes) == 0 { // the command `prepare` may have to write a file of the project first
		nodes = []string{"service"}
	}
	for _, name := range nodes {
		c := application.Container{Name: name, Service: name, Movable: true}
		if i := slices.IndexFunc(w.project.services, func(service string) bool { return names(name, []string{service}) }); i >= 0 {
			c.Service = w.project.services[i]
		}
		c.Outside = slices.Contains(w.outside(), c.Service)
		r.Containers = append(r.Containers, c)
	}
	return r
}

// applicationOf returns the application that x-raftlab declares, with its load, setup and invariants.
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

// commandOf returns a command for a service. `written` is its text in the compose file, for reports; it is masked, because the user
// may have typed a password into it.
func commandOf(service string, args, written folder.Command) application.Command {
	return application.Command{Service: service, Args: args, Written: sets.Map(written, mask.Text)}
}
