package launch

import (
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"raftlab/chaos/internal/launch/images"
	"raftlab/harness/cluster/docker"
	"raftlab/internal/compose/projectcopy"
	"raftlab/internal/virtual/machine"
)

// openMounts replaces each mounted path that the user cannot read, such as the data of a database, by a copy that the engine makes.
func (v *virtualNodes) openMounts(ctx context.Context, pr userProject, temp string, all map[string]images.Image) error {
	if len(v.imaged) == 0 {
		return nil
	}

	for _, m := range slices.AppendSeq(slices.Clone(v.lab.Machines), maps.Values(v.lab.Twins)) {
		if m.Container == nil {
			continue
		}
		for i := range m.Container.Mounts {
			if err := v.openMount(ctx, pr, temp, all[v.imaged[0]], &m.Container.Mounts[i]); err != nil {
				return err
			}
		}
	}
	return nil
}

// openMount points one mount to a readable copy of its source, if it needs one. Docker makes the copy with the image.
func (v *virtualNodes) openMount(ctx context.Context, pr userProject, temp string, image images.Image, mount *machine.Mount) error {
	folder := projectcopy.Folder{Path: mount.Source, Without: mount.Without}
	if mount.Kind == machine.Bound {
		run, _ := filepath.Abs(filepath.Join(pr.out, "run")) // without it, the copy is only larger
		folder = projectcopy.NewFolder(mount.Source, nil, run)
	} else if !copiesUserFiles(*mount) {
		return nil
	}

	sizeMax := cmp.Or(int64(pr.CopyMax), projectcopy.UsualSizeMax)
	name := fmt.Sprintf("mount-%.8x", sha256.Sum256(fmt.Append(nil, mount.Kind, folder.Path)))
	dir, err := buildOnce(temp, name, func(to string) error { return copyUnreadable(ctx, image, folder, to, sizeMax) })
	switch tooLarge := errors.Is(err, images.ErrTooLarge); {
	case tooLarge && mount.Kind == machine.Bound: // the service may need none of the closed files
		v.lab.Limits = append(v.lab.Limits, "files of other users in "+folder.Path+" were unreadable, because it is larger than copy-max")
		return nil
	case tooLarge:
		return usage("%w", projectcopy.TooLarge(projectcopy.Folder{Path: folder.Path, Size: sizeMax}, sizeMax))
	case err != nil && !errors.Is(err, fs.ErrExist): // another run of the hunt may have been faster
		return fmt.Errorf("you cannot read all of %s, and Docker has not copied it: %w", folder.Path, err)
	}

	copied := filepath.Join(dir, images.ReadName)
	if _, err := os.Stat(copied); err == nil {
		mount.Source = copied
	}
	return nil
}

// copyUnreadable creates the directory `to`, which stays empty if the folder needs no copy.
func copyUnreadable(ctx context.Context, image images.Image, folder projectcopy.Folder, to string, sizeMax int64) error {
	err := os.Mkdir(to, 0o700)
	if err != nil || folder.Readable() {
		return err
	}

	paths, err := docker.Paths(ctx)
	if err != nil {
		return err
	}
	if folder.Path, err = paths.OnEngine(folder.Path); err != nil {
		return err
	}
	if err := image.Read(ctx, folder, to, sizeMax); err != nil {
		return errors.Join(err, os.RemoveAll(to))
	}
	return nil
}

// copiesUserFiles reports whether a mount is a volume that begins as a copy of the user's files, rather than of an image's.
func copiesUserFiles(m machine.Mount) bool { return m.Kind == machine.Volume && m.Source == m.Name }
