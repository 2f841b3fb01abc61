package launch

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"

	"github.com/spf13/pflag"

	"raftlab/harness/cluster/docker"
	"raftlab/internal/harness/control"
	"raftlab/internal/host/scratch"
)

// dockerBackend runs the nodes in new containers.
type dockerBackend struct{ ownNodes }

func (dockerBackend) name() string  { return "docker" }
func (dockerBackend) title() string { return "Containers" }

func (dockerBackend) register(f *Flags, s *pflag.FlagSet) {
	s.StringVar(&f.Image, "image", "", "node image, for --backend docker (default: the system's image; raftd's is built from the current source)")
	s.StringVar(&f.OldImage, "image-old", "",
		"older image that the nodes start with and the upgrade fault replaces, for --backend docker")
}

func (dockerBackend) accepts() []flagRule {
	return []flagRule{
		{flag: "image", selects: true, other: "binary"},
		{flag: "image-old", selects: true, other: "binary-old"},
		{flag: "mutant"},
	}
}

func (dockerBackend) resolve(p *Plan) (control.Able, error) {
	options := docker.Options{AgentImage: p.agentImage(), Disks: true, FuseDevice: p.fuse, OldImage: p.oldBuild()}
	return docker.Backend{Options: options}, nil
}

func (dockerBackend) build(ctx context.Context, p *Plan, s *setup) error {
	plain, err := p.findImage(ctx, s)
	if err != nil {
		return err
	}
	base, err := docker.FindImage(ctx, plain)
	if err != nil {
		return err
	}
	s.build = cmp.Or(s.build, fmt.Sprintf("image %s, id %.12s", plain, strings.TrimPrefix(base.ID, "sha256:")))

	agent := plain
	if p.adapter.name != raftd.name {
		agent, err = s.agentImage(ctx, p.agentImage())
		if err != nil {
			return err
		}
	}

	image := plain
	if p.planted != nil {
		if image, err = p.mutantImage(ctx, plain, base, s.temp); err != nil {
			return err
		}
		s.build = DescribeRaftd(ctx, ".") + " with the planted bug"
		s.discard = func() error {
			ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), RemovalTimeout)
			defer cancel()
			return docker.RemoveImage(ctx, image)
		}
		if base, err = docker.FindImage(ctx, image); err != nil {
			return err
		}
	}

	s.system = p.open(image, "")
	s.tested = map[string]string{"image": image, "image_id": base.ID}
	old, err := p.findOldImage(ctx, s, plain)
	options := docker.Options{AgentImage: agent, Disks: p.Schedule.BreaksDisks(), DiskSize: p.Schedule.DiskSize(), OldImage: old}
	s.backend = docker.Backend{Options: options}
	return err
}

func (p *Plan) image() string { return cmp.Or(p.Image, p.adapter.image) }

// building is locked while a run looks for a missing image and builds it, so that parallel runs do not build the same image.
var building sync.Mutex

// findImage returns the image of the nodes. It builds that of raftd from the current source, and the default image of another system, such as
// etcd, if that is missing.
func (p *Plan) findImage(ctx context.Context, s *setup) (string, error) {
	name := p.image()
	a := p.adapter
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
func (p *Plan) mutantImage(ctx context.Context, name string, base docker.Image, temp *scratch.Dir) (string, error) {
	if len(base.EntryPoint) == 0 {
		return "", fmt.Errorf("image %s has no entrypoint, so the lab can't find raftd in it", name)
	}
	built, err := p.buildMutant(ctx, temp.Path())
	if err != nil {
		return "", err
	}
	program, err := os.ReadFile(built)
	if err != nil {
		return "", err
	}

	// The name is unique, so that one run cannot remove the image of another run.
	tag := fmt.Sprintf("raftlab/node:mutant-%s-%s", p.Mutant, filepath.Base(temp.Path()))
	if err := docker.ReplaceFile(ctx, name, tag, base.EntryPoint[0], program); err != nil {
		return "", err
	}
	return tag, nil
}

// findOldImage returns the image that the nodes run before the fault `upgrade`. With --mutant, this is the image without the
// planted bug.
func (p *Plan) findOldImage(ctx context.Context, s *setup, plain string) (string, error) {
	if !p.Schedule.Upgrades() {
		return "", nil
	}
	name := cmp.Or(p.OldImage, plain)
	image, err := docker.FindImage(ctx, name)
	if err != nil {
		return "", fmt.Errorf("the old build: %w", err)
	}
	if image.ID == s.tested["image_id"] {
		return "", usage("--image-old %s is the same image as %s, but an upgrade needs two different images", name, p.image())
	}
	s.tested["image_old"] = name
	s.tested["image_old_id"] = image.ID
	return name, nil
}
