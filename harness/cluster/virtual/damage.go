package virtual

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"raftlab/harness/diskfault"
	"raftlab/internal/overlay/wire"
	"raftlab/node/storage/vfs"
)

// DamageFiles implements harness.FileDamager.
func (c *programs) DamageFiles(ctx context.Context, node string, q diskfault.Damage) error {
	m, _, err := c.running(node)
	if err != nil {
		return err
	}
	d := m.disk
	var older *vfs.Mem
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
	if err := c.Kill(ctx, node, syscall.SIGKILL); err != nil {
		return err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.mem.WriteBack()
	d.undamaged, d.hit = d.mem.Fork(), true
	done, err := d.damage(q, older)
	d.mem.WriteBack()
	d.counts.Damages = append(d.counts.Damages, done)
	return err
}

// damage changes the files of an ended process.
func (d *disk) damage(q diskfault.Damage, older *vfs.Mem) (done diskfault.Damaged, err error) {
	files, err := storedFiles(d.mem, q.File)
	if err != nil || len(files) == 0 {
		return done, err
	}
	random := rand.New(rand.NewPCG(q.Seed, 0))
	if q.Kind == diskfault.OldCopy {
		return d.putBack(files, older, q.File, random)
	}
	var sizes []int64
	names := slices.Sorted(maps.Keys(files))
	for _, name := range names {
		sizes = append(sizes, int64(len(files[name].content)))
	}
	name := names[q.Choose(sizes, random)]
	f := files[name]
	switch q.Kind {
	case diskfault.FlipBit:
		at := random.IntN(len(f.content))
		for f.content[at] == 0 { // the last byte is not zero, so this ends
			at = random.IntN(len(f.content))
		}
		done = diskfault.Damaged{Files: []string{name}, Offset: int64(at), Bit: random.IntN(8), Inode: 1}
		d.flipped = f.stored
		d.counts.Flipped++
		_, err = invert(d.mem, f.stored, done)
	case diskfault.CutTail:
		cut := 1 + random.Int64N(min(max(q.Bytes, 1), int64(len(f.content))))
		done = diskfault.Damaged{Files: []string{name}, Offset: int64(len(f.content)) - cut, Bytes: cut}
		err = rewrite(d.mem, f.stored, f.content[:done.Offset], done.Offset)
	default:
		err = fmt.Errorf("virtual: the damage %q is unknown", q.Kind)
	}
	return done, err
}

// putBack replaces all files by their older copies, or with a pattern, one file that has such a copy.
func (d *disk) putBack(files map[string]storedFile, older *vfs.Mem, pattern string, random *rand.Rand) (done diskfault.Damaged, err error) {
	copies, err := storedFiles(older, pattern)
	for _, name := range slices.Sorted(maps.Keys(files)) {
		if old, found := copies[name]; !bytes.Equal(old.content, files[name].content) && (found || pattern == "") {
			done.Files = append(done.Files, name)
		}
	}
	if err != nil || len(done.Files) == 0 {
		return diskfault.Damaged{}, err
	} else if pattern == "" {
		d.mem = older
		return done, nil
	}
	name := done.Files[random.IntN(len(done.Files))]
	return diskfault.Damaged{Files: []string{name}}, rewrite(d.mem, files[name].stored, copies[name].content, copies[name].size)
}

// RepairFiles implements harness.FileDamager.
func (c *programs) RepairFiles(_ context.Context, node string) error {
	m, p, _ := c.running(node)
	if m.disk == nil {
		return fmt.Errorf("virtual: there is no node %q", node)
	}
	d := m.disk
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.marked = p == nil; d.marked {
		return nil
	}
	if p.guest.files != nil {
		p.guest.files.readMappings()
	}
	last := d.lastDamage()
	if last == nil || last.Inode == 0 {
		return nil
	}
	last.Inode, last.BitRepaired = 0, true
	repaired, err := invert(d.mem, d.flipped, *last)
	if err != nil || p.guest.files == nil {
		return err
	}
	f, err := os.OpenFile(filepath.Join(p.guest.root, last.Files[0]), os.O_WRONLY, 0) // the copy that the process reads
	if err != nil {
		return err
	}
	_, err = f.WriteAt(repaired, last.Offset)
	return errors.Join(err, f.Close())
}

// repairIfMarked does before a start what diskfault.RepairMark describes. The caller holds d.mu.
func (d *disk) repairIfMarked() {
	last, marked := d.lastDamage(), d.marked
	if d.marked = false; !marked || last == nil || last.AllRestored {
		return
	}
	if last.Inode != 0 {
		if _, err := invert(d.mem, d.flipped, *last); err == nil {
			last.Inode, last.BitRepaired = 0, true
			return
		}
	}
	d.mem, last.Inode, last.AllRestored = d.undamaged, 0, true
}

func (d *disk) lastDamage() *diskfault.Damaged {
	if n := len(d.counts.Damages); n > 0 {
		return &d.counts.Damages[n-1]
	}
	return nil
}

// overwrittenBy is overwritten for a call of the guest. The open file of the call may be nil.
func (d *disk) overwrittenBy(m wire.Message, f *openFile) {
	d.mu.Lock()
	defer d.mu.Unlock()
	switch {
	case m.Op == wire.Write && f != nil:
		d.overwritten(f.name, m.A, m.A+int64(len(m.Data)))
	case m.Op == wire.Truncate && f != nil:
		d.overwritten(f.name, m.A, math.MaxInt64)
	case m.Op == wire.Remove, m.Op == wire.Rename, m.Op == wire.Link:
		for name := range strings.SplitSeq(string(m.Data), "\x00") {
			d.overwritten(name, 0, math.MaxInt64)
		}
	}
}

// overwritten notes a change of these bytes of a file, or of all files in a directory, so that a repair spoils no new data. The caller holds d.mu.
func (d *disk) overwritten(name string, from, to int64) {
	last := d.lastDamage()
	if last != nil && last.Inode != 0 && from <= last.Offset && last.Offset < to && strings.HasPrefix("/"+last.Files[0]+"/", name+"/") {
		last.Inode = 0
	}
}

// storedFile is a file of a guest.
type storedFile struct {
	stored  string // its name in the Mem
	content []byte // without the zeros at its end
	size    int64
}

// storedFiles returns the files with content whose paths match the pattern. The paths do not begin with a slash. See tree for the layout.
func storedFiles(mem *vfs.Mem, pattern string) (map[string]storedFile, error) {
	files := map[string]storedFile{}
	var walk func(dir int, prefix string) error
	walk = func(dir int, prefix string) error {
		names, err := mem.List(memDir(dir))
		for _, stored := range names {
			name, number, isDir := strings.Cut(stored, "\x00")
			if name = path.Join(prefix, name); isDir {
				sub, _ := strconv.Atoi(number)
				err = errors.Join(err, walk(sub, name))
			} else if diskfault.Matches(pattern, name) {
				f, unread := readStored(mem, memFile(dir, stored))
				if err = errors.Join(err, unread); len(f.content) > 0 {
					files[name] = f
				}
			}
		}
		return err
	}
	return files, walk(0, "")
}

func readStored(mem *vfs.Mem, stored string) (storedFile, error) {
	f, err := mem.Open(stored)
	if err != nil {
		return storedFile{}, err
	}
	size, err := f.Size()
	content := make([]byte, size)
	if size > 0 {
		_, err = f.ReadAt(content, 0)
	}
	return storedFile{stored, bytes.TrimRight(content, "\x00"), f.(sparse).Extent()}, err
}

// invert returns the changed byte. The change is durable, and so is the rest of the file.
func invert(mem *vfs.Mem, stored string, flip diskfault.Damaged) ([]byte, error) {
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

func rewrite(mem *vfs.Mem, stored string, content []byte, size int64) error {
	f, err := mem.OpenWrite(stored)
	if err != nil {
		return err
	}
	err = f.Truncate(0)
	_, unwritten := f.WriteAt(content, 0)
	f.(sparse).Extend(size)
	return errors.Join(err, unwritten)
}
