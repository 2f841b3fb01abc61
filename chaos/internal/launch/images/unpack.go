package images

import (
	"archive/tar"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"os"
	"path"
	"path/filepath"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"raftlab/harness/cluster"
	"raftlab/internal/host/usercache"
)

// unpacked returns the directory with the files of an image. Only the first call for an id on this machine asks Docker for them.
func (d docker) unpacked(ctx context.Context, id string) (string, error) {
	entry, err := usercache.Images.Use(strings.TrimPrefix(id, "sha256:"), func(dir string) error {
		root := filepath.Join(dir, "root")
		if err := os.Mkdir(root, 0o755); err != nil {
			return err
		}
		if err := d.export(ctx, id, root); err != nil {
			return fmt.Errorf("unpack it in %s: %w", filepath.Dir(dir), err)
		}
		return nil
	})
	return filepath.Join(entry, "root"), err
}

// Hold keeps the files of an image that another process has unpacked, until this process ends.
func (i Image) Hold(ctx context.Context) error {
	_, err := docker{}.unpacked(ctx, i.ID)
	return err
}

// export lets Docker join the layers of an image.
func (d docker) export(ctx context.Context, id, to string) error {
	return d.withContainer(ctx, []string{id}, func(container string) error {
		return d.unpackOutput(ctx, to, math.MaxInt64, "export", container)
	})
}

// withContainer calls `use` with a container that never starts. `create` has the last arguments of docker create.
func (d docker) withContainer(ctx context.Context, create []string, use func(container string) error) (err error) {
	container, err := d.run(ctx, "", append([]string{"create", "--network=none", "--entrypoint=never"}, create...)...)
	if err != nil {
		return err
	}
	container = strings.TrimSpace(container)
	defer func() {
		_, left := d.run(context.WithoutCancel(ctx), "", "rm", "--volumes", container)
		err = errors.Join(err, left)
	}()
	return use(container)
}

// ErrTooLarge means that an archive has exceeded its limit.
var ErrTooLarge = errors.New("the archive is too large")

// unpackOutput unpacks the archive that a command of Docker prints.
func (d docker) unpackOutput(ctx context.Context, to string, sizeMax int64, args ...string) error {
	var stderr bytes.Buffer
	cmd := d.command(ctx, args...)
	cmd.Stderr = &stderr
	archive, err := cmd.StdoutPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		return err
	}

	limited := &io.LimitedReader{R: archive, N: sizeMax}
	err = unpack(limited, to)
	if limited.N == 0 {
		archive.Close() // the command ends at its next write
		_ = cmd.Wait()
		return ErrTooLarge
	}

	_, _ = io.Copy(io.Discard, archive) // Wait reports a failure
	if failed := cmd.Wait(); failed != nil {
		return fmt.Errorf("docker %s: %w: %s", args[0], failed, cluster.LastLines(stderr.String()))
	}
	return err
}

// unpack writes the directories, files and links of an archive, with their permissions and times. The user of the lab owns all of them, and
// can read and remove them. No name and no link of the archive leads out of the directory.
func unpack(archive io.Reader, to string) error {
	root, err := os.OpenRoot(to)
	if err != nil {
		return err
	}
	defer root.Close()

	times := map[string]time.Time{".": time.Unix(0, 0)} // of directories, which each new entry changes
	for entries := tar.NewReader(archive); ; {
		h, err := entries.Next()
		if err == io.EOF {
			break
		} else if err != nil {
			return err
		}
		h.Name = path.Clean(h.Name)
		if err := unpackEntry(root, h, entries); err != nil {
			return err
		}
		if h.Typeflag == tar.TypeDir {
			times[h.Name] = h.ModTime
		}
	}

	for name, at := range times {
		err = errors.Join(err, root.Chtimes(name, at, at))
	}
	return err
}

func unpackEntry(root *os.Root, h *tar.Header, content io.Reader) error {
	mode := h.FileInfo().Mode() & (fs.ModePerm | fs.ModeSticky)
	switch h.Typeflag {
	case tar.TypeDir:
		return errors.Join(root.MkdirAll(h.Name, 0o700), root.Chmod(h.Name, mode|0o700))
	case tar.TypeLink:
		return root.Link(path.Clean(h.Linkname), h.Name)
	case tar.TypeSymlink:
		dir, err := root.Open(path.Dir(h.Name))
		if err != nil {
			return err
		}
		defer dir.Close()
		at := unix.NsecToTimespec(h.ModTime.UnixNano())
		if err := root.Symlink(h.Linkname, h.Name); err != nil {
			return err
		}
		return unix.UtimesNanoAt(int(dir.Fd()), path.Base(h.Name), []unix.Timespec{at, at}, unix.AT_SYMLINK_NOFOLLOW)
	case tar.TypeReg:
		f, err := root.OpenFile(h.Name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
		if err != nil {
			return err
		}
		_, err = io.Copy(f, content)
		return errors.Join(err, f.Chmod(mode|0o400), f.Close(), root.Chtimes(h.Name, h.ModTime, h.ModTime))
	}
	return nil // a device or a named pipe; the supervisor provides /dev
}
