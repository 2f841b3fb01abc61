package launch

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"raftlab/chaos/internal/generate/swarm"
	"raftlab/chaos/internal/humanize"
	"raftlab/chaos/internal/judge/verdict"
	"raftlab/chaos/internal/run/pace"
	"raftlab/harness"
	"raftlab/internal/compose/projectcopy"
	"raftlab/internal/harness/control"
	"raftlab/internal/sets"
)

// This file describes a plan to its user. Only Copy changes the plan, by caching its result.

// Title returns the header of a run. After Build, it also names the tested build.
func (p *Plan) Title() string {
	if p.Application() {
		text := fmt.Sprintf("run     %s  seed=%d  application %s", p.Scenario, p.Schedule.Seed, p.opener.open("", "").Name())
		if p.Virtual() {
			text += "  in virtual time"
		}
		return text
	}

	where := p.Backend
	if p.Virtual() {
		where = "in virtual time"
	}

	text := fmt.Sprintf("run     %s  seed=%d  workload %s  %s  %s  %s  %s", p.Scenario, p.Schedule.Seed, p.Workload, p.backend.describe(p),
		humanize.Count(p.Clients, "client"), humanize.Count(p.Keys, "active key"), where)
	if p.adapter.folder != nil {
		text += "  system " + p.opener.open("", "").Name()
	} else if p.System != raftd.name && p.System != "" {
		text += "  system " + p.System
	}
	if p.Mutant != "" {
		text += "  planted bug " + p.Mutant
	}

	if p.emulated {
		text += "\n        " + verdict.Emulation
	}
	if p.Deployed() != "" {
		text += "\nraftd   " + p.Deployed()
	}
	if !p.opener.mixed.IsZero() {
		text += "\nroles   " + p.opener.mixed.String()
	}
	if p.build != "" {
		text += "\nbuild   " + p.build
	}
	return text
}

// Where says in a word or two where the nodes run.
func (p *Plan) Where() string {
	switch p.backend.(type) {
	case dockerBackend, composeBackend:
		return "containers"
	case processBackend:
		return "processes"
	case virtualBackend:
		return "virtual time"
	}
	return "pods"
}

// Print prints the schedule in the format of --schedule. Comments say what else a run would do.
func (p *Plan) Print(stdout io.Writer) {
	for _, what := range p.Unsupported {
		fmt.Fprintf(stdout, "# unsupported: %s\n", what)
	}
	for _, text := range p.Intent() {
		fmt.Fprintf(stdout, "# a run will %s\n", text)
	}
	for _, limit := range p.project.ignoredFields() {
		fmt.Fprintf(stdout, "# %s\n", limit)
	}
	if p.virtual.lab != nil && !p.Application() { // the limits of an application are in the plan of its copy
		for _, line := range slices.Concat(p.CommandLines(), p.virtual.lab.Limits) {
			fmt.Fprintf(stdout, "# %s\n", strings.Join(strings.Fields(line), " "))
		}
	}

	declared := p.Pace
	if system, ok := harness.Capability[harness.Pacer](p.opener.open("", "")); ok && declared.Election == 0 {
		declared = system.Pace()
	}

	fmt.Fprintf(stdout, "# %s\n", p.Invocation().Command())
	if f := p.project.section; p.project.unprepared {
		fmt.Fprintf(stdout, "# a run first executes %q in %s\n", f.Prepare, f.Dir)
	}
	if longer := pace.Extension(declared.Election); longer > 0 {
		fmt.Fprintf(stdout, "# partitions, pauses and other faults on the leader last %v longer, because an election takes %v\n",
			longer, declared.Election)
	}
	fmt.Fprint(stdout, p.LoadedSchedule())
}

