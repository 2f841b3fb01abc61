package snapshot

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"

	"raftlab/node/storage/vfs"
)

// reserveName is the name of the reserve file, which occupies the disk space for the next snapshot. The store writes the next
// snapshot into this file, so the write succeeds even on a full disk. The file of the previous snapshot then becomes the
// reserve file.
const reserveName = "reserve"

type reserve struct {
	wanted      bool
	exists      bool
	overwritten string // temporary name of the reserve file while a snapshot is written into it, otherwise empty
	snapshot    int64  // bytes of the reserve file for the next snapshot; the rest is for other files
}

var ErrReserveInUse = errors.New("snapshot: a snapshot is being written into the reserved space")

// Reserve reserves disk space: `next` bytes for the next snapshot, and `others` bytes for other files, such as the log. If both
// are zero, Reserve frees all reserved space. If the disk is full, Reserve returns an error (see vfs.IsFull), and the store keeps
// the space that was already reserved.
func (st *Store) Reserve(next, others int64) error {
	st.mu.Lock()
	defer st.mu.Unlock()
	path, size := filepath.Join(st.dir, reserveName), next+others
	if st.reserve.wanted = size > 0; !st.reserve.wanted {
		st.reserve.exists = false
		if err := st.fs.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("snapshot: free the reserved space: %w", err)
		}
		return nil
	}
	if st.reserve.overwritten != "" {
		return ErrReserveInUse
	}
	f, err := st.fs.OpenWrite(path)
	if errors.Is(err, fs.ErrNotExist) {
		f, err = st.fs.Create(path)
	}
	if err != nil {
		return fmt.Errorf("snapshot: reserve space: %w", err)
	}
	st.reserve.exists, st.reserve.snapshot = true, next
	old, err := f.Size()
	switch {
	case err != nil:
	case old > size:
		err = f.Truncate(size)
	default:
		err = vfs.Allocate(f, size)
	}
	if err = errors.Join(err, f.Close()); err != nil {
		return fmt.Errorf("snapshot: reserve %d bytes: %w", size, err)
	}
	return nil
}

// Release frees the space that is reserved for other files. The space for the next snapshot stays reserved.
func (st *Store) Release() error {
	st.mu.Lock()
	defer st.mu.Unlock()
	if !st.reserve.exists {
		return nil
	}
	f, err := st.openReserved(reserveName)
	if err != nil {
		return err
	}
	return f.Close()
}

// lent is enough for one small file, on file systems with large blocks too.
const lent = 64 << 10

// Lend frees a small part of the reserved space, so that one small file fits on a full disk. Lend also works if an earlier process has
// reserved the space.
func (st *Store) Lend() error {
	st.mu.Lock()
	defer st.mu.Unlock()
	f, err := st.fs.OpenWrite(filepath.Join(st.dir, reserveName))
	if err != nil {
		return err
	}
	size, err := f.Size()
	if err == nil {
		err = f.Truncate(max(0, size-lent))
	}
	return errors.Join(err, f.Close())
}

// openReserved opens the reserve file, and shortens it to the space for the next snapshot. The caller must hold st.mu.
func (st *Store) openReserved(name string) (vfs.File, error) {
	f, err := st.fs.OpenWrite(filepath.Join(st.dir, name))
	if err != nil {
		return nil, err
	}
	size, err := f.Size()
	if err == nil && size > st.reserve.snapshot {
		err = f.Truncate(st.reserve.snapshot)
	}
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}

// createFile opens a temporary file for a new snapshot. If the reserve file exists, createFile renames it instead of creating a
// file. The caller must hold st.mu.
func (st *Store) createFile(temp string) (vfs.File, error) {
	path := filepath.Join(st.dir, temp)
	if !st.reserve.exists {
		return st.fs.Create(path)
	}
	if err := st.fs.Rename(filepath.Join(st.dir, reserveName), path); err != nil {
		return nil, err
	}
	st.reserve.exists, st.reserve.overwritten = false, temp
	f, err := st.openReserved(temp)
	if err != nil {
		return nil, errors.Join(err, st.dispose(temp))
	}
	return f, nil
}

// dispose deletes a file that is no longer needed. If the store needs a new reserve file, dispose renames the file to reserveName
// instead. The caller must hold st.mu.
func (st *Store) dispose(name string) error {
	if name == st.reserve.overwritten {
		st.reserve.overwritten = ""
	}
	path := filepath.Join(st.dir, name)
	if !st.reserve.wanted || st.reserve.exists {
		return st.fs.Remove(path)
	}
	reserved := filepath.Join(st.dir, reserveName)
	if err := st.fs.Rename(path, reserved); err != nil {
		return err
	}
	// The new name must be durable before the file gets new content. Otherwise, after a crash, the file could have the name of the
	// old snapshot and the content of a new one.
	if err := st.fs.SyncDir(st.dir); err != nil {
		return errors.Join(err, st.fs.Remove(reserved))
	}
	st.reserve.exists = true
	return nil
}

// discard calls dispose for a temporary file. It ignores errors, because the next Open deletes temporary files.
func (st *Store) discard(name string) {
	st.mu.Lock()
	defer st.mu.Unlock()
	_ = st.dispose(name)
}
