package launch

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"raftlab/chaos/mutants"
	"raftlab/harness/cluster/docker"
	"raftlab/harness/systems/raftkv"
	"raftlab/internal/host/carried"
	"raftlab/internal/host/ownsource"
)

// NodeImage is the image of raftd and of the agent. An installed or fetched raftlab has one of its own, so that its agent never comes from
// another release.
var NodeImage = func() string {
	if version := carried.Version(); version != "" {
		return "raftlab/node:" + version
	}
	if module := ownsource.Fetched(); module != nil {
		return fmt.Sprintf("raftlab/node:%.6x", sha256.Sum256([]byte(module.Path+module.Version+module.Sum)))
	}
	return raftkv.DefaultImage
}()

// FindOwnImage returns the settings of an image. If it is NodeImage and missing, FindOwnImage builds it from the carried programs, or from
// the source of raftlab.
func FindOwnImage(ctx context.Context, name string) (docker.Image, error) {
	image, missing := docker.FindImage(ctx, name)
	if !errors.As(missing, new(docker.ImageMissing)) || name != NodeImage {
		return image, missing
	}

	var err error
	if carried.Version() != "" {
		err = buildCarriedImage(ctx)
	} else {
		err = compileImage(ctx, missing)
	}
	if err != nil {
		return docker.Image{}, err
	}
	return docker.FindImage(ctx, name)
}

func buildCarriedImage(ctx context.Context) error {
	recipe, err := carried.Recipe()
	if err != nil {
		return err
	}
	return buildImage(ctx, recipe, carried.Read)
}

// compileImage returns `missing`, which asks for `make image`, to a user who has a clone to run it in.
func compileImage(ctx context.Context, missing error) error {
	source, err := ownsource.Find(ctx)
	_, outsideOfClone := mutants.ModuleRoot(".")
	if ownsource.Fetched() == nil && (err != nil || outsideOfClone == nil) {
		return missing
	}
	if err != nil {
		return fmt.Errorf("cannot build the image %s: %w", NodeImage, err)
	}

	dockerfile, err := os.ReadFile(filepath.Join(source.Dir, "Dockerfile"))
	if err != nil {
		return err
	}
	packages := map[string]string{carried.Node: RaftdPackage, carried.Agent: "./chaos/agent"}
	return buildImage(ctx, lastStage(string(dockerfile)), func(name, arch string) ([]byte, error) {
		return source.Compile(ctx, packages[name], arch)
	})
}

// lastStage returns the stage of the Dockerfile that copies the programs, as `make image` does. It pulls no base image.
func lastStage(dockerfile string) string {
	const first = "FROM scratch\n"
	_, stage, _ := strings.Cut(dockerfile, first)
	return first + strings.NewReplacer(" --from=build", "", " /out/", " out/").Replace(stage)
}

// buildImage builds NodeImage. `program` has the signature of carried.Read.
func buildImage(ctx context.Context, recipe string, program func(name, arch string) ([]byte, error)) error {
	return docker.BuildFor(ctx, NodeImage, recipe, func(arch string) (map[string][]byte, error) {
		node, err := program(carried.Node, arch)
		if err != nil {
			return nil, err
		}
		agent, err := program(carried.Agent, arch)
		return map[string][]byte{"out/raftd": node, "out/raftlab-agent": agent, "out/data/": nil}, err
	})
}

// agentImage returns an image that contains the agent, the program that injects faults into containers. This is the image of the
// nodes if they run raftd, otherwise the default image of raftd.
func (p *Plan) agentImage() string {
	if p.adapter.name == raftd.name && !p.Adopted() {
		return p.image()
	}
	return cmp.Or(os.Getenv("RAFTLAB_IMAGE"), NodeImage)
}
