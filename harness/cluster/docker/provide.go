package docker

import (
	"archive/tar"
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/containerd/errdefs"
	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/client"

	"raftlab/internal/backend/containers"
	"raftlab/internal/compose/projectcopy"
)

// This file copies the files that the commands of the user name into containers.

func (in *inside) Provide(ctx context.Context, name, dir string, paths []string) error {
	found, err := in.inspect(ctx, name)
	if err != nil {
		return err
	}

	in.c.installResident(ctx, name, found) // the files are for commands that will run here
	return in.c.engine.provide(ctx, found, dir, paths)
}

// provide uses containers.SpareDir for a file that the engine cannot put into the working directory, because this is read-only or a tmpfs.
func (e *engine) provide(ctx context.Context, found container.InspectResponse, dir string, paths []string) error {
	workingDir := cmp.Or(found.Config.WorkingDir, "/")
	for _, name := range projectcopy.WithLinked(dir, paths) {
		target := path.Join(workingDir, name)
		_, err := e.api.ContainerStatPath(ctx, found.ID, client.ContainerStatPathOptions{Path: target})
		if !errdefs.IsNotFound(err) {
			continue // the command fails if the file is missing after all
		}

		if projectcopy.Within(target, tmpfsOf(found)...) {
			err = e.provideSpare(ctx, found, dir, name)
		} else {
			err = e.copyTree(ctx, found.ID, workingDir, "", dir, name)
		}
		// The engine has no type for "container rootfs is marked read-only" and "mounted volume is marked read-only".
		if err != nil && strings.Contains(err.Error(), "read-only") {
			err = e.provideSpare(ctx, found, dir, name)
		}
		if err != nil {
			return fmt.Errorf("docker: copy %s into the container: %w", name, late(err))
		}
	}
	return nil
}

// tmpfsOf returns the mounts that the engine does not see when it copies: https://docs.docker.com/reference/cli/docker/container/cp/
func tmpfsOf(found container.InspectResponse) (dirs []string) {
	for dir := range found.HostConfig.Tmpfs {
		dirs = append(dirs, path.Clean(dir))
	}
	for _, m := range found.Mounts {
		if m.Type == mount.TypeTmpfs {
			dirs = append(dirs, m.Destination)
		}
	}
	return dirs
}

func (e *engine) provideSpare(ctx context.Context, found container.InspectResponse, dir, name string) error {
	e.spared.Store(sparedFile{found.ID, name}, true)
	to, prefix := spareDestination(found)
	return e.copyTree(ctx, found.ID, to, prefix, dir, name)
}

// spareDestination splits containers.SpareDir into the directory that gets an archive, and the beginning of the names in this archive.
func spareDestination(found container.InspectResponse) (to, prefix string) {
	if found.HostConfig.ReadonlyRootfs { // the engine demands that the destination itself is writable
		return containers.SpareDir, ""
	}
	return "/", path.Base(containers.SpareDir)
}

// sparedFile is a file or a directory that a container has in containers.SpareDir.
type sparedFile struct{ container, name string }

// commandWord matches what the test of an application may take for the name of a file.
var commandWord = regexp.MustCompile(`[^\s;&|<>()'"=@]+`)

// withSpared returns a command that names the files in containers.SpareDir by their place there.
func (e *engine) withSpared(id string, args []string) []string {
	redirect := func(word string) string {
		if !strings.ContainsAny(word, "./") { // a bare word is a program or a host
			return word
		}
		for name := path.Clean(word); name != path.Dir(name); name = path.Dir(name) {
			if _, spared := e.spared.Load(sparedFile{id, name}); spared {
				return containers.SpareDir + "/" + word
			}
		}
		return word
	}

	args = slices.Clone(args)
	for i, arg := range args {
		args[i] = commandWord.ReplaceAllStringFunc(arg, redirect)
	}
	return args
}

// copyTree copies the path `name` of dir to the path prefix/name below the directory `to` of a container.
func (e *engine) copyTree(ctx context.Context, id, to, prefix, dir, name string) error {
	content, err := archiveTree(os.DirFS(dir), name, prefix)
	if err != nil {
		return err
	}
	_, err = e.api.CopyToContainer(ctx, id, client.CopyToContainerOptions{DestinationPath: to, Content: content})
	return err
}

// archiveTree returns the files, directories and symbolic links at and below a path. Any user of the container can read and execute them.
func archiveTree(dir fs.FS, root, prefix string) (*bytes.Buffer, error) {
	var content bytes.Buffer
	w := tar.NewWriter(&content)
	err := fs.WalkDir(dir, root, func(name string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}

		header := tar.Header{Name: path.Join(prefix, name), Mode: 0o755}
		var data []byte
		switch entry.Type() {
		case fs.ModeDir:
			header.Typeflag = tar.TypeDir
		case fs.ModeSymlink:
			header.Typeflag = tar.TypeSymlink
			header.Linkname, err = fs.ReadLink(dir, name)
		case 0:
			data, err = fs.ReadFile(dir, name)
			header.Size = int64(len(data))
		default: // a socket or a named pipe
			return nil
		}

		if err == nil {
			err = w.WriteHeader(&header)
		}
		if err == nil {
			_, err = w.Write(data)
		}
		return err
	})
	return &content, errors.Join(err, w.Close())
}
