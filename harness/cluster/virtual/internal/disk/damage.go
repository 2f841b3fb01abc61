package disk

import (
	"context"
	"errors"
	"math"
	"os"
	"path"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"raftlab/internal/disk/diskfault"
	"raftlab/internal/node/faultfs"
	"raftlab/internal/virtual/wire"
)

// Damage calls kill, which ends the program, and then changes its files.
func (d *Disk) Damage(ctx context.Context, q diskfault.Damage, kill func() error) error {
	var older *faultfs.Mem
	if q.Kind == diskfault.OldCopy {
		d.mu.Lock()
		older = d.mem.Fork()
		d.mu.Unlock()
		select {
		case <-time.After(q.Age):
		case <-ctx.Done():
			return ctx.Err()
		}
	}

	if err := kill(); err != nil {
		return err
	}

	d.mu.Lock()
	defer d.mu.Unlock()
	d.mem.WriteBack()
	d.undamaged = d.mem.Fork()
	d.hit = true

	done, err := d.damage(q, older)
	d.mem.WriteBack()
	d.counts.Damages = append(d.counts.Damages, done)
	return err
}

// damage changes the files of an ended process.
func (d *Disk) damage(q diskfault.Damage, older *faultfs.Mem) (done diskfault.Damaged, err error) {
	files, stored, err := storedFiles(d.mem)
	var old diskfault.Files
	var oldStored map[string]string
	if err == nil && older != nil {
		old, oldStored, err = storedFiles(older)
	}
	if err == nil {
		done, err = q.Plan(files, old)
	}
	if err != nil || len(done.Files) == 0 {
		return done, err
	}

	name := done.Files[0]
	switch {
	case q.Kind == diskfault.FlipBit:
		done.Inode = 1
		d.flipped = stored[name]
		d.counts.Flipped++
		_, err = invert(d.mem, d.flipped, done)
		return done, err
	case q.Kind == diskfault.CutTail:
		content, _, err := readStored(d.mem, stored[name])
		if err != nil {
			return done, err
		}
		return done, rewrite(d.mem, stored[name], content[:done.Offset], done.Offset)
	case q.File == "":
		d.mem = older
		return done, nil
	}

	content, size, err := readStored(older, oldStored[name])
	if err != nil {
		return done, err
	}
	return done, rewrite(d.mem, stored[name], content, size)
}

// Repair inverts the bit of the last damage again. If no process runs, the next start repairs the damage.
func (d *Disk) Repair() error {
	d.mu.Lock()
	defer d.mu.Unlock()

	d.marked = d.owner == nil
	if d.marked {
		return nil
	}

	tree := d.owner.tree
	if tree != nil {
		tree.readMappings()
	}

	last := d.lastDamage()
	if last == nil || last.Inode == 0 {
		return nil
	}
	last.Inode = 0
	last.BitRepaired = true
	repaired, err := invert(d.mem, d.flipped, *last)
	if err != nil || tree == nil {
		return err
	}
	return patchCopy(filepath.Join(tree.root, last.Files[0]), repaired, last.Offset)
}

