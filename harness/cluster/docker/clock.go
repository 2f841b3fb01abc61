package docker

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/client"

	"raftlab/harness"
	"raftlab/harness/cluster/links"
	"raftlab/internal/harness/control"
)

var _ control.ClockChanger = (*Containers)(nil)

func canChangeClocks(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, pingTimeout)
	defer cancel()
	return onEngine(ctx, func(e *engine) error {
		found, err := e.api.Info(ctx, client.InfoOptions{})
		// Podman reports amd64.
		if err == nil && (found.Info.OSType != "linux" || !slices.Contains([]string{"x86_64", "amd64"}, found.Info.Architecture)) {
			err = fmt.Errorf("%w: the lab can only change container clocks on amd64, and the Docker daemon runs on %s",
				harness.ErrUnsupported, found.Info.Architecture)
		}
		return err
	})
}

func (c *Containers) SetClock(ctx context.Context, name string, by time.Duration) error {
	n, err := c.node(name)
	if err != nil {
		return err
	}
	n.residents.evict()

	target := n.id()
	if err := n.clock.Set(ctx, target, by, func() (links.Agent, error) { return c.processAgent(ctx, name+"-clock", target) }); err != nil {
		return fmt.Errorf("docker: change the clock of %s: %w", name, err)
	}
	return nil
}

// processAgent starts an agent in the PID namespace of a container.
func (c *Containers) processAgent(ctx context.Context, name, target string) (links.Agent, error) {
	security, err := c.engine.securityFor(ctx)
	if err != nil {
		return nil, err
	}
	err = c.engine.removeAgent(ctx, c.objectName(name)) // the engine may have created it after the deadline of an earlier call
	if err != nil {
		return nil, err
	}
	id, err := c.startAgent(ctx, c.objectName(name), c.labels("agent", ""), []string{"wait"}, &container.HostConfig{
		PidMode: container.PidMode("container:" + target), NetworkMode: "none",
		CapDrop: []string{"ALL"}, CapAdd: []string{"SYS_PTRACE", "DAC_OVERRIDE"},
		SecurityOpt: security, ReadonlyRootfs: true})
	return c.engine.agent(id, c.agentPath), err
}

func (c *Containers) ClockUse(ctx context.Context, name string) (control.ClockUse, error) {
	n, err := c.node(name)
	if err != nil {
		return control.ClockUse{}, err
	}
	return n.clock.Used(ctx)
}
