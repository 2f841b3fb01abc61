// Package usercache keeps what the lab stores between runs, such as unpacked images, in ~/.cache/raftlab/KIND/ENTRY. Each kind has a limit.
// A process holds the entries that it uses until it ends, and nothing removes an entry that is held.
package usercache

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"syscall"
	"time"
)

// Kind is a directory of the cache.
type Kind string

const (
	Images  Kind = "images"  // unpacked for virtual time
	Overlay Kind = "overlay" // a patched standard library, and the programs that were built with it
)

const (
	// SizeMax is the number of bytes to which Trim shrinks a kind.
	SizeMax = 5 << 30
	// UnusedMax is the time after which Trim removes an entry that no process has used.
	UnusedMax = 7 * 24 * time.Hour
)

// unfinished is the name of an entry while it is filled or removed, so that a part of an entry never has its name.
const unfinished = "unpacking"

// held has the open directories of the entries of this process, by their paths. Each has a shared lock.
var held sync.Map

// Use returns the directory of an entry, and holds it. If the entry is missing, `fill` gets an empty directory for it.
func (k Kind) Use(name string, fill func(dir string) error) (entry string, err error) {
	err = k.locked(func(dir string) error {
		entry = filepath.Join(dir, name)
		now := time.Now()
		if os.Chtimes(entry, now, now) == nil {
			return hold(entry)
		}

		trim(dir, SizeMax)
		fresh := filepath.Join(dir, unfinished)
		err := errors.Join(os.RemoveAll(fresh), os.Mkdir(fresh, 0o755)) // a killed lab may have left it
		if err == nil {
			err = fill(fresh)
		}
		if err != nil {
			return errors.Join(err, os.RemoveAll(fresh))
		}
		return errors.Join(os.Rename(fresh, entry), hold(entry))
	})
	return entry, err
}

// Trim enforces the limits. Use does this before it adds an entry, so only a kind whose entries grow needs a call.
func (k Kind) Trim() error {
	return k.locked(func(dir string) error {
		trim(dir, SizeMax)
		return nil
	})
}

// Clean removes all entries that no process holds, and returns their paths and sizes.
func Clean() (removed []string, err error) {
	for _, k := range []Kind{Images, Overlay} {
		dir, unknown := k.dir()
		if _, missing := os.Stat(dir); unknown != nil || missing != nil {
			continue
		}
		err = errors.Join(err, k.locked(func(dir string) error {
			removed = append(removed, trim(dir, -1)...)
			return nil
		}))
	}
	return removed, err
}

func (k Kind) dir() (string, error) {
	cache, err := os.UserCacheDir()
	return filepath.Join(cache, "raftlab", string(k)), err
}

// locked calls `do` with the directory of the kind, while no other process adds or removes an entry.
func (k Kind) locked(do func(dir string) error) error {
	dir, err := k.dir()
	if err == nil {
		err = os.MkdirAll(dir, 0o700)
	}
	if err != nil {
		return err
	}

	lock, err := openLocked(dir, syscall.LOCK_EX)
	if err != nil {
		return err
	}
	defer lock.Close()
	return do(dir)
}

func openLocked(path string, how int) (*os.File, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	if err := syscall.Flock(int(file.Fd()), how); err != nil {
		return nil, errors.Join(fmt.Errorf("lock %s: %w", path, err), file.Close())
	}
	return file, nil
}

func hold(entry string) error {
	lock, err := openLocked(entry, syscall.LOCK_SH)
	if err != nil {
		return err
	}
	if earlier, had := held.Swap(entry, lock); had {
		return earlier.(*os.File).Close()
	}
	return nil
}

// trim keeps the entries that were used last, as far as they fit. What it cannot remove only takes space.
func trim(dir string, sizeMax int64) (removed []string) {
	var entries []fs.FileInfo
	listed, _ := os.ReadDir(dir)
	for _, entry := range listed {
		if info, err := entry.Info(); err == nil {
			entries = append(entries, info)
		}
	}
	slices.SortFunc(entries, func(a, b fs.FileInfo) int { return b.ModTime().Compare(a.ModTime()) })

	var kept int64
	for _, info := range entries {
		entry := filepath.Join(dir, info.Name())
		size := sizeOf(entry)
		unwanted := kept+size > sizeMax || time.Since(info.ModTime()) > UnusedMax
		if unwanted && remove(entry) == nil {
			removed = append(removed, fmt.Sprintf("%s (%d MiB)", entry, size>>20))
		} else {
			kept += size
		}
	}
	return removed
}

func remove(entry string) error {
	lock, err := openLocked(entry, syscall.LOCK_EX|syscall.LOCK_NB)
	if err != nil {
		return err
	}
	defer lock.Close()

	old := filepath.Join(filepath.Dir(entry), unfinished)
	if entry != old {
		err = errors.Join(os.RemoveAll(old), os.Rename(entry, old))
	}
	return errors.Join(err, os.RemoveAll(old))
}

func sizeOf(dir string) (size int64) {
	_ = filepath.WalkDir(dir, func(_ string, entry fs.DirEntry, err error) error { // the function returns no error
		if err != nil || entry.IsDir() {
			return nil
		}
		if info, err := entry.Info(); err == nil {
			size += info.Size()
		}
		return nil
	})
	return size
}
