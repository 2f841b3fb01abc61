package docker

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"strings"
	"sync"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/client"

	"raftlab/internal/host/ownsource"
)

// This file finds an image with the agent if the caller has none.

// labImage is the image that `make image` builds.
const labImage = "raftlab/node:lab"

// chooseAgentImage implements the default of Options.AgentImage. A cluster without an agent still starts, because kills and pauses need none.
func (c *Cluster) chooseAgentImage(ctx context.Context, nodeImage string) {
	c.agentImage = nodeImage
	if c.agentPath != defaultAgentPath || c.hasAgent(ctx, nodeImage) {
		return
	}

	compiled, err := c.engine.compiledAgent(ctx)
	switch {
	case err == nil:
		c.agentImage = compiled
	case c.hasAgent(ctx, labImage):
		c.agentImage = labImage
	default:
		c.noAgent = fmt.Errorf("the image %s has no agent; run `make image` in the clone of raftlab, since compiling it failed: %w", nodeImage, err)
	}
}

func (c *Cluster) hasAgent(ctx context.Context, image string) bool {
	holder, err := c.engine.api.ContainerCreate(ctx, client.ContainerCreateOptions{
		Config: &container.Config{Image: image, Entrypoint: []string{c.agentPath}, Labels: c.labels("agent", "")},
	})
	if err != nil {
		return false
	}
	defer c.engine.removeAgent(ctx, holder.ID)

	_, err = c.engine.api.ContainerStatPath(ctx, holder.ID, client.ContainerStatPathOptions{Path: c.agentPath})
	return err == nil
}

// compiled is the agent that this process has compiled.
var compiled struct {
	sync.Mutex
	arch    string
	program []byte
}

// compiledAgent returns an image with only the agent. Its tag is the hash of the program, so later tests find it again.
func (e *engine) compiledAgent(ctx context.Context) (image string, err error) {
	version, err := e.api.ServerVersion(ctx, client.ServerVersionOptions{})
	if err != nil {
		return "", err
	}

	compiled.Lock()
	defer compiled.Unlock()
	if compiled.program == nil || compiled.arch != version.Arch {
		compiled.arch = version.Arch
		compiled.program, err = compileAgent(ctx, version.Arch)
		if err != nil {
			return "", err
		}
	}

	image = fmt.Sprintf("raftlab/agent:%.6x", sha256.Sum256(compiled.program))
	_, err = e.findImage(ctx, image)
	if errors.As(err, new(ImageMissing)) {
		err = e.build(ctx, image, "FROM scratch\nCOPY agent "+defaultAgentPath+"\n", file{"agent", 0o755, compiled.program})
	}
	return image, err
}

func compileAgent(ctx context.Context, arch string) ([]byte, error) {
	source, err := ownsource.Find(ctx)
	if err != nil {
		return nil, err
	}
	return source.Compile(ctx, "./chaos/agent", arch, "-buildvcs=false") // so that a commit does not change the tag
}

// agentImageOf returns a.AgentImage. If the engine lacks it, the image of a node of raftd serves, because each has the agent.
func (e *engine) agentImageOf(ctx context.Context, a Adoption) (string, error) {
	_, absent := e.findImage(ctx, a.AgentImage)
	if !errors.As(absent, new(ImageMissing)) || !a.Lasting {
		return a.AgentImage, absent
	}

	containers, err := e.containersOf(ctx, a.Project)
	if err != nil {
		return "", err
	}
	if len(containers) == 0 {
		return "", missing(a.Project)
	}

	for _, found := range containers {
		if strings.HasPrefix(found.Image, "raftlab/node:") {
			return found.ImageID, nil
		}
	}
	return "", absent
}