// Intent returns sentences that warn the user of what a run will do to a cluster that is already running. It is empty if the run starts its
// own nodes.
func (p *Plan) Intent() []string {
	if p.Project == "" || p.Application() {
		return nil
	}

	var faults []string
	for _, e := range p.Schedule.Events {
		faults = sets.With(faults, humanize.Fault(e.Fault.String()))
	}
	injects := "inject no faults into the running project " + p.Project
	if len(faults) > 0 {
		injects = fmt.Sprintf("inject these faults into the running project %s, for about %v: %s; its clients may get errors meanwhile",
			p.Project, p.Schedule.End.Round(time.Second), strings.Join(faults, ", "))
	}

	writes := "write only keys with a new prefix, which stay in the store"
	if _, removes := harness.Capability[control.KeyRemover](p.opener.open("", "")); removes {
		writes = "write only keys with a new prefix, and delete them at the end"
	}
	heals := "heal every fault, even after Ctrl-C"
	if swarm.NewNodes(p.Schedule.Events...) > 0 {
		heals += ", and remove the members it added; your nodes remain members and keep their data"
	}
	return []string{injects, writes, heals}
}

// Outline says what a hunt of an application will test, before anything starts.
func (p *Plan) Outline(ctx context.Context) []string {
	known := p.application().shownBy(nil, p.NodeNames())
	copied, _ := p.Copy(ctx) // Resolve has reported a refusal
	lines := copied.Lines()

	var loads, invariants []string
	for _, load := range known.Load {
		command := strings.Join(strings.Fields(load.String()), " ")
		loads = append(loads, cmp.Or(load.Request, load.Service)+": "+humanize.Shorten(command, humanize.LineMax/2))
	}
	for _, invariant := range known.Invariants {
		invariants = append(invariants, humanize.Printable(invariant.Name))
	}
	none := "none, so no data is checked"
	if len(loads) > 0 {
		none = "none, so only the writes with RAFTLAB_ID are checked"
	}
	lines = append(lines,
		"load: "+cmp.Or(strings.Join(loads, "; "), "none"),
		"invariants: "+cmp.Or(strings.Join(invariants, "; "), none))
	if p.Probe != "" {
		lines = append(lines, "probes: "+p.Probe)
	}
	if p.Outside != "" {
		lines = append(lines, "outside: "+p.Outside)
	}
	if p.Virtual() {
		lines = append(lines, "containers: only for a failure without faults, which is retried in real time on a private copy of the project")
	}
	return lines
}

// CopyPlan says what the private copy of a project contains, and how it differs from the project.
type CopyPlan struct {
	Services []string
	LeftOut  []string // a phrase for each: its name, and why
	Folders  []string // path and size
	Limits   []string
}

// Lines returns the plan for the user. It has no lines if nothing is copied.
func (c CopyPlan) Lines() (lines []string) {
	add := func(title string, texts ...string) {
		for _, text := range texts {
			if text != "" { // a name may contain a line break, which would end the comment of a dry run
				lines = append(lines, title+": "+strings.Join(strings.Fields(text), " "))
			}
		}
	}
	add("services", strings.Join(c.Services, ", "))
	add("left out", c.LeftOut...)
	add("copied for each run", c.Folders...)
	add("not covered", c.Limits...)
	return lines
}

// Copy describes the private copy that each run of the plan starts. It starts nothing, needs no Docker, and caches its result in p.project.
// For a cluster, the description has only the copied directories. It is empty if the project cannot be read before its `prepare` command
// has run.
func (p *Plan) Copy(ctx context.Context) (CopyPlan, error) {
	if err := p.project.planContainers(ctx); err != nil || p.project.copied == nil {
		return CopyPlan{}, err
	}

	plan := CopyPlan{Folders: sets.Map(p.project.copied.Folders, projectcopy.Folder.String)}
	if !p.Application() {
		return plan, nil
	}

	plan.Services = p.project.copied.Services
	plan.Limits = p.project.copied.Limits
	for _, omission := range p.project.copied.LeftOut {
		plan.LeftOut = append(plan.LeftOut, omission.Service+", because "+omission.Why)
	}
	return plan, nil
}
