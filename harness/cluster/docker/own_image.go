package docker

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"sync"
	"time"

	"github.com/containerd/errdefs"
	"github.com/moby/moby/client"

	"raftlab/internal/backend/containers"
	"raftlab/internal/host/carried"
	"raftlab/internal/host/origin"
	"raftlab/internal/host/ownsource"
)

// This file builds the images of raftd and of the agent. Their tags are hashes of their content, so an edit never meets an old image, and
// two clones share an image only if it is the same.

// labImage stands for the lab's own raftd and agent. Only a raftlab without access to its source runs the image that has this name, which
// `make image` builds.
const labImage = "raftlab/node:lab"

// RaftdImage returns an image with the agent, and with the raftd of the clone that contains dir. Outside of a clone, it has the raftd that
// belongs to this raftlab.
func RaftdImage(ctx context.Context, dir string) (string, error) {
	return withEngine(ctx, func(e *engine) (string, error) { return e.raftdImage(ctx, dir) })
}

func (e *engine) raftdImage(ctx context.Context, dir string) (string, error) {
	from, err := origin.OfRaftd(ctx, dir)
	if errors.Is(err, ownsource.ErrNotFound) {
		_, err = e.findImage(ctx, labImage)
		return labImage, err
	}
	if err != nil {
		return "", err
	}

	raftd, err := e.binary(ctx, from, carried.Node)
	if err != nil {
		return "", err
	}
	agent, err := e.ownAgent(ctx)
	if err != nil {
		return "", err
	}

	node, err := newNodeRecipe(from.Files(), raftd, agent)
	if err != nil {
		return "", fmt.Errorf("docker: build the image of raftd: %w", err)
	}
	return e.buildByContent(ctx, containers.RaftdRepository, node)
}

// BuildNodeImage builds the Dockerfile in `source` as RaftdImage does, but with these binaries and this tag.
func BuildNodeImage(ctx context.Context, tag string, source fs.FS, raftd, agent []byte) error {
	node, err := newNodeRecipe(source, raftd, agent)
	if err != nil {
		return fmt.Errorf("docker: build %s: %w", tag, err)
	}
	return onEngine(ctx, func(e *engine) error { return node.build(ctx, e, tag) })
}

// AgentImage returns an image with the agent of this raftlab.
func AgentImage(ctx context.Context) (string, error) {
	return withEngine(ctx, func(e *engine) (string, error) { return e.agentImage(ctx) })
}

// agentImage falls back to the image of `make image` on a machine without Go or the source. checkAgent refuses it if it is outdated.
func (e *engine) agentImage(ctx context.Context) (string, error) {
	agent, failed := e.ownAgent(ctx)
	if failed == nil {
		files := map[string]file{"agent": {"agent", 0o755, agent}}
		return e.buildByContent(ctx, containers.AgentRepository, recipe{"FROM scratch\nCOPY agent " + defaultAgentPath + "\n", files})
	}

	_, err := e.findImage(ctx, labImage)
	if err != nil {
		return "", fmt.Errorf("%w, because the lab cannot build its agent: %w", err, failed)
	}
	return labImage, nil
}

func (e *engine) ownAgent(ctx context.Context) ([]byte, error) {
	from, err := origin.OfLab(ctx)
	if err != nil {
		return nil, err
	}
	return e.binary(ctx, from, carried.Agent)
}

// binary returns a binary for the architecture of the Docker daemon.
func (e *engine) binary(ctx context.Context, from origin.Origin, name string) ([]byte, error) {
	version, err := e.api.ServerVersion(ctx, client.ServerVersionOptions{})
	if err != nil {
		return nil, fmt.Errorf("docker: %w", err)
	}
	return from.Binary(ctx, name, "linux", version.Arch)
}

// building keeps parallel runs from building the same image.
var building sync.Mutex

// unusedMax is how long an image outlives its last use. Each edit of raftd leaves one behind.
const unusedMax = 24 * time.Hour

// buildByContent builds an image unless the repository has it, and returns its name.
func (e *engine) buildByContent(ctx context.Context, repository string, r recipe) (string, error) {
	sum := sha256.New()
	fmt.Fprintf(sum, "%q", r.text)
	for _, f := range r.sortedFiles() {
		fmt.Fprintf(sum, "%q %o %x", f.name, f.mode, sha256.Sum256(f.data))
	}
	image := fmt.Sprintf("%s:%.6x", repository, sum.Sum(nil))

	building.Lock()
	defer building.Unlock()

	err := e.renewImage(ctx, image)
	if !errdefs.IsNotFound(err) {
		return image, err
	}

	_, _ = e.removeOldImages(ctx, repository, unusedMax) // what stays only takes space
	if err := r.build(ctx, e, image); err != nil {
		return "", err
	}
	return image, e.renewImage(ctx, image) // the cache of the builder may have given it an old date
}
