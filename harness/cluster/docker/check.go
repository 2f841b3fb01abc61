package docker

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/containerd/errdefs"
	"github.com/moby/moby/api/types/container"

	"raftlab/harness"
	"raftlab/internal/disk/diskfault"
)

// CheckNetwork returns nil if the lab can cut links between containers of this engine. In `o`, only RunID, AgentImage and
// AgentPath matter.
func CheckNetwork(ctx context.Context, o Options) error {
	return check(ctx, o, func(*Cluster) (*container.HostConfig, error) {
		return &container.HostConfig{CapDrop: []string{"ALL"}, CapAdd: []string{"NET_ADMIN"}}, nil
	}, "check")
}

// CheckDisks returns nil if containers of this engine support simulated disks, and otherwise an error that says what the engine
// lacks. In `o`, only RunID, AgentImage, AgentPath and FuseDevice matter.
func CheckDisks(ctx context.Context, o Options) error {
	err := check(ctx, o, func(c *Cluster) (*container.HostConfig, error) {
		security, err := c.engine.securityFor(ctx)
		hc := &container.HostConfig{}
		disks{security: security}.grant(hc, c.options.FuseDevice)
		return hc, err
	}, "disk-check", checkDirectory)
	if err != nil {
		return fmt.Errorf("docker: the lab cannot inject disk faults with this Docker daemon: %w", err)
	}
	return nil
}

const checkDirectory = "/raftlab-check"

// check runs a command of the agent that tests what the engine supports, such as disk-check. The command runs in a new
// container without a network, and check then removes this container. The error wraps harness.ErrUnsupported if the
// engine lacks something.
func check(ctx context.Context, o Options, configure func(*Cluster) (*container.HostConfig, error), args ...string) error {
	if err := o.defaults(); err != nil {
		return err
	}
	e, err := connect(ctx)
	if err != nil {
		return err
	}
	c := &Cluster{options: o}
	c.init(e, o.RunID, o.AgentImage, o.AgentPath)
	c.agentImage, err = e.findAgentImage(ctx, o.AgentImage)

	var hc *container.HostConfig
	if err == nil {
		hc, err = configure(c)
	}
	if err == nil {
		hc.NetworkMode, hc.Tmpfs = "none", map[string]string{checkDirectory: ""}
		err = c.runCheck(ctx, hc, args)
	}
	if closed := c.Close(ctx); err == nil {
		err = closed
	}
	return err
}

func (c *Cluster) runCheck(ctx context.Context, hc *container.HostConfig, args []string) error {
	id, err := c.startAgent(ctx, c.objectName("check"), c.labels("agent", ""), args, hc)
	if err != nil && !errdefs.IsUnavailable(err) && strings.Contains(err.Error(), c.options.FuseDevice) {
		return fmt.Errorf("%w: the Docker host has no %s (run modprobe fuse there): %w",
			harness.ErrUnsupported, c.options.FuseDevice, err)
	}
	if err == nil {
		err = c.engine.ended(ctx, "the check", id)
	}
	if err != nil {
		return err
	}

	probe, err := c.engine.probe(ctx, id)
	var output bytes.Buffer
	if err = errors.Join(err, c.engine.log(ctx, id, "", &output)); err != nil {
		return err
	}

	text := strings.TrimSpace(output.String())
	switch probe.Exit {
	case 0:
		return nil
	case diskfault.ExitUnsupported:
		return fmt.Errorf("%w: %s", harness.ErrUnsupported, text)
	}
	return fmt.Errorf("the agent in the image %s exited with code %d: %s", c.agentImage, probe.Exit, text)
}
