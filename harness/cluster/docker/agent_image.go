package docker

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/moby/moby/client"
)

// This file finds an image with the agent if the caller has none.

// chooseAgentImage implements the default of Options.AgentImage. A cluster without an agent still starts, because kills and pauses need none.
func (c *Cluster) chooseAgentImage(ctx context.Context, nodeImage string) {
	c.agentImage = nodeImage
	if c.agentPath != defaultAgentPath || c.hasAgent(ctx, nodeImage) {
		return
	}

	own, err := c.engine.agentImage(ctx)
	if err != nil {
		c.noAgent = fmt.Errorf("the image %s has no agent: %w", nodeImage, err)
		return
	}
	c.agentImage = own
}

func (c *Cluster) hasAgent(ctx context.Context, image string) bool {
	holder, err := c.engine.api.ContainerCreate(ctx, client.ContainerCreateOptions{Config: c.idleAgent(image)})
	if err != nil {
		return false
	}
	defer c.engine.removeAgent(ctx, holder.ID)

	_, err = c.engine.api.ContainerStatPath(ctx, holder.ID, client.ContainerStatPathOptions{Path: c.agentPath})
	return err == nil
}

// findAgentImage returns the name under which the engine has an image with the agent.
func (e *engine) findAgentImage(ctx context.Context, name string) (string, error) {
	if name == labImage {
		return e.agentImage(ctx)
	}
	_, err := e.findImage(ctx, name)
	return name, err
}

// agentImageOf returns a.AgentImage. If the engine lacks it, the image of a node of raftd serves, because each has the agent.
func (e *engine) agentImageOf(ctx context.Context, a Adoption) (string, error) {
	image, absent := e.findAgentImage(ctx, a.AgentImage)
	if !errors.As(absent, new(ImageMissing)) || !a.Lasting {
		return image, absent
	}

	containers, err := e.containersOf(ctx, a.Project)
	if err != nil {
		return "", err
	}
	if len(containers) == 0 {
		return "", missing(a.Project)
	}

	nodes, err := e.raftdNodes(ctx, containers)
	if len(nodes) == 0 {
		return "", cmp.Or(err, absent)
	}
	return nodes[0].Image, nil
}
