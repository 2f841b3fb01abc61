//go:build linux

package disk

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"syscall"

	"golang.org/x/sys/unix"
)

// step is a change of a directory that is not durable yet: the creation, removal or rename of a file. A step keeps its
// directories open, because the directories may be renamed before a power cut reverts the step.
type step struct {
	dir       *os.File // directory that contains name
	name      string
	newDir    *os.File // for a rename: directory that contains newName
	newName   string
	limbo     string // path of the removed or replaced file until the step is durable
	created   bool
	ino       uint64 // of the created file
	journaled bool   // see diskfault.PowerCut.Journal
	// changes has the files whose inodes have changed between this step and the next, with the weakest sync that saves the change.
	changes map[uint64]syncKind
}

func (s *step) close() {
	s.dir.Close()
	if s.newDir != nil {
		s.newDir.Close()
	}
}

func (s *step) changed(ino uint64) bool {
	return slices.ContainsFunc([]*os.File{s.dir, s.newDir}, func(dir *os.File) bool {
		if dir == nil {
			return false
		}
		st, err := stat(dir)
		return err == nil && st.Ino == ino
	})
}

// Create calls `make` to create a file or directory. A power cut can remove the new name again.
func (d *Disk) Create(dir, name string, make func() error) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if err := d.admit(); err != nil {
		return err
	}
	if d.faults.Full {
		d.counters.Refused++
		return syscall.ENOSPC
	}
	if err := make(); err != nil {
		return d.counted(err)
	}
	at, err := os.Open(dir)
	if err != nil {
		return err
	}
	ino := inodeAt(filepath.Join(dir, name))
	d.names = append(d.names, &step{dir: at, name: name, created: true, ino: ino})
	return d.unreserve(ino, 0) // a removed file may have had this inode
}

// Remove implements unlink(2) and rmdir(2).
func (d *Disk) Remove(dir, name string) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if err := d.admit(); err != nil {
		return err
	}
	at, err := os.Open(dir)
	if err != nil {
		return err
	}
	s := &step{dir: at, name: name}
	if s.limbo, err = d.toLimbo(filepath.Join(dir, name)); err != nil {
		s.close()
		return err
	}
	d.names = append(d.names, s)
	return nil
}

// toLimbo moves a file or an empty directory to the directory limbo, from which a power cut can restore it.
func (d *Disk) toLimbo(path string) (string, error) {
	info, err := os.Lstat(path)
	if err != nil {
		return "", err
	}
	if info.IsDir() {
		inside, err := os.ReadDir(path)
		if err != nil {
			return "", err
		}
		if len(inside) > 0 {
			return "", syscall.ENOTEMPTY
		}
	}
	d.limbo++
	there := filepath.Join(d.path("limbo"), strconv.Itoa(d.limbo))
	return there, os.Rename(path, there)
}

// Rename implements rename(2).
func (d *Disk) Rename(dir, name, newDir, newName string) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if err := d.admit(); err != nil {
		return err
	}
	at, err := os.Open(dir)
	if err != nil {
		return err
	}
	to, err := os.Open(newDir)
	if err != nil {
		at.Close()
		return err
	}
	s := &step{dir: at, name: name, newDir: to, newName: newName}
	target := filepath.Join(newDir, newName)
	if _, failed := os.Lstat(filepath.Join(dir, name)); failed != nil {
		err = failed
	} else if _, missing := os.Lstat(target); missing == nil {
		s.limbo, err = d.toLimbo(target)
	}
	if err == nil {
		err = syscall.Rename(filepath.Join(dir, name), target)
	}
	if err != nil {
		s.close()
		return err
	}
	d.names = append(d.names, s)
	d.noteChange(inodeAt(target), fullSync) // a rename changes the time of the file
	return nil
}

// SyncDir implements fsync(2) for a directory.
func (d *Disk) SyncDir(dir string) error {
	f, err := os.Open(dir)
	if err != nil {
		return err
	}
	defer f.Close()
	st, err := stat(f)
	if err != nil {
		return err
	}
	d.mu.Lock()
	covered := slices.Clone(d.names) // changes after this line need another fsync
	d.mu.Unlock()
	if err := d.hold(func() bool { return len(d.names) == 0 }); err != nil {
		return err
	}
	if err := f.Sync(); err != nil {
		return err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.released {
		return syscall.EIO
	}
	d.counters.Syncs++
	d.journal(f, st.Ino, fullSync)
	var failed error
	d.names = slices.DeleteFunc(d.names, func(s *step) bool {
		if !slices.Contains(covered, s) || !s.changed(st.Ino) {
			return false
		}
		failed = errors.Join(failed, s.makeDurable())
		return true
	})
	return failed
}

// syncKind says which changes of an inode a sync saves.
type syncKind int

const (
	dataSync syncKind = iota // fdatasync: its size and its blocks
	fullSync                 // fsync: also its times and its mode
)

// noteChange puts a change of an inode into the journal, behind all earlier steps. The caller must hold d.mu.
func (d *Disk) noteChange(ino uint64, savedBy syncKind) {
	if len(d.names) == 0 {
		return
	}

	last := d.names[len(d.names)-1]
	if last.changes == nil {
		last.changes = map[uint64]syncKind{}
	}
	needed, hasChanged := last.changes[ino]
	if !hasChanged || savedBy < needed {
		last.changes[ino] = savedBy
	}
}

// noteContent is noteChange for a write or a truncation, which always changes the time.
func (d *Disk) noteContent(ino uint64, changesLayout bool) {
	if changesLayout {
		d.noteChange(ino, dataSync)
	} else {
		d.noteChange(ino, fullSync)
	}
}

// noteAttributes is noteChange for a new mode, owner or time.
func (d *Disk) noteAttributes(ino uint64) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.noteChange(ino, fullSync)
}

// journal marks the steps that a journaling file system commits with the fsync of a file or directory. The caller must hold d.mu.
func (d *Disk) journal(f *os.File, ino uint64, kind syncKind) {
	if len(d.names) == 0 || d.names[len(d.names)-1].journaled {
		return
	}
	var own []uint64
	for path, root := nameOf(f)(), inodeAt(d.Files()); len(path) > 1 && !slices.Contains(own, root); path = filepath.Dir(path) {
		own = append(own, inodeAt(path))
	}
	found := false
	for _, s := range slices.Backward(d.names) {
		if s.journaled {
			return
		}
		needed, hasChanged := s.changes[ino]
		found = found || slices.Contains(own, s.ino) && s.created || s.changed(ino) || hasChanged && needed <= kind
		s.journaled = found
	}
}

func (s *step) makeDurable() error {
	defer s.close()
	if s.limbo == "" {
		return nil
	}
	return os.Remove(s.limbo)
}

func (s *step) undo() error {
	defer s.close()
	old := pathIn(s.dir, s.name)
	if s.created {
		return os.RemoveAll(old)
	}
	if s.newDir != nil {
		renamed := pathIn(s.newDir, s.newName)
		err := syscall.Rename(renamed, old)
		if errors.Is(err, unix.ENOENT) {
			err = nil // a later step has moved the file away, and that step is durable
		}
		if err == nil && s.limbo != "" {
			err = syscall.Rename(s.limbo, renamed)
		}
		return err
	}
	if st, err := stat(s.dir); err == nil && st.Nlink == 0 {
		return nil // the directory that contained the file was removed durably, so the file cannot return
	}
	return syscall.Rename(s.limbo, old)
}

// pathIn returns a path that stays valid if the directory is renamed.
func pathIn(dir *os.File, name string) string {
	return fmt.Sprintf("/proc/self/fd/%d/%s", dir.Fd(), name)
}
