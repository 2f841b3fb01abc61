package docker

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"io"
	"math"
	"path"

	"github.com/containerd/errdefs"
	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/client"

	"raftlab/internal/backend/containers"
	"raftlab/internal/compose/projectcopy"
	"raftlab/internal/harness/control"
)

// FillVolumes copies directories into the volumes of a project that has not started. The engine reads them, because the user may not be
// allowed to: the data of a database belongs to the user of its container.
func FillVolumes(ctx context.Context, a Adoption, copies []containers.Copy) error {
	return onEngine(ctx, func(e *engine) error {
		c := e.containersFor(a, defaultAgentPath)
		for _, wanted := range copies {
			if err := c.fill(ctx, wanted, "/"); err != nil {
				return fmt.Errorf("docker: copy %s for the test: %w", wanted.Dir, late(err))
			}
		}
		return nil
	})
}

// CopyFile is for the lab's own copies of projects. The engine copies a file with its owner into a new volume of the run. The result is the
// path of the copy on the machine of the engine, because a container cannot mount one file of a volume before API 1.45.
func CopyFile(ctx context.Context, a Adoption, file string) (string, error) {
	return withEngine(ctx, func(e *engine) (string, error) {
		c := e.containersFor(a, defaultAgentPath)
		created, err := e.api.VolumeCreate(ctx, client.VolumeCreateOptions{Name: c.objectName(rand.Text()), Labels: c.labels("data", "")})
		if err == nil {
			err = c.fill(ctx, containers.Copy{Dir: file, Volume: created.Volume.Name}, copyPlace)
		}
		return path.Join(created.Volume.Mountpoint, copyPlace), late(err)
	})
}

// IsFile is for the lab's own copies of projects. It reports whether the engine finds a regular file at a path that the user cannot see.
func IsFile(ctx context.Context, a Adoption, name string) bool {
	regular, err := withEngine(ctx, func(e *engine) (bool, error) {
		c := e.containersFor(a, defaultAgentPath)
		id, err := c.createReader(ctx, containers.Copy{Dir: name})
		if err != nil {
			return false, err
		}
		defer e.removeAgent(ctx, id)

		found, err := e.api.ContainerStatPath(ctx, id, client.ContainerStatPathOptions{Path: copyPlace})
		return found.Stat.Mode.IsRegular(), err
	})
	return err == nil && regular
}

// copyPlace is where the containers of a copy mount the original and the volume.
const copyPlace = "/raftlab-copy"

func (c *Containers) createWith(ctx context.Context, mounts ...mount.Mount) (string, error) {
	created, err := c.engine.api.ContainerCreate(ctx, client.ContainerCreateOptions{
		Config:     c.idleAgent(c.agentImage),
		HostConfig: &container.HostConfig{NetworkMode: "none", Mounts: mounts},
	})
	return created.ID, err
}

// createReader creates a container that has the original at copyPlace.
func (c *Containers) createReader(ctx context.Context, wanted containers.Copy) (string, error) {
	paths, err := c.engine.paths(ctx)
	if err != nil {
		return "", err
	}
	source, err := paths.OnEngine(wanted.Dir)
	if err != nil {
		return "", fmt.Errorf("%w: %w", control.ErrOption, err)
	}

	mounts := []mount.Mount{{Type: mount.TypeBind, Source: source, Target: copyPlace, ReadOnly: true}}
	for _, name := range wanted.Without { // an empty volume hides it
		mounts = append(mounts, mount.Mount{Type: mount.TypeVolume, Target: path.Join(copyPlace, name),
			VolumeOptions: &mount.VolumeOptions{NoCopy: true}})
	}
	id, err := c.createWith(ctx, mounts...)
	if errdefs.IsInvalidArgument(err) && c.engine.distant(ctx) {
		err = fmt.Errorf("the Docker daemon runs on another machine, which needs the project at the same path: %w", err)
	}
	return id, err
}

// fill unpacks the original in the directory `into`: in the root it becomes the volume, and in copyPlace an entry of the volume. It needs
// two containers, because the engine locks a container while it reads its files. Neither of them starts.
func (c *Containers) fill(ctx context.Context, wanted containers.Copy, into string) error {
	from, err := c.createReader(ctx, wanted)
	if err != nil {
		return err
	}
	defer c.engine.removeAgent(ctx, from)
	to, err := c.createWith(ctx, mount.Mount{Type: mount.TypeVolume, Source: wanted.Volume, Target: copyPlace})
	if err != nil {
		return err
	}
	defer c.engine.removeAgent(ctx, to)
	read, err := c.engine.api.CopyFromContainer(ctx, from, client.CopyFromContainerOptions{SourcePath: copyPlace})
	if err != nil {
		return err
	}
	defer read.Content.Close()

	content := &io.LimitedReader{R: read.Content, N: cmp.Or(wanted.SizeMax, math.MaxInt64)}
	_, err = c.engine.api.CopyToContainer(ctx, to, client.CopyToContainerOptions{DestinationPath: into, Content: content})
	if content.N == 0 { // the engine may accept an archive that ends between two files
		tooLarge := projectcopy.TooLarge(projectcopy.Folder{Path: wanted.Dir, Size: wanted.SizeMax}, wanted.SizeMax)
		return fmt.Errorf("%w: %w", control.ErrOption, tooLarge)
	}
	return err
}
