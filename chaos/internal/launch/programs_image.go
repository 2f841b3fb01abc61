package launch

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"sync"

	"raftlab/harness/cluster/docker"
	"raftlab/internal/host/scratch"
)

func (ps programs) image() string { return cmp.Or(ps.Image, ps.adapter.image) }

// agentImage returns an image that contains the agent, the program that injects faults into containers. This is the image of the
// nodes if they run raftd.
func (ps programs) agentImage() string {
	if ps.adapter.name == raftd.name {
		return ps.image()
	}
	return labImage()
}

// labImage returns the image with the agent for nodes that have none of their own.
func labImage() string { return cmp.Or(os.Getenv("RAFTLAB_IMAGE"), NodeImage) }

// building is locked while a run looks for a missing image and builds it, so that parallel runs do not build the same image.
var building sync.Mutex

// findImage returns the image of the nodes. It builds that of raftd from the current source, and the default image of another system, such as
// etcd, if that is missing.
func (ps programs) findImage(ctx context.Context, s *setup) (string, error) {
	name := ps.image()
	a := ps.adapter
	switch name {
	case "":
		return "", usage("--system %s needs --image", a.name)
	case NodeImage:
		return s.raftdImage(ctx, ".")
	}

	building.Lock()
	defer building.Unlock()
	_, err := docker.FindImage(ctx, name)
	if err == nil || name != a.image {
		return name, err
	}

	program, err := a.compile(ctx, s.temp.Path())
	if err != nil {
		return "", err
	}
	return name, docker.BuildImage(ctx, name, "/"+a.program, map[string]string{"/" + a.program: program})
}

// mutantImage copies the base image, and replaces raftd in the copy by a raftd with the planted bug.
func (ps programs) mutantImage(ctx context.Context, name string, base docker.Image, temp *scratch.Dir) (string, error) {
	if len(base.EntryPoint) == 0 {
		return "", fmt.Errorf("image %s has no entrypoint, so the lab can't find raftd in it", name)
	}
	built, err := ps.buildMutant(ctx, temp.Path())
	if err != nil {
		return "", err
	}
	program, err := os.ReadFile(built)
	if err != nil {
		return "", err
	}

	// The name is unique, so that one run cannot remove the image of another run.
	tag := fmt.Sprintf("raftlab/node:mutant-%s-%s", ps.Mutant, filepath.Base(temp.Path()))
	if err := docker.ReplaceFile(ctx, name, tag, base.EntryPoint[0], program); err != nil {
		return "", err
	}
	return tag, nil
}

// findOldImage returns the image that the nodes run before the fault `upgrade`. With --mutant, this is the image without the
// planted bug.
func (ps programs) findOldImage(ctx context.Context, s *setup, plain string) (string, error) {
	name := cmp.Or(ps.OldImage, plain)
	image, err := docker.FindImage(ctx, name)
	if err != nil {
		return "", fmt.Errorf("the old build: %w", err)
	}
	if image.ID == s.tested["image_id"] {
		return "", usage("--image-old %s is the same image as %s, but an upgrade needs two different images", name, ps.image())
	}
	s.tested["image_old"] = name
	s.tested["image_old_id"] = image.ID
	return name, nil
}
