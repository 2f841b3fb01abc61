package virtual

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// data returns the data directory of the process of a node with this number. Each process has its own directory, because nothing can keep
// the goroutines of an ended process from writing to their files.
func (c *Cluster) data(node string, number int) string {
	return c.run.Path("data", node, fmt.Sprint(number))
}

// hasFiles reports whether a directory contains anything but directories.
func hasFiles(dir string) (found bool) {
	_ = filepath.WalkDir(dir, func(_ string, entry fs.DirEntry, err error) error { // the copy reports errors
		found = err == nil && !entry.IsDir()
		if found {
			return fs.SkipAll
		}
		return nil
	})
	return found
}

// copyData copies directories, files and symbolic links. Unlike os.CopyFS, copyData keeps what a crash keeps: permissions, times, holes
// and hard links. It accepts that the process removes a file meanwhile. The directories `without`, relative to `from`, stay empty.
func copyData(to, from string, without ...string) error {
	copies := map[uint64]string{} // by the inode of the original
	return filepath.WalkDir(from, func(path string, entry fs.DirEntry, err error) error {
		if err == nil {
			err = copyEntry(to+path[len(from):], path, entry, copies)
		}
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		if err == nil && entry.IsDir() && slices.Contains(without, strings.TrimPrefix(path, from+"/")) {
			return fs.SkipDir
		}
		return err
	})
}

func copyEntry(to, from string, entry fs.DirEntry, copies map[uint64]string) error {
	info, err := entry.Info()
	switch {
	case err != nil:
		return err
	case info.IsDir():
		return os.MkdirAll(to, info.Mode().Perm()|0o700)
	case info.Mode()&fs.ModeSymlink != 0:
		target, err := os.Readlink(from)
		if err != nil {
			return err
		}
		return os.Symlink(target, to)
	case !info.Mode().IsRegular():
		return nil
	}

	stat := info.Sys().(*syscall.Stat_t)
	if first, linked := copies[stat.Ino]; linked && stat.Nlink > 1 {
		return os.Link(first, to)
	}

	source, err := os.Open(from)
	if err != nil {
		return err
	}
	defer source.Close()

	target, err := os.OpenFile(to, os.O_WRONLY|os.O_CREATE|os.O_EXCL, info.Mode().Perm())
	if err != nil {
		return err
	}
	copies[stat.Ino] = to
	return errors.Join(
		copyContent(target, source, info.Size()),
		target.Chmod(info.Mode().Perm()),
		target.Close(),
		os.Chtimes(to, time.Time{}, info.ModTime()),
	)
}

// copyContent copies the parts of a file that are no holes (SEEK_DATA in lseek(2)).
func copyContent(target, source *os.File, size int64) error {
	for end := int64(0); end < size; {
		start, err := source.Seek(end, unix.SEEK_DATA)
		if err == nil {
			end, err = source.Seek(start, unix.SEEK_HOLE)
		}
		if errors.Is(err, syscall.ENXIO) { // the rest is a hole
			break
		}
		if err != nil { // the file system does not know holes
			start = 0
			end = size
		}

		if _, err := io.Copy(io.NewOffsetWriter(target, start), io.NewSectionReader(source, start, end-start)); err != nil {
			return err
		}
	}
	return target.Truncate(size)
}
