package vfs

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"os"
	"path/filepath"
	"syscall"
)

// OS is the file system of the machine. Only the user of this process can read the files and directories that OS creates, because
// they contain the data of all clients.
type OS struct{}

type osFile struct{ *os.File }

func (f osFile) Sync() error { return syncData(f.File) }

// writeBytesMax is the largest number of bytes in one system call. Linux caches the data of one write as one unit (a folio), and
// a later small write takes longer in a larger folio.
const writeBytesMax = 64 << 10

func (f osFile) WriteAt(b []byte, off int64) (written int, err error) {
	for written < len(b) && err == nil {
		var n int
		n, err = f.File.WriteAt(b[written:min(written+writeBytesMax, len(b))], off+int64(written))
		written += n
	}
	return written, err
}

func (f osFile) Size() (int64, error) {
	info, err := f.Stat()
	if err != nil {
		return 0, err
	}
	return info.Size(), nil
}

func open(name string, flags int) (File, error) {
	f, err := retryShort(shortageWait, func() (*os.File, error) { return os.OpenFile(name, flags, 0o600) })
	if err != nil {
		return nil, err
	}
	return osFile{f}, nil
}

func (OS) Create(name string) (File, error) { return open(name, os.O_RDWR|os.O_CREATE|os.O_EXCL) }

func (OS) Open(name string) (File, error) { return open(name, os.O_RDONLY) }

func (OS) OpenWrite(name string) (File, error) { return open(name, os.O_RDWR) }

func (OS) Rename(oldName, newName string) error { return os.Rename(oldName, newName) }

func (OS) Remove(name string) error { return os.Remove(name) }

func (OS) List(dir string) ([]string, error) {
	entries, err := retryShort(shortageWait, func() ([]os.DirEntry, error) { return os.ReadDir(dir) })
	if err != nil {
		return nil, err
	}
	names := make([]string, len(entries))
	for i, e := range entries {
		names[i] = e.Name()
	}
	return names, nil
}

// MkdirAll implements FS. To make the name of a directory durable, MkdirAll syncs its parent. It also does this if the directory exists,
// because an earlier process may have been killed after it had made the directory.
func (o OS) MkdirAll(dir string) error {
	info, err := os.Stat(dir)
	if err == nil {
		if !info.IsDir() {
			return &fs.PathError{Op: "mkdir", Path: dir, Err: errors.New("exists and is not a directory")}
		}
		err := o.SyncDir(filepath.Dir(dir))
		if errors.Is(err, fs.ErrPermission) || errors.Is(err, errors.ErrUnsupported) || errors.Is(err, syscall.EINVAL) {
			return nil // another user, or the container engine, has made the directory
		}
		return err
	}
	if !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	parent := filepath.Dir(dir)
	if parent == dir {
		return err
	}
	if err := o.MkdirAll(parent); err != nil {
		return err
	}
	if err := os.Mkdir(dir, 0o700); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	return o.SyncDir(parent)
}

// SyncDir implements FS. During a shortage of file descriptors, SyncDir waits, because the caller cannot take back a renamed file.
func (OS) SyncDir(dir string) error {
	d, err := retryShort(math.MaxInt64, func() (*os.File, error) { return os.Open(dir) })
	if err != nil {
		return err
	}
	return errors.Join(d.Sync(), d.Close())
}

// Locked implements FS. To test the lock, Locked takes a shared lock and releases it at once. If another process calls Lock at this
// moment, that Lock call returns ErrLocked.
func (OS) Locked(name string) (bool, error) {
	f, err := os.Open(name)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	err = tryLock(f)
	if errors.Is(err, ErrLocked) {
		return true, f.Close()
	}
	return false, errors.Join(err, f.Close())
}

// Lock implements FS. The lock belongs to the open file, so the kernel releases it when the process ends for any reason.
func (OS) Lock(name string) (io.Closer, error) {
	f, err := os.OpenFile(name, os.O_RDWR|os.O_CREATE, 0o600)
	if err != nil {
		return nil, err
	}
	if err = lockFile(f); err == nil && !isNamed(f, name) {
		err = ErrLocked // the previous owner has just removed the file, so another process can lock a new file with this name
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("%s: %w", name, err), f.Close())
	}
	return lockedFile{f}, nil
}

type lockedFile struct{ *os.File }

// IsReplaced reports whether the name of the file certainly leads to another file now.
func (f lockedFile) IsReplaced() bool {
	held, heldErr := f.Stat()
	named, namedErr := os.Stat(f.Name())
	return heldErr == nil && namedErr == nil && !os.SameFile(held, named)
}

// LockDirectory implements FS. NFS may refuse, because it wants a file that is open for writing (flock(2), "NFS details").
func (OS) LockDirectory(dir string) (io.Closer, error) {
	d, err := os.Open(dir)
	if err != nil {
		return nil, err
	}

	err = lockFile(d)
	if err == nil {
		return d, nil
	}
	if !errors.Is(err, ErrLocked) {
		err = errors.Join(errors.ErrUnsupported, err)
	}
	return nil, errors.Join(fmt.Errorf("%s: %w", dir, err), d.Close())
}

// isNamed reports whether the open file still has this name.
func isNamed(f *os.File, name string) bool {
	opened, err1 := f.Stat()
	found, err2 := os.Stat(name)
	return err1 == nil && err2 == nil && os.SameFile(opened, found)
}
