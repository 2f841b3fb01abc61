package docker

import (
	"context"
	"fmt"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/client"
)

// The agent of a simulated disk ends its container from the inside, so the engine would start the container again at once. The lab
// therefore suspends the restart policy for as long as such a fault lasts. The engine itself ignores the policy only after a kill
// through its API: https://docs.docker.com/engine/containers/start-containers-automatically/#restart-policy-details

// restartPolicy is the policy that the user has given a container.
type restartPolicy struct {
	container.RestartPolicy
	suspended bool
	damaged   bool // the node has damaged files, with which it may end at each start
}

// suspendPolicy keeps the engine from starting these nodes again.
func (c *Containers) suspendPolicy(ctx context.Context, names ...string) error {
	for _, name := range names {
		err := c.updatePolicy(ctx, name, true)
		if err != nil {
			return fmt.Errorf("docker: suspend the restart policy of %s: %w", name, err)
		}
	}
	return nil
}

// restorePolicy ends suspendPolicy, unless the node still has damaged files.
func (c *Containers) restorePolicy(ctx context.Context, name string) error {
	err := c.updatePolicy(ctx, name, false)
	if err != nil {
		return fmt.Errorf("docker: restore the restart policy of %s: %w", name, err)
	}
	return nil
}

func (c *Containers) updatePolicy(ctx context.Context, name string, suspend bool) error {
	n, err := c.node(name)
	if err != nil {
		return err
	}

	n.mu.Lock()
	defer n.mu.Unlock()
	suspend = suspend || n.policy.damaged
	if n.diskAgent == "" || n.policy.IsNone() || n.policy.suspended == suspend {
		return nil
	}

	policy := n.policy.RestartPolicy
	if suspend {
		policy = container.RestartPolicy{Name: container.RestartPolicyDisabled}
	}
	_, err = c.engine.api.ContainerUpdate(ctx, n.container, client.ContainerUpdateOptions{RestartPolicy: &policy})
	if err != nil {
		return late(err)
	}
	n.policy.suspended = suspend
	return nil
}

func (n *node) setDamaged(damaged bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.policy.damaged = damaged
}
