// Package scratch creates temporary directories and finds those that killed processes of raftlab have left behind.
//
// Each process locks its directories with flock(2), and the kernel releases the locks when the process ends. Containers and
// networks cannot be locked, so they have a label that identifies the process; see Owner.
package scratch

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
)

const (
	prefix = "raftlab-lab-" // prefix of every temporary directory
	tries  = 100            // how often Make tries, because another process may remove the new directory before it is locked
)

// ErrInUse is returned for a directory that another process has locked.
var ErrInUse = errors.New("another process uses it")

// Dir is a directory that this process has locked.
type Dir struct {
	path string
	held *os.File
}

// Make makes a temporary directory and locks it.
func Make() (*Dir, error) {
	var err error
	for range tries {
		path, made := os.MkdirTemp("", prefix)
		if made != nil {
			return nil, fmt.Errorf("scratch: %w", made)
		}
		d := &Dir{path: path}
		if d.held, err = hold(path); err == nil {
			return d, nil
		}
		err = fmt.Errorf("scratch: lock %s: %w", path, err)
		if !errors.Is(err, syscall.EWOULDBLOCK) && !errors.Is(err, fs.ErrNotExist) {
			return nil, errors.Join(err, os.RemoveAll(path))
		}
	}
	return nil, err
}

// Hold locks a directory that exists. If another process has locked the directory, Hold returns ErrInUse at once.
func Hold(path string) (*Dir, error) {
	held, err := hold(path)
	if errors.Is(err, syscall.EWOULDBLOCK) {
		err = ErrInUse
	}
	if err != nil {
		return nil, fmt.Errorf("scratch: lock %s: %w", path, err)
	}
	return &Dir{path: path, held: held}, nil
}

// hold returns EWOULDBLOCK if another process has the lock, and ErrNotExist if the directory no longer exists.
func hold(path string) (*os.File, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	if err := syscall.Flock(int(f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	locked, err := f.Stat()
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	if there, err := os.Lstat(path); err != nil || !os.SameFile(there, locked) {
		return nil, errors.Join(fs.ErrNotExist, f.Close())
	}
	return f, nil
}

// Path returns the path of the directory, or "" if d is nil.
func (d *Dir) Path() string {
	if d == nil {
		return ""
	}
	return d.path
}

// Close removes the directory and its lock. The caller may call Close again, and d may be nil.
func (d *Dir) Close() error {
	if d == nil {
		return nil
	}
	return errors.Join(removeAll(d.path), d.Release())
}

// removeAll also removes directories that their owner cannot read or change, such as those that overlayfs leaves.
func removeAll(path string) error {
	if os.RemoveAll(path) == nil {
		return nil
	}
	_ = filepath.WalkDir(path, func(name string, entry fs.DirEntry, err error) error {
		if err == nil && entry.IsDir() {
			_ = os.Chmod(name, 0o700) // the removal reports what stays
		}
		return nil
	})
	return os.RemoveAll(path)
}

// Release unlocks the directory, but does not remove it.
func (d *Dir) Release() error {
	if err := d.held.Close(); !errors.Is(err, os.ErrClosed) {
		return err
	}
	return nil
}

// Abandoned locks and returns the temporary directories of killed processes. The caller must close or release each returned
// directory. Abandoned ignores directories of other users.
func Abandoned() (gone []*Dir, err error) {
	found, err := filepath.Glob(filepath.Join(os.TempDir(), prefix+"*"))
	if err != nil {
		return nil, fmt.Errorf("scratch: %w", err)
	}
	var errs []error
	for _, path := range found {
		if info, err := os.Lstat(path); err != nil || !info.IsDir() { // already removed, or not a directory
			continue
		}
		held, err := hold(path)
		switch {
		case err == nil:
			gone = append(gone, &Dir{path: path, held: held})
		case !errors.Is(err, syscall.EWOULDBLOCK) && !errors.Is(err, fs.ErrPermission) && !errors.Is(err, fs.ErrNotExist):
			errs = append(errs, fmt.Errorf("scratch: %w", err))
		}
	}
	return gone, errors.Join(errs...)
}

// Owner returns an identifier of this process for labels of containers and networks. The identifier consists of host, machine
// id, boot id, process namespace and process id.
func Owner() string {
	host, _ := os.Hostname()
	machine, _ := os.ReadFile("/etc/machine-id") // this file and the next two exist only on Linux
	boot, _ := os.ReadFile("/proc/sys/kernel/random/boot_id")
	namespace, _ := os.Readlink("/proc/self/ns/pid")
	return strings.Join([]string{host, strings.TrimSpace(string(machine)), strings.TrimSpace(string(boot)), namespace, fmt.Sprint(os.Getpid())}, "/")
}

// Ended reports whether the process with this identifier has certainly ended. For processes that may run on another machine or
// in another container, Ended returns false.
func Ended(owner string) bool {
	theirs, ours := strings.Split(owner, "/"), strings.Split(Owner(), "/")
	if len(theirs) != len(ours) || theirs[0] != ours[0] || theirs[1] != ours[1] {
		return false
	}
	if theirs[2] != ours[2] {
		return ours[1] != "" // if the machine id is unknown, the owner may run on another machine
	}
	pid, running := Running(owner)
	return pid > 0 && !running
}

// Running returns the process id in this identifier, and whether the process certainly runs. For processes that may run on another
// machine or in another container, Running returns 0 and false.
func Running(owner string) (pid int, running bool) {
	last, self := strings.LastIndex(owner, "/")+1, Owner()
	if owner[:last] != self[:strings.LastIndex(self, "/")+1] {
		return 0, false
	}
	if _, err := fmt.Sscan(owner[last:], &pid); err != nil || pid <= 0 {
		return 0, false
	}
	stat, _ := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid)) // exists only on Linux
	zombie := bytes.HasPrefix(stat[bytes.LastIndexByte(stat, ')')+1:], []byte(" Z"))
	return pid, !zombie && !errors.Is(syscall.Kill(pid, 0), syscall.ESRCH)
}

// Advice says whether the run of this owner is active, and what the user can do. The command `clean` cleans up after the run if it
// has ended.
func Advice(run, owner, clean string) string {
	if pid, running := Running(owner); running {
		return fmt.Sprintf("run %s is active (process %d); wait for it to finish", run, pid)
	}
	return fmt.Sprintf("run %s may still be active, perhaps on another machine; wait for it to finish; if it has ended: %s", run, clean)
}
