//go:build linux

package disk

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"syscall"

	"golang.org/x/sys/unix"
)

// openVolumes creates a disk that has a directory for each volume, under the same path. At the first start, it copies the volumes there, with
// what the image or an earlier job has put into them. Nothing is ever written to a volume.
func (o options) openVolumes() (*Disk, error) {
	files, next := filepath.Join(o.back, "files"), filepath.Join(o.back, "next")
	if _, err := os.Stat(files); errors.Is(err, fs.ErrNotExist) {
		if err := os.RemoveAll(next); err != nil {
			return nil, err
		}
		for _, dir := range slices.Sorted(slices.Values(o.volumes)) {
			to := filepath.Join(next, dir)
			if err := errors.Join(os.MkdirAll(filepath.Dir(to), 0o755), copyTree(dir, to, slices.Concat(o.volumes, o.spared))); err != nil {
				return nil, fmt.Errorf("copy the volume %s: %w", dir, err)
			}
		}
		if err := os.Rename(next, files); err != nil {
			return nil, err
		}
	}
	if err := errors.Join(os.MkdirAll(o.mount, 0o755), unix.Prctl(unix.PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0)); err != nil {
		return nil, err
	}
	return Open(o.back)
}

// cover mounts the directories of the disk over the volumes, and the spared mounts over them again.
func (o options) cover() error {
	sources := map[string]string{}
	for _, dir := range o.volumes {
		sources[dir] = filepath.Join(o.mount, dir)
	}
	for _, path := range o.spared {
		fd, err := unix.Open(path, unix.O_PATH|unix.O_CLOEXEC, 0)
		if err != nil {
			return fmt.Errorf("open %s: %w", path, err)
		}
		defer unix.Close(fd)
		sources[path] = fmt.Sprintf("/proc/self/fd/%d", fd)
	}
	for _, path := range slices.Sorted(slices.Values(slices.Concat(o.volumes, o.spared))) { // a directory comes before what is below it
		if err := unix.Mount(sources[path], path, "", unix.MS_BIND, ""); err != nil {
			return fmt.Errorf("mount %s: %w", path, err)
		}
	}
	return nil
}

// copyTree copies files, directories and symbolic links with their owners, modes and times. Of the mounts below `from`, it copies no content.
func copyTree(from, to string, mounts []string) error {
	from, err := filepath.EvalSymlinks(from)
	if err != nil {
		return err
	}
	return filepath.Walk(from, func(path string, info fs.FileInfo, err error) error {
		if err != nil {
			return err
		}
		copied, mounted := filepath.Join(to, path[len(from):]), path != from && slices.Contains(mounts, path)
		switch mode := info.Mode(); {
		case mode.IsDir():
			err = os.MkdirAll(copied, 0o700)
		case mounted:
			err = os.WriteFile(copied, nil, 0o600)
		case mode.IsRegular():
			err = copyFile(path, copied, info.Size())
		case mode&fs.ModeSymlink != 0:
			var target string
			if target, err = os.Readlink(path); err == nil {
				err = os.Symlink(target, copied)
			}
		default:
			return nil // a socket or pipe has no content
		}
		if err == nil {
			err = copyAttributes(copied, info)
		}
		if err == nil && mounted && info.IsDir() {
			return filepath.SkipDir
		}
		return err
	})
}

func copyAttributes(to string, info fs.FileInfo) error {
	st := info.Sys().(*syscall.Stat_t)
	if err := os.Lchown(to, int(st.Uid), int(st.Gid)); err != nil || info.Mode()&fs.ModeSymlink != 0 {
		return err
	}
	return errors.Join(os.Chmod(to, info.Mode()), os.Chtimes(to, info.ModTime(), info.ModTime()))
}

func copyFile(from, to string, size int64) error {
	f, err := os.OpenFile(to, os.O_CREATE|os.O_WRONLY|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	err = readData(from, func(at int64, data []byte) error {
		_, err := f.WriteAt(data, at)
		return err
	})
	return errors.Join(err, f.Truncate(size), f.Close())
}

// readData passes the content of a file to `use`, piece by piece. It leaves out holes, because a preallocated log is mostly a hole.
func readData(path string, use func(at int64, data []byte) error) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	piece := make([]byte, 64<<10)
	for at := int64(0); ; {
		if at, err = f.Seek(at, unix.SEEK_DATA); errors.Is(err, syscall.ENXIO) {
			return nil
		} else if err != nil {
			return err
		}
		n, err := f.ReadAt(piece, at)
		if err != nil && !errors.Is(err, io.EOF) || n == 0 {
			return err
		}
		if err := use(at, piece[:n]); err != nil {
			return err
		}
		at += int64(n)
	}
}
