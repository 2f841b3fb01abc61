package launch

import (
	"cmp"
	"context"
	"errors"
	"os"

	"raftlab/harness/carried"
	"raftlab/harness/cluster/docker"
	"raftlab/harness/systems/raftkv"
)

// NodeImage is the image of raftd and of the agent. An installed raftlab builds its own, so that its agent never comes from another
// release.
var NodeImage = func() string {
	if version := carried.Version(); version != "" {
		return "raftlab/node:" + version
	}
	return raftkv.DefaultImage
}()

// FindOwnImage returns the settings of an image. If it is NodeImage and missing, FindOwnImage builds it from the carried programs.
func FindOwnImage(ctx context.Context, name string) (docker.Image, error) {
	image, err := docker.FindImage(ctx, name)
	if missing := (docker.ImageMissing{}); !errors.As(err, &missing) || name != NodeImage || carried.Version() == "" {
		return image, err
	}

	recipe, err := carried.Recipe()
	if err != nil {
		return docker.Image{}, err
	}
	err = docker.BuildFor(ctx, name, recipe, func(arch string) (map[string][]byte, error) {
		node, err := carried.Read(carried.Node, arch)
		agent, missing := carried.Read(carried.Agent, arch)
		return map[string][]byte{"out/raftd": node, "out/raftlab-agent": agent, "out/data/": nil}, cmp.Or(err, missing)
	})
	if err != nil {
		return docker.Image{}, err
	}
	return docker.FindImage(ctx, name)
}

// agentImage returns an image that contains the agent, the program that injects faults into containers. This is the image of the
// nodes if they run raftd, otherwise the default image of raftd.
func (p *Plan) agentImage() string {
	if p.adapter.name == raftd.name && !p.Adopted() {
		return p.image()
	}
	return cmp.Or(os.Getenv("RAFTLAB_IMAGE"), NodeImage)
}
