package docker

import (
	"archive/tar"
	"bytes"
	"context"
	"fmt"
	"io"
	"maps"
	"os"
	"slices"
	"strings"

	"github.com/containerd/errdefs"
	"github.com/moby/moby/client"
	"github.com/moby/moby/client/pkg/jsonmessage"

	"raftlab/internal/host/scratch"
	"raftlab/internal/sorted"
)

type ImageMissing struct{ Image string }

func (e ImageMissing) Error() string {
	todo := "run `docker pull " + e.Image + "`"
	if strings.HasPrefix(e.Image, "raftlab/node:") {
		todo = "run `make image`"
	} else if isUnpublished(e.Image) {
		todo = "build it, because it is not published"
	}
	return fmt.Sprintf("image %s was not found on the Docker daemon: %s", e.Image, todo)
}

// Image contains the settings that the lab needs to run the program of an image.
type Image struct {
	ID         string // sha256:...
	EntryPoint []string
	Cmd        []string
	Env        []string
	User       string   // user of the program; empty for root
	Volumes    []string // directories for which each container gets a volume

	stopSignal string
}

// FindImage returns the settings of an image. The error is ImageMissing if the engine does not have the image.
func FindImage(ctx context.Context, name string) (Image, error) {
	return withEngine(ctx, func(e *engine) (Image, error) { return e.findImage(ctx, name) })
}

func (e *engine) findImage(ctx context.Context, name string) (Image, error) {
	inspected, err := e.api.ImageInspect(ctx, name)
	if errdefs.IsNotFound(err) {
		return Image{}, ImageMissing{Image: name}
	}
	if err != nil {
		return Image{}, fmt.Errorf("docker: inspect the image %s: %w", name, err)
	}
	found := Image{ID: inspected.ID}
	if inspected.Config != nil {
		found.EntryPoint, found.Cmd, found.User = inspected.Config.Entrypoint, inspected.Config.Cmd, inspected.Config.User
		found.Env = inspected.Config.Env
		found.stopSignal = inspected.Config.StopSignal
		found.Volumes = slices.Sorted(maps.Keys(inspected.Config.Volumes))
	}
	return found, nil
}

// ReplaceFile builds an image with the given tag. The new image is a copy of the image `base`, in which `program` replaces
// the file at `path`. The caller must remove the new image. If the lab is killed, SweepAbandoned removes it.
func ReplaceFile(ctx context.Context, base, tag, path string, program []byte) error {
	return onEngine(ctx, func(e *engine) error {
		if _, err := e.findImage(ctx, base); err != nil { // check first, because the builder pulls a missing base image
			return err
		}
		// The Dockerfile sets the label first, so that SweepAbandoned also finds the images of an interrupted build.
		recipe := fmt.Sprintf("FROM %s\nLABEL %s=%q %s=%q\nCOPY [\"program\", %q]\n",
			base, labelRun, tag, labelOwner, scratch.Owner(), path)
		return e.build(ctx, tag, recipe, file{"program", 0o755, program})
	})
}

func (e *engine) build(ctx context.Context, tag, recipe string, files ...file) error {
	tar, err := archive(append(files, file{"Dockerfile", 0o644, []byte(recipe)})...)
	if err != nil {
		return fmt.Errorf("docker: build %s: %w", tag, err)
	}
	built, err := e.api.ImageBuild(ctx, bytes.NewReader(tar),
		client.ImageBuildOptions{Tags: []string{tag}, Remove: true, ForceRemove: true})
	if err != nil {
		return fmt.Errorf("docker: build %s: %w", tag, err)
	}
	defer built.Body.Close()
	// The engine sends the HTTP status before the build begins, so only the body of the reply shows whether the build
	// failed.
	if err := jsonmessage.DisplayStream(built.Body, io.Discard); err != nil {
		return fmt.Errorf("docker: build %s: %w", tag, err)
	}
	return nil
}

// BuildImage builds an image that contains only static programs. The map `programs` has paths in the image as keys, and the paths
// of the local files to copy as values.
func BuildImage(ctx context.Context, tag, entryPoint string, programs map[string]string) error {
	fail := func(err error) error { return fmt.Errorf("docker: build %s: %w", tag, err) }
	recipe := "FROM scratch\n"
	var files []file
	for path, source := range programs {
		data, err := os.ReadFile(source)
		if err != nil {
			return fail(err)
		}
		name := fmt.Sprintf("program%d", len(files))
		files = append(files, file{name, 0o755, data})
		recipe += fmt.Sprintf("COPY [%q, %q]\n", name, path)
	}
	return onEngine(ctx, func(e *engine) error {
		return e.build(ctx, tag, recipe+fmt.Sprintf("ENTRYPOINT [%q]\n", entryPoint), files...)
	})
}

// BuildFrom builds an image from a Dockerfile, and from the files that it names. A name that ends with a slash is a directory.
func BuildFrom(ctx context.Context, tag, recipe string, files map[string][]byte) error {
	var all []file
	for name, content := range sorted.All(files) {
		all = append(all, file{name, 0o755, content})
	}
	return onEngine(ctx, func(e *engine) error { return e.build(ctx, tag, recipe, all...) })
}

type file struct {
	name string
	mode int64
	data []byte
}

// archive returns a tar archive of the files. The owner of each file is root. A name that ends with a slash is a directory.
func archive(all ...file) ([]byte, error) {
	var files bytes.Buffer
	w := tar.NewWriter(&files)
	for _, f := range all {
		if err := w.WriteHeader(&tar.Header{Name: f.name, Mode: f.mode, Size: int64(len(f.data))}); err != nil {
			return nil, err
		}
		if _, err := w.Write(f.data); err != nil {
			return nil, err
		}
	}
	err := w.Close()
	return files.Bytes(), err
}

// RemoveImage removes the image with the given tag, and the layers that no other image uses.
func RemoveImage(ctx context.Context, tag string) error {
	err := onEngine(ctx, func(e *engine) error { return e.removeImage(ctx, tag) })
	if err != nil {
		return fmt.Errorf("docker: remove image %s: %w", tag, err)
	}
	return nil
}

func (e *engine) removeImage(ctx context.Context, name string) error {
	// The classic builder creates an untagged image for each step. PruneChildren removes the untagged images too.
	_, err := e.api.ImageRemove(ctx, name, client.ImageRemoveOptions{PruneChildren: true})
	return err
}
