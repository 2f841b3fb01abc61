//go:build linux

package disk

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"syscall"

	"raftlab/harness/diskfault"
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
	return copyTree(d.Files(), d.path(name), nil)
}

// content describes the bytes of a file that are not zero. A file may end with unused zeros.
type content struct {
	name       string // below the directory that was searched
	bytes, end int64  // their number, and the offset after the last
	sum        [sha256.Size]byte
}

// contents returns the files with content that `match` accepts, sorted by name.
func contents(dir string, match func(name string) bool) (all []content, err error) {
	err = filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || !entry.Type().IsRegular() {
			return err
		}
		c, sum := content{}, sha256.New()
		if c.name, err = filepath.Rel(dir, path); err != nil || !match(c.name) {
			return err
		}
		err = readData(path, func(at int64, data []byte) error {
			if data = bytes.TrimRight(data, "\x00"); len(data) > 0 {
				c.bytes, c.end = c.bytes+int64(len(data)-bytes.Count(data, []byte{0})), at+int64(len(data))
				fmt.Fprint(sum, at, len(data))
				sum.Write(data)
			}
			return nil
		})
		if sum.Sum(c.sum[:0]); c.bytes > 0 {
			all = append(all, c)
		}
		return err
	})
	return all, err
}

// flipIn inverts a random bit of the byte number n among those of a file that are not zero.
func (d *Disk) flipIn(name string, n int64, rng *rand.Rand) (diskfault.Flip, error) {
	flip, path := diskfault.Flip{File: name, Bit: rng.IntN(8)}, filepath.Join(d.Files(), name)
	err := readData(path, func(at int64, data []byte) error {
		for i := 0; i < len(data) && n >= 0; i++ {
			if data[i] != 0 {
				flip.Offset, n = at+int64(i), n-1
			}
		}
		return nil
	})
	if err == nil {
		err = invert(path, flip.Offset, flip.Bit)
	}
	if err == nil {
		d.counters.Flipped++
		d.counters.Flips = append(d.counters.Flips, flip)
	}
	return flip, err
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
	rng, match := rand.New(rand.NewPCG(q.Seed, 0)), func(name string) bool { return diskfault.Matches(q.File, name) }
	files, err := contents(d.Files(), match)
	if err != nil || len(files) == 0 {
		return err
	}
	var sizes []int64
	for _, f := range files {
		sizes = append(sizes, f.bytes)
	}
	file := files[q.Choose(sizes, rng)]
	path := filepath.Join(d.Files(), file.name)
	switch q.Kind {
	case diskfault.FlipBit:
		flip, err := d.flipIn(file.name, rng.Int64N(file.bytes), rng)
		done = diskfault.Damaged{Files: []string{file.name}, Offset: flip.Offset, Bit: flip.Bit, Inode: inodeAt(path)}
		return err
	case diskfault.CutTail:
		cut := 1 + rng.Int64N(min(max(q.Bytes, 1), file.end))
		done = diskfault.Damaged{Files: []string{file.name}, Offset: file.end - cut, Bytes: cut}
		return os.Truncate(path, done.Offset)
	case diskfault.OldCopy:
		old, err := contents(d.path(older), match)
		if err == nil {
			done.Files, err = d.putBack(files, old, q.File == "", rng)
		}
		return errors.Join(err, os.RemoveAll(d.path(older)))
	}
	return fmt.Errorf("disk: the damage %q is unknown", q.Kind)
}

// putBack replaces all files by their older copies, or one file that has such a copy. It returns the files that differ.
func (d *Disk) putBack(files, old []content, all bool, rng *rand.Rand) (changed []string, err error) {
	for _, f := range files {
		if _, err := os.Lstat(filepath.Join(d.path(older), f.name)); !slices.Contains(old, f) && (all || err == nil) {
			changed = append(changed, f.name)
		}
	}
	switch {
	case len(changed) == 0:
		return nil, nil
	case all:
		return changed, d.replaceFiles(older)
	}
	name := changed[rng.IntN(len(changed))]
	return []string{name}, os.Rename(filepath.Join(d.path(older), name), filepath.Join(d.Files(), name))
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
