package launch

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"github.com/spf13/pflag"

	"raftlab/harness/cluster/docker"
	"raftlab/internal/harness/control"
)

// dockerBackend runs the nodes in new containers.
type dockerBackend struct{ ownNodes }

func (dockerBackend) name() string { return "docker" }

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
	options := docker.Options{AgentImage: p.programs.agentImage(), Disks: true, FuseDevice: p.fuse, OldImage: p.programs.oldBuild()}
	return docker.Backend{Options: options}, nil
}

func (dockerBackend) build(ctx context.Context, p *Plan, s *setup) error {
	plain, err := p.programs.findImage(ctx, s)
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
		agent, err = s.agentImage(ctx, p.programs.agentImage())
		if err != nil {
			return err
		}
	}

	image := plain
	if p.programs.planted != nil {
		if image, err = p.programs.mutantImage(ctx, plain, base, s.temp); err != nil {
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

	s.system = p.opener.open(image, "")
	s.tested = map[string]string{"image": image, "image_id": base.ID}
	options := docker.Options{AgentImage: agent, Disks: p.Schedule.BreaksDisks(), DiskSize: p.Schedule.DiskSize()}
	if p.Schedule.Upgrades() {
		options.OldImage, err = p.programs.findOldImage(ctx, s, plain)
	}
	s.backend = docker.Backend{Options: options}
	return err
}
