package wal

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path/filepath"

	"raftlab/node/storage/vfs"
)

// directoryLock is two locks. That of the directory itself holds even if another program deletes files. That of the file LockName keeps out
// the other clients of a network file system, and works where a directory cannot be locked.
type directoryLock struct {
	directory io.Closer // nil if the file system cannot lock one
	file      io.Closer
	taken     error // see renew
}

// Lock locks the directory of a log until the caller closes the result. An open log holds the same lock. If the directory is already
// locked, the error is ErrLocked.
func Lock(fsys vfs.FS, dir string) (io.Closer, error) {
	lock, err := lockDirectory(fsys, dir)
	if err != nil {
		return nil, err
	}
	return lock, nil
}

func lockDirectory(fsys vfs.FS, dir string) (*directoryLock, error) {
	directory, err := fsys.LockDirectory(dir)
	if err != nil && !errors.Is(err, errors.ErrUnsupported) {
		return nil, lockFailed(dir, err)
	}

	lock := &directoryLock{directory: directory}
	lock.file, err = fsys.Lock(filepath.Join(dir, LockName))
	if err != nil {
		return nil, errors.Join(lockFailed(dir, err), lock.Close())
	}
	return lock, nil
}

func lockFailed(dir string, err error) error {
	switch {
	case errors.Is(err, vfs.ErrLocked):
		return fmt.Errorf("%w: %s", ErrLocked, dir)
	case errors.Is(err, fs.ErrPermission):
		return fmt.Errorf("wal: directory %s is not writable: %w", dir, err)
	}
	return fmt.Errorf("wal: lock directory: %w", err)
}

func (l *directoryLock) Close() (err error) {
	for _, held := range []io.Closer{l.file, l.directory} {
		if held != nil {
			err = errors.Join(err, held.Close())
		}
	}
	return err
}

// renew locks the file LockName again if it was deleted or replaced; if it cannot, the next call tries again. The result is ErrLost once another
// process has been faster. It stays so after that process has ended, because the log may have its writes.
func (l *directoryLock) renew(fsys vfs.FS, dir string) error {
	name := filepath.Join(dir, LockName)
	locked, err := fsys.Locked(name)
	held, knowsItsFile := l.file.(interface{ IsReplaced() bool }) // that of vfs.OS does
	if locked && knowsItsFile && held.IsReplaced() {
		l.taken = fmt.Errorf("%w: %s is gone, and another process has locked a new one, and may have written to this log", ErrLost, name)
	}
	if locked || err != nil || l.taken != nil {
		return l.taken
	}

	file, err := fsys.Lock(name)
	if err == nil {
		_ = l.file.Close() // it has no name any more
		l.file = file
	}
	return nil
}

// isInUse reports whether a process holds one of the two locks.
func isInUse(fsys vfs.FS, dir string) (bool, error) {
	locked, err := fsys.Locked(dir)
	if locked && err == nil {
		return true, nil
	}
	return fsys.Locked(filepath.Join(dir, LockName))
}
