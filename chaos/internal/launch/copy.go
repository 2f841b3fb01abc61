package launch

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"raftlab/harness/cluster/compose"
	"raftlab/internal/compose/projectcopy"
	"raftlab/internal/harness/control"
	"raftlab/internal/virtual/machine"
)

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

// Copy returns what each run of the plan copies. It starts nothing, and needs no Docker. Resolve has already refused what a run would
// refuse. For a cluster, it names only folders. It is empty if the project cannot be read before its command `prepare` has run.
func (p *Plan) Copy(ctx context.Context) (CopyPlan, error) {
	if err := p.planContainers(ctx); err != nil || p.copied == nil {
		return CopyPlan{}, err
	}

	var plan CopyPlan
	for _, folder := range p.copied.Folders {
		plan.Folders = append(plan.Folders, folder.String())
	}
	if !p.Application() {
		return plan, nil
	}

	plan.Services = p.copied.Services
	plan.Limits = p.copied.Limits
	for _, omission := range p.copied.LeftOut {
		plan.LeftOut = append(plan.LeftOut, omission.Service+", because "+omission.Why)
	}
	return plan, nil
}

// planContainers sets p.copied for an application in containers, with the code that starts its copy.
func (p *Plan) planContainers(ctx context.Context) (err error) {
	if p.copied != nil || !p.Application() || p.Virtual() {
		return nil
	}
	p.copied, err = p.planCopy(ctx)
	return err
}

// planCopy returns nil if only the command `prepare` can make the project readable. Build then checks again.
func (p *Plan) planCopy(ctx context.Context) (*projectcopy.Plan, error) {
	if p.unprepared {
		if _, unreadable := readProject(p.composeOptions()); unreadable != nil {
			return nil, nil
		}
	}

	plan, err := compose.PlanCopy(ctx, p.composeOptions(), p.Out)
	if errors.Is(err, control.ErrOption) {
		return nil, usage("%w", err)
	} else if err != nil {
		return nil, err
	}
	return &plan, nil
}

// planMachines sets p.copied for the machines in virtual time, and tells their mounts which directories they need not copy.
func (p *Plan) planMachines(leftOut []projectcopy.Omission) error {
	views := map[string][]projectcopy.View{} // by the folder
	var copies []*machine.Mount
	for _, m := range slices.AppendSeq(slices.Clone(p.lab.Machines), maps.Values(p.lab.Twins)) {
		if m.Container == nil {
			continue
		}
		var targets []string
		for _, mount := range m.Container.Mounts {
			targets = append(targets, mount.Target)
		}
		for i, mount := range m.Container.Mounts {
			if copiesUserFiles(mount) {
				views[mount.Source] = append(views[mount.Source], projectcopy.View{Target: mount.Target, Mounts: targets})
				copies = append(copies, &m.Container.Mounts[i])
			}
		}
	}

	plan := projectcopy.Plan{Services: p.services, LeftOut: leftOut, Limits: slices.Clone(p.lab.Limits)}
	run, _ := filepath.Abs(filepath.Join(p.Out, "run")) // without it, the copy is only larger
	for _, dir := range slices.Sorted(maps.Keys(views)) {
		folder := projectcopy.NewFolder(dir, views[dir], run)
		plan.Folders = append(plan.Folders, folder)
		for _, mount := range copies {
			if mount.Source == dir {
				mount.Without = folder.Without
			}
		}
	}
	for _, omission := range leftOut {
		p.lab.Limits = append(p.lab.Limits, omission.Limit())
	}

	p.copied = &plan
	return projectcopy.Measure(plan.Folders, int64(p.CopyMax))
}

// omitted returns the services that the copy leaves out.
func (p *Plan) omitted() []projectcopy.Omission {
	if p.copied == nil {
		return nil
	}
	return p.copied.LeftOut
}

// isOmitted reports whether the copy leaves out a service.
func (p *Plan) isOmitted(service string) bool {
	return slices.ContainsFunc(p.omitted(), func(o projectcopy.Omission) bool { return o.Service == service })
}

// checkOmitted refuses a fault, a load or an invariant at a service that the copy leaves out.
func (p *Plan) checkOmitted() error {
	absent := map[string]control.Bystander{}
	for _, o := range p.omitted() {
		absent[o.Service] = control.Bystander{Why: fmt.Sprintf("the copy leaves it out, because %s", o.Why)}
		if _, hasCommand := applicationOf("", p.adapter.folder).Files()[o.Service]; hasCommand {
			return usage("x-raftlab has a command for %s, but the copy leaves this service out, because %s", o.Service, o.Why)
		}
	}
	if len(absent) == 0 {
		return nil
	}

	if err := p.Schedule.Avoids(absent, p.NodeNames()); err != nil {
		return usage("%s: %w", p.origin, WithoutPrefix(err))
	}
	return nil
}
