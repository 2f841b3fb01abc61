package launch

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"raftlab/harness/cluster/compose"
	"raftlab/internal/compose/projectcopy"
	"raftlab/internal/harness/control"
)

// This file plans the private copy of a project in containers. A copy of an application leaves out some services, such as dashboards.

// planContainers sets pr.copied for an application in containers, with the code that starts its copy.
func (pr *userProject) planContainers(ctx context.Context) (err error) {
	if pr.copied != nil || !pr.isApplication() || pr.isVirtual {
		return nil
	}
	pr.copied, err = pr.planCopy(ctx)
	return err
}

// planCopy works out what the private copy contains, without starting it. It returns nil if the project can't be read before its `prepare`
// command has run; Build then checks again.
func (pr userProject) planCopy(ctx context.Context) (*projectcopy.Plan, error) {
	if pr.unprepared {
		if _, unreadable := readProject(pr.options()); unreadable != nil {
			return nil, nil
		}
	}

	plan, err := compose.PlanCopy(ctx, pr.options(), pr.out)
	if errors.Is(err, control.ErrOption) {
		return nil, usage("%w", err)
	} else if err != nil {
		return nil, err
	}
	return &plan, nil
}

// omitted returns the services that the copy leaves out.
func (pr userProject) omitted() []projectcopy.Omission {
	if pr.copied == nil {
		return nil
	}
	return pr.copied.LeftOut
}

// isOmitted reports whether the copy leaves out a service.
func (pr userProject) isOmitted(service string) bool {
	return slices.ContainsFunc(pr.omitted(), func(o projectcopy.Omission) bool { return o.Service == service })
}

// checkOmitted refuses a fault, a load or an invariant at a service that the copy leaves out.
func (pr userProject) checkOmitted(d *draft, nodes []string) error {
	absent := map[string]control.Bystander{}
	for _, o := range pr.omitted() {
		absent[o.Service] = control.Bystander{Why: fmt.Sprintf("the copy leaves it out, because %s", o.Why)}
		if _, hasCommand := applicationOf("", pr.folder).Files()[o.Service]; hasCommand {
			return usage("x-raftlab has a command for %s, but the copy leaves this service out, because %s", o.Service, o.Why)
		}
	}
	if len(absent) == 0 {
		return nil
	}

	return d.avoids(absent, nodes)
}
