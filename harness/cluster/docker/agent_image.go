package docker

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"strings"
	"sync"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/client"

	"raftlab/harness/scratch"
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

// compileAgent needs a working directory in a module that imports this package, as in `go test`. It builds in raftlab's own module,
// because the go.sum of the other may lack what only the agent imports.
func compileAgent(ctx context.Context, arch string) ([]byte, error) {
	source, err := exec.CommandContext(ctx, "go", "list", "-f", "{{.Module.Dir}}", reflect.TypeFor[Cluster]().PkgPath()).Output()
	if err != nil {
		return nil, fmt.Errorf("find the source with go list: %w", err)
	}
	temp, err := scratch.Make()
	if err != nil {
		return nil, err
	}
	defer temp.Close()

	program := filepath.Join(temp.Path(), "agent")
	build := exec.CommandContext(ctx, "go", "build", "-trimpath", "-buildvcs=false", "-ldflags=-s", "-o", program, "./chaos/agent")
	build.Dir = strings.TrimSpace(string(source))
	build.Env = append(build.Environ(), "CGO_ENABLED=0", "GOOS=linux", "GOARCH="+arch, "GOWORK=off")
	said, err := build.CombinedOutput()
	if err != nil {
		return nil, fmt.Errorf("go build: %w: %s", err, bytes.TrimSpace(said))
	}
	return os.ReadFile(program)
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
