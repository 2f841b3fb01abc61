package docker

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/client"
)

// agentCheck remembers that the image of the agent fits this lab.
type agentCheck struct {
	wanted string // containers.AgentVersion, except in a test

	mu     sync.Mutex
	passed bool
}

// checkAgent precedes each container that runs a command of the agent. An image stays on its engine when the source changes, and its agent could misread a command.
func (c *Containers) checkAgent(ctx context.Context) error {
	c.agentCheck.mu.Lock()
	defer c.agentCheck.mu.Unlock()
	if c.agentCheck.passed {
		return nil
	}

	said, err := c.agentVersion(ctx)
	if err != nil {
		return err
	}

	err = c.agentCheck.compare(c.agentImage, said)
	c.agentCheck.passed = err == nil
	return err
}

// compare takes the output of `agent version`.
func (a *agentCheck) compare(image, said string) error {
	if strings.TrimSpace(said) == a.wanted {
		return nil
	}
	first, _, _ := strings.Cut(said, "\n")
	return fmt.Errorf("the agent in the image %s doesn't match this raftlab: `agent version` says %q, not %q; run `make image`",
		image, first, a.wanted)
}

// agentVersion returns all that `agent version` prints.
func (c *Containers) agentVersion(ctx context.Context) (string, error) {
	options := client.ContainerCreateOptions{HostConfig: &container.HostConfig{NetworkMode: "none", CapDrop: []string{"ALL"}}}
	id, err := c.startUnchecked(ctx, options, c.labels("agent", ""), []string{"version"})
	if err != nil {
		return "", err
	}

	var output strings.Builder
	err = c.engine.ended(ctx, "`agent version`", id)
	if err == nil {
		err = c.engine.log(ctx, id, "", &output)
	}
	return strings.TrimSpace(output.String()), errors.Join(err, c.engine.removeAgent(ctx, id))
}
