package docker

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/client"

	"raftlab/internal/backend/containers"
	"raftlab/internal/compose/projectcopy"
)

// This file removes the images that the lab has built and no longer uses. A second tag has the time of the last use, as in
// raftlab/raftd:0123456789ab-used-20270109T221500Z. The daemon's LastTagTime can't tell it: the containerd image store ignores a tag that
// exists already, and Podman keeps no such time.

const (
	useInfix  = "-used-"
	useLayout = "20060102T150405Z"
)

// usedAt returns the time in a name, or zero if it has none.
func usedAt(name string) time.Time {
	_, stamp, _ := strings.CutLast(name, useInfix)
	at, _ := time.Parse(useLayout, stamp)
	return at
}

// RenewImage marks an image that the lab has built as used now, so that no other raftlab removes it. It leaves other images alone.
func RenewImage(ctx context.Context, image string) error {
	return onEngine(ctx, func(e *engine) error { return e.renewImage(ctx, image) })
}

func (e *engine) renewImage(ctx context.Context, image string) error {
	repository, _, _ := strings.Cut(image, ":")
	if !slices.Contains([]string{containers.RaftdRepository, containers.AgentRepository, projectcopy.Repository}, repository) {
		return nil
	}

	inspected, err := e.api.ImageInspect(ctx, image)
	if err != nil {
		return err
	}
	mark := image + useInfix + time.Now().UTC().Format(useLayout)
	if _, err := e.api.ImageTag(ctx, client.ImageTagOptions{Source: image, Target: mark}); err != nil {
		return err
	}

	for _, name := range inspected.RepoTags {
		if strings.Contains(name, image+useInfix) && usedAt(name).Before(usedAt(mark)) {
			_ = e.removeImage(ctx, name) // a parallel run may have removed it
		}
	}
	return nil
}

// RemoveOldImages removes the images in a repository that were neither built nor used for a time, and returns their names. The image of a
// container stays.
func RemoveOldImages(ctx context.Context, repository string, age time.Duration) ([]string, error) {
	return withEngine(ctx, func(e *engine) ([]string, error) { return e.removeOldImages(ctx, repository, age) })
}

func (e *engine) removeOldImages(ctx context.Context, repository string, age time.Duration) (removed []string, err error) {
	images, err := e.api.ImageList(ctx, client.ImageListOptions{Filters: client.Filters{}.Add("reference", repository)})
	if err != nil {
		return nil, fmt.Errorf("docker: list images: %w", late(err))
	}
	users, err := e.api.ContainerList(ctx, client.ContainerListOptions{All: true})
	if err != nil {
		return nil, fmt.Errorf("docker: list containers: %w", late(err))
	}

	for _, found := range images.Items {
		// The daemon would remove all names of such an image but the last.
		hasContainer := slices.ContainsFunc(users.Items, func(c container.Summary) bool { return c.ImageID == found.ID })
		if hasContainer || len(found.RepoTags) == 0 || !e.isUnused(ctx, found.RepoTags[0], age) {
			continue
		}

		for _, name := range found.RepoTags {
			isOurs := strings.HasPrefix(name, repository+":") // the user may have the same image under another name
			if isOurs && e.removeImage(ctx, name) == nil && usedAt(name).IsZero() {
				removed = append(removed, "image "+name)
			}
		}
	}
	return removed, nil
}

func (e *engine) isUnused(ctx context.Context, image string, age time.Duration) bool {
	inspected, err := e.api.ImageInspect(ctx, image)
	if err != nil {
		return false
	}

	created, _ := time.Parse(time.RFC3339Nano, inspected.Created) // zero if the image has no date
	times := []time.Time{created, inspected.Metadata.LastTagTime}
	for _, name := range inspected.RepoTags {
		times = append(times, usedAt(name))
	}
	return time.Since(slices.MaxFunc(times, time.Time.Compare)) > age
}
