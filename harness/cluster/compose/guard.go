package compose

import (
	"context"
	"errors"
	"fmt"

	"raftlab/harness"
	"raftlab/harness/cluster/docker"
	"raftlab/internal/compose/projectcopy"
	"raftlab/internal/harness/control"
)

// hostWatcher is a system that ends its run if the copy has tried to reach the host. It must call `check` before Close.
type hostWatcher interface{ WatchHost(check func() error) }

// exemptsServices reports whether the guard lets some services pass. It tells them from the others by their addresses, which must
// therefore be fixed before they start.
func (p *privateCopy) exemptsServices() bool {
	return len(projectcopy.AllowedServices(p.project)) > 0 && projectcopy.NeedsGuard(p.project, p.Services)
}

func (p *privateCopy) refuseUnguarded() error {
	return fmt.Errorf("compose: %w: %w", control.ErrOption, projectcopy.RefuseUnguarded(p.project, p.Services))
}

// guardHost blocks the copy's connections to the host, however it learns the address. It must precede the start of the first container.
func (c *Cluster) guardHost(ctx context.Context, p *privateCopy, nodes *docker.Adoption) error {
	if !projectcopy.NeedsGuard(p.project, p.Services) {
		return nil
	}

	blocked, err := docker.GuardHost(ctx, nodes, projectcopy.HostGuard(p.project, p.keepsPorts()), projectcopy.AllowedServices(p.project))
	if errors.Is(err, harness.ErrUnsupported) {
		return p.refuseUnguarded()
	} else if err != nil {
		return fmt.Errorf("compose: block the copy's connections to your machine: %w", err)
	}

	c.blocked = func(ctx context.Context) error {
		destinations, err := blocked(ctx)
		if refusal := projectcopy.RefuseBlocked(p.project, destinations); refusal != nil {
			return fmt.Errorf("compose: %w: %w", control.ErrOption, refusal)
		}
		return err
	}
	return nil
}

// checkHost returns an error that wraps control.ErrOption if the guard has blocked a connection. It ignores the deadline of its context.
func (c *Cluster) checkHost(ctx context.Context) error {
	if c.blocked == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), closeTimeout)
	defer cancel()
	return c.blocked(ctx)
}
