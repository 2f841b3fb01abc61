package compose

import (
	"context"
	"errors"
	"fmt"

	"raftlab/harness"
	"raftlab/harness/cluster/docker"
	"raftlab/internal/compose/projectcopy"
	"raftlab/internal/harness/control"
	"raftlab/internal/sets"
)

// hostWatcher is a system that ends its run if the copy has tried to reach the host. It must call `check` before Close.
type hostWatcher interface{ WatchHost(check func() error) }

// guardHost blocks the copy's connections to the host, however it learns the address. It must precede the start of the first container.
func (c *Cluster) guardHost(ctx context.Context, p *privateCopy, nodes *docker.Adoption) error {
	allowed := projectcopy.AllowedServices(p.project)
	if len(sets.Except(p.Services, allowed)) == 0 {
		return nil
	}

	blocked, err := docker.GuardHost(ctx, nodes, projectcopy.HostGuard(p.project, p.keepsPorts()), allowed)
	if errors.Is(err, harness.ErrUnsupported) {
		c.limits = append(c.limits, fmt.Sprintf("the lab couldn't block connections from the copy's services to your machine: %v", err))
		return nil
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