// patchCopy changes the real file that the process reads, whatever its permissions.
func patchCopy(name string, b []byte, offset int64) error {
	info, err := os.Stat(name)
	if err == nil {
		err = os.Chmod(name, 0o600)
	}
	if err != nil {
		return err
	}

	f, err := os.OpenFile(name, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	_, err = f.WriteAt(b, offset)
	return errors.Join(err, f.Chmod(info.Mode()), f.Close())
}

// repairIfMarked does before a start what diskfault.RepairMark describes. The caller holds d.mu.
func (d *Disk) repairIfMarked() {
	last := d.lastDamage()
	marked := d.marked
	d.marked = false
	if !marked || last == nil || last.AllRestored {
		return
	}

	if last.Inode != 0 {
		if _, err := invert(d.mem, d.flipped, *last); err == nil {
			last.Inode = 0
			last.BitRepaired = true
			return
		}
	}

	d.mem = d.undamaged
	last.Inode = 0
	last.AllRestored = true
}

func (d *Disk) lastDamage() *diskfault.Damaged {
	if n := len(d.counts.Damages); n > 0 {
		return &d.counts.Damages[n-1]
	}
	return nil
}

// overwrittenBy is overwritten for a call of the guest. The open file of the call may be nil.
func (d *Disk) overwrittenBy(m wire.Message, f *openFile) {
	d.mu.Lock()
	defer d.mu.Unlock()
	switch {
	case m.Op == wire.Write && f != nil:
		d.overwritten(f.name, m.A, m.A+int64(len(m.Data)))
	case m.Op == wire.Zero && f != nil:
		d.overwritten(f.name, m.A, m.B)
	case m.Op == wire.Truncate && f != nil:
		d.overwritten(f.name, m.A, math.MaxInt64)
	case m.Op == wire.Remove, m.Op == wire.Rename, m.Op == wire.Link:
		for name := range strings.SplitSeq(string(m.Data), "\x00") {
			d.overwritten(name, 0, math.MaxInt64)
		}
	}
}

// overwritten notes a change of these bytes of a file, or of all files in a directory, so that a repair spoils no new data. The caller
// holds d.mu.
func (d *Disk) overwritten(name string, from, to int64) {
	last := d.lastDamage()
	if last == nil || last.Inode == 0 {
		return
	}

	coversBit := from <= last.Offset && last.Offset < to
	if coversBit && strings.HasPrefix("/"+last.Files[0]+"/", name+"/") {
		last.Inode = 0
	}
}

// storedFiles returns the files of a guest, and their names in the Mem. The paths do not begin with a slash. See Tree for the layout.
func storedFiles(mem *faultfs.Mem) (files diskfault.Files, stored map[string]string, err error) {
	files = diskfault.Files{}
	stored = map[string]string{}

	var walk func(dir int, prefix string) error
	walk = func(dir int, prefix string) error {
		entries, err := mem.List(memDir(dir))
		for _, entry := range entries {
			base, number, isDir := strings.Cut(entry, "\x00")
			name := path.Join(prefix, base)
			if isDir {
				sub, _ := strconv.Atoi(number)
				err = errors.Join(err, walk(sub, name))
				continue
			}

			stored[name] = memFile(dir, entry)
			files[name] = func(use func(int64, []byte) error) error {
				content, _, err := readStored(mem, stored[name])
				return errors.Join(err, use(0, content))
			}
		}
		return err
	}
	return files, stored, walk(0, "")
}

// readStored returns the beginning of a file, after which it has only zeros up to its size.
func readStored(mem *faultfs.Mem, stored string) (content []byte, size int64, err error) {
	f, err := mem.Open(stored)
	if err != nil {
		return nil, 0, err
	}

	written, err := f.Size()
	content = make([]byte, written)
	if written > 0 {
		_, err = f.ReadAt(content, 0)
	}
	return content, f.(sparse).Extent(), err
}

// invert returns the changed byte. The change is durable, and so is the rest of the file.
func invert(mem *faultfs.Mem, stored string, flip diskfault.Damaged) ([]byte, error) {
	f, err := mem.OpenWrite(stored)
	if err != nil {
		return nil, err
	}

	b := []byte{0}
	if _, err := f.ReadAt(b, flip.Offset); err != nil {
		return nil, err
	}

	b[0] ^= 1 << flip.Bit
	_, err = f.WriteAt(b, flip.Offset)
	return b, errors.Join(err, f.Sync())
}

func rewrite(mem *faultfs.Mem, stored string, content []byte, size int64) error {
	f, err := mem.OpenWrite(stored)
	if err != nil {
		return err
	}

	err = f.Truncate(0)
	_, unwritten := f.WriteAt(content, 0)
	f.(sparse).Extend(size)
	return errors.Join(err, unwritten)
}
