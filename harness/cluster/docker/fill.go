package docker

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"math"
	"path"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/client"

	"raftlab/harness"
	"raftlab/internal/containers"
	"raftlab/internal/projectcopy"
)

// FillVolumes copies directories into the volumes of a project that has not started. The engine reads them, because the user may not be
// allowed to: the data of a database belongs to the user of its container.
func FillVolumes(ctx context.Context, a Adoption, copies []containers.Copy) error {
	_, err := withEngine(ctx, func(e *engine) (any, error) {
		c := &Containers{}
		c.init(e, a.RunID, a.AgentImage, defaultAgentPath)
		for _, wanted := range copies {
			if err := c.fill(ctx, wanted); err != nil {
				return nil, fmt.Errorf("docker: copy %s for the test: %w", wanted.Dir, late(err))
			}
		}
		return nil, nil
	})
	return err
}

// fill needs two containers, because the engine locks a container while it reads its files. Neither of them starts.
func (c *Containers) fill(ctx context.Context, wanted containers.Copy) error {
	const place = "/raftlab-copy"
	create := func(mounts ...mount.Mount) (string, error) {
		created, err := c.engine.api.ContainerCreate(ctx, client.ContainerCreateOptions{
			Config:     &container.Config{Image: c.agentImage, Entrypoint: []string{c.agentPath}, Labels: c.labels("agent", "")},
			HostConfig: &container.HostConfig{NetworkMode: "none", Mounts: mounts},
		})
		return created.ID, err
	}
	mounts := []mount.Mount{{Type: mount.TypeBind, Source: wanted.Dir, Target: place, ReadOnly: true}}
	for _, name := range wanted.Without { // an empty volume hides it
		mounts = append(mounts, mount.Mount{Type: mount.TypeVolume, Target: path.Join(place, name),
			VolumeOptions: &mount.VolumeOptions{NoCopy: true}})
	}
	from, err := create(mounts...)
	if err != nil {
		return err
	}
	defer c.engine.removeAgent(ctx, from)
	to, err := create(mount.Mount{Type: mount.TypeVolume, Source: wanted.Volume, Target: place})
	if err != nil {
		return err
	}
	defer c.engine.removeAgent(ctx, to)
	read, err := c.engine.api.CopyFromContainer(ctx, from, client.CopyFromContainerOptions{SourcePath: place})
	if err != nil {
		return err
	}
	defer read.Content.Close()

	content := &io.LimitedReader{R: read.Content, N: cmp.Or(wanted.SizeMax, math.MaxInt64)}
	_, err = c.engine.api.CopyToContainer(ctx, to, client.CopyToContainerOptions{DestinationPath: "/", Content: content})
	if content.N == 0 { // the engine may accept an archive that ends between two files
		tooLarge := projectcopy.TooLarge(projectcopy.Folder{Path: wanted.Dir, Size: wanted.SizeMax}, wanted.SizeMax)
		return fmt.Errorf("%w: %w", harness.ErrOption, tooLarge)
	}
	return err
}
