//go:build linux

package disk

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"raftlab/internal/disk/diskfault"
)

// These directories are copies of Disk.Files.
const (
	older     = "older"     // for diskfault.OldCopy
	undamaged = "undamaged" // until the repair
)

// copyFiles copies the files as a crash at this moment would leave them.
func (d *Disk) copyFiles(name string) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if err := os.RemoveAll(d.path(name)); err != nil {
		return err
	}
	if err := copyTree(d.Files(), d.path(name), nil); err != nil {
		return err
	}
	return d.copyReserved(d.path(name))
}

// filesIn returns the regular files below a directory whose names end with a suffix.
func filesIn(dir, suffix string) (diskfault.Files, error) {
	files := diskfault.Files{}
	return files, filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || !entry.Type().IsRegular() {
			return err
		}
		name, err := filepath.Rel(dir, path)
		if strings.HasSuffix("/"+name, suffix) {
			files[name] = func(use func(int64, []byte) error) error { return readData(path, use) }
		}
		return err
	})
}

// flipBit inverts a bit, and counts it.
func (d *Disk) flipBit(flip diskfault.Flip) error {
	err := invert(filepath.Join(d.Files(), flip.File), flip.Offset, flip.Bit)
	if err == nil {
		d.counters.Flipped++
		d.counters.Flips = append(d.counters.Flips, flip)
	}
	return err
}

func invert(path string, at int64, bit int) error {
	f, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	b := []byte{0}
	if _, err = f.ReadAt(b, at); err == nil {
		_, err = f.WriteAt([]byte{b[0] ^ 1<<bit}, at)
	}
	return errors.Join(err, f.Close())
}

// damage changes the files after the program has ended.
func (d *Disk) damage(q diskfault.Damage) error {
	if err := d.copyFiles(undamaged); err != nil {
		return err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	var done diskfault.Damaged
	defer func() { d.counters.Damages = append(d.counters.Damages, done) }()
	files, err := filesIn(d.Files(), "")
	var old diskfault.Files
	if err == nil && q.Kind == diskfault.OldCopy {
		defer os.RemoveAll(d.path(older)) // the next copy tries again, and reports the error
		old, err = filesIn(d.path(older), "")
	}
	if err == nil {
		done, err = q.Plan(files, old)
	}
	if err != nil || len(done.Files) == 0 {
		return err
	}
	path := filepath.Join(d.Files(), done.Files[0])
	switch {
	case q.Kind == diskfault.FlipBit:
		done.Inode = inodeAt(path)
		return d.flipBit(diskfault.Flip{File: done.Files[0], Offset: done.Offset, Bit: done.Bit})
	case q.Kind == diskfault.CutTail:
		return os.Truncate(path, done.Offset)
	case q.File == "":
		return d.replaceFiles(older)
	}
	return os.Rename(filepath.Join(d.path(older), done.Files[0]), path)
}

func (d *Disk) replaceFiles(by string) error {
	if _, err := os.Stat(d.path(by)); err != nil {
		return err
	}
	if err := os.RemoveAll(d.Files()); err != nil {
		return err
	}
	return os.Rename(d.path(by), d.Files())
}

func inodeAt(path string) uint64 {
	var st syscall.Stat_t
	_ = syscall.Lstat(path, &st) // zero for a missing file
	return st.Ino
}

// overwritten notes a change of the bytes from the offset `from` to the offset `to`, so that a repair spoils no new data. The caller must hold d.mu.
func (d *Disk) overwritten(ino uint64, from, to int64) {
	if n := len(d.counters.Damages); n > 0 {
		if last := &d.counters.Damages[n-1]; last.Inode == ino && from <= last.Offset && last.Offset < to {
			last.Inode = 0
		}
	}
}

// repair undoes the last damage. It prefers to invert the bit again, because the node then forgets nothing that it has written since.
func (d *Disk) repair(mounted bool) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if len(d.counters.Damages) == 0 {
		return nil
	}
	last := &d.counters.Damages[len(d.counters.Damages)-1]
	if last.Inode != 0 {
		if path := filepath.Join(d.Files(), last.Files[0]); inodeAt(path) == last.Inode {
			last.Inode, last.BitRepaired = 0, true
			return invert(path, last.Offset, last.Bit)
		}
	}
	if mounted || last.AllRestored {
		return nil
	}
	last.Inode, last.AllRestored = 0, true
	return d.replaceFiles(undamaged)
}

// repairIfMarked must be called before the disk is mounted.
func (d *Disk) repairIfMarked() error {
	if err := os.Remove(d.path(diskfault.RepairMark)); errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	return errors.Join(d.repair(false), d.Save())
}

// damage kills the program, and then damages its files.
func (l *layer) damage(q diskfault.Damage) (err error) {
	if q.Kind == diskfault.OldCopy {
		err = l.disk.copyFiles(older)
		l.wait(q.Age)
	}
	l.crash()
	<-l.ended
	l.disk.release()
	if err == nil {
		err = l.disk.damage(q)
	}
	return errors.Join(err, l.disk.Save())
}
