package launch

import (
	"context"
	"errors"
	"os"

	"raftlab/harness/cluster/docker"
	"raftlab/harness/systems/raftkv"
	"raftlab/internal/host/origin"
	"raftlab/internal/host/ownsource"
)

// NodeImage is the placeholder name of the image with the lab's own raftd and agent, which a run builds on demand; see docker.RaftdImage.
const NodeImage = raftkv.DefaultImage

// raftdImage builds the image with the raftd of the clone around dir, and names this build for the header.
func (s *setup) raftdImage(ctx context.Context, dir string) (string, error) {
	defer sayIfSlow(ctx, "compiling raftd; later runs only recompile what changed").Stop()

	image, err := s.imageOnce(ctx, "raftd-image", func() (string, error) { return docker.RaftdImage(ctx, dir) })
	s.build = DescribeRaftd(ctx, dir) + ", image " + image
	return image, err
}

// agentImage builds the image that programs.agentImage or labImage names.
func (s *setup) agentImage(ctx context.Context, name string) (string, error) {
	if name != NodeImage {
		_, err := docker.FindImage(ctx, name)
		return name, err
	}

	defer sayIfSlow(ctx, "compiling the lab agent; later runs only recompile what changed").Stop()
	return s.imageOnce(ctx, "agent-image", func() (string, error) { return docker.AgentImage(ctx) })
}

// imageOnce builds an image in the first run of a hunt, and returns the same one to all later runs. Each marks it as recently used, because
// a hunt can last for days, and unused images are removed.
func (s *setup) imageOnce(ctx context.Context, role string, build func() (string, error)) (string, error) {
	file, err := buildOnce(s.temp.Path(), role, func(path string) error {
		image, err := build()
		if err != nil {
			return err
		}
		return os.WriteFile(path, []byte(image), 0o600)
	})
	if err != nil {
		return "", err
	}

	image, err := os.ReadFile(file)
	if err != nil {
		return "", err
	}
	return string(image), docker.RenewImage(ctx, string(image))
}

// DescribeRaftd says where the raftd for a directory comes from.
func DescribeRaftd(ctx context.Context, dir string) string {
	from, err := origin.OfRaftd(ctx, dir)
	if errors.Is(err, ownsource.ErrNotFound) {
		return "a prebuilt raftd"
	}
	return "raftd from " + from.String() // the build reports any other error
}
