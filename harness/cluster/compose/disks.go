package compose

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path"
	"slices"
	"sync"

	"github.com/compose-spec/compose-go/v2/types"

	"raftlab/harness"
	"raftlab/harness/cluster/docker"
	"raftlab/internal/harness/control"
)

var errNoDisks = fmt.Errorf("compose: the nodes have no simulated disks, because Options.Disks is not set: %w", harness.ErrUnsupported)

func errRuns(project string) error {
	return fmt.Errorf("compose: %w: disk faults need nodes that the lab starts on simulated disks, "+
		"but the project %s is already running; omit --project and pass its directory or compose file, so that the lab starts a copy",
		harness.ErrUnsupported, project)
}

// proven contains the options for which probeDisks has succeeded. The probe takes seconds, and a search asks before each run. If
// the project changes meanwhile, Start reports what it lacks.
var proven sync.Map

// probeDisks returns nil if Start can put the nodes on simulated disks.
func (b Backend) probeDisks(ctx context.Context) error {
	key := fmt.Sprintf("%q", [][]string{{b.File, b.AgentImage}, b.Files, b.Profiles, b.Env, b.Nodes})
	if _, done := proven.Load(key); done {
		return nil
	}

	ctx, cancel := resolving(ctx)
	defer cancel()
	c, err := open(ctx, b.Options)
	if err != nil {
		return err
	}

	var engine error
	var probing sync.WaitGroup
	probing.Go(func() {
		engine = docker.Backend{AgentImage: b.AgentImage, Disks: true}.Can(ctx, control.SimulateDisks)
	})
	err = checkVolumes(ctx, c, b.Nodes)
	probing.Wait()

	if refusal := cmp.Or(err, engine); refusal != nil {
		return refusal
	}
	proven.Store(key, true)
	return nil
}

// checkVolumes returns an error if a node has no volume for docker.PutOnDisks. It trusts an image that is not built or pulled yet.
func checkVolumes(ctx context.Context, c command, nodes []string) error {
	project, err := c.resolve(ctx)
	if err != nil {
		return err
	}
	chosen, err := docker.Adoption{Services: nodes}.Select(project.names())
	if err != nil {
		return err
	}

	names := slices.DeleteFunc(project.names(), func(name string) bool { return len(nodes) > 0 && !chosen[name] })
	users := map[string]int{}
	for _, name := range names {
		for _, m := range project.Services[name].Volumes {
			users[m.Source]++
		}
	}
	own := func(m types.ServiceVolumeConfig) bool {
		if info, err := os.Stat(m.Source); m.Type == "bind" && err == nil && !info.IsDir() {
			return false
		}
		unshared := m.Source == "" || users[m.Source] == 1
		return !m.ReadOnly && m.Type != "tmpfs" && unshared
	}

	for _, name := range names {
		service := project.Services[name]
		if service.Image == "" || slices.ContainsFunc(service.Volumes, own) {
			continue
		}

		image, err := docker.FindImage(ctx, service.Image)
		if errors.As(err, &docker.ImageMissing{}) {
			continue
		} else if err != nil {
			return err
		}
		if !slices.ContainsFunc(image.Volumes, func(dir string) bool {
			return !slices.ContainsFunc(service.Volumes, func(m types.ServiceVolumeConfig) bool { return m.Target == path.Clean(dir) })
		}) {
			return fmt.Errorf("compose: %s: %w", name, docker.ErrNoVolume)
		}
	}
	return nil
}
