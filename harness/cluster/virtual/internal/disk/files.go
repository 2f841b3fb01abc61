package disk

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"slices"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"

	"raftlab/harness/cluster/virtual/internal/supervisor/protocol"
	"raftlab/internal/node/faultfs"
	"raftlab/internal/virtual/wire"
)

// openFile is a file or directory that a guest has opened.
type openFile struct {
	name string
	file *file    // nil for a directory, and for a file that the lab has put into the machine
	dir  string   // in the Mem
	real *os.File // if the guest has mapped the file

	attributes *attributes
}

// Call does on the disk what the guest has done, or is about to do, in its real directory. It returns the error of a fault as a
// syscall.Errno or a ShortWrite. The call happens at the time `now` of wire.FileTime. The function reopen opens the real file of a
// descriptor of the guest.
func (t *Tree) Call(m wire.Message, now int64, reopen func(fd int) (*os.File, error)) (err error) {
	f := t.open[m.ID]
	t.disk.overwrittenBy(m, f)

	switch m.Op {
	case wire.Close:
		delete(t.open, m.ID)
	case wire.Map:
		err = t.mapFile(m, reopen)
	case wire.Intend:
		err = t.refuseIntent(m, f)
	case wire.Write, wire.Zero, wire.Truncate, wire.Allocate:
		if f == nil || f.file == nil {
			return fs.ErrNotExist
		}
		if err = t.refuseContent(m, f); err != nil {
			return err
		}
		if err = t.trapped(callOf(m, f), func() error { return t.changeContent(m, f) }); err == nil {
			f.attributes.modified = now
		}
	default:
		err = t.trapped(callOf(m, f), func() error {
			err := t.changeName(m)
			if err == nil {
				t.noteAttributes(m, f, now)
			}
			return err
		})
	}

	if !t.volumes { // otherwise the IDs are no descriptors
		t.descriptors.Store(int64(len(t.open)))
	}
	return err
}

func (t *Tree) changeName(m wire.Message) (err error) {
	name, to, _ := strings.Cut(string(m.Data), "\x00")
	switch m.Op {
	case wire.Open:
		t.open[m.ID], err = t.openFile(name, m.A == 1)
	case wire.Mkdir:
		err = t.mkdir(t.Mount, name)
	case protocol.MakeSpecial:
		_, err = t.Create(t.entry(name).stored())
	case wire.Remove:
		err = t.remove(name)
	case wire.Rename:
		err = t.rename(name, to)
	case wire.Link:
		err = t.change(func(d *Disk) error { return d.named(t.link(t.entry(name), t.entry(to))) })
	}
	return err
}

func (t *Tree) changeContent(m wire.Message, f *openFile) error {
	switch m.Op {
	case wire.Write:
		return t.write(f, m.Data, m.A)
	case wire.Zero:
		return t.zero(f, m)
	case wire.Allocate:
		return t.allocate(f, m)
	}
	return t.truncate(f, m.A)
}

// mapFile notes a new mapping, or that the guest can now write through one.
func (t *Tree) mapFile(m wire.Message, reopen func(fd int) (*os.File, error)) (err error) {
	if int(m.A) > len(t.mapped) {
		t.mapped = append(t.mapped, t.open[m.ID])
	}
	f := t.mapped[m.A-1]

	if t.volumes { // the ID is no descriptor
		reopen = func(int) (*os.File, error) { return os.Open(t.root + f.name) }
	}
	if f.real == nil {
		if f.real, err = reopen(m.ID); err != nil {
			return fmt.Errorf("cannot read %s, which it has mapped: %s", f.name, err.Error())
		}
	}

	switch {
	case m.B == 0 || slices.Contains(t.shared, f):
	case f.file == nil:
		return fs.ErrNotExist
	default:
		t.shared = append(t.shared, f)
	}
	return nil
}

func (t *Tree) openFile(name string, created bool) (*openFile, error) {
	if dir, found := t.dir(name); found {
		return &openFile{name: name, dir: memDir(dir), attributes: t.attributesAt(name)}, nil
	}

	open := t.OpenWrite
	if created {
		open = t.Create
	}
	opened, err := open(t.entry(name).stored())
	f := &openFile{name: name, attributes: t.attributesAt(name)}
	f.file, _ = opened.(*file)

	if !created && errors.Is(err, fs.ErrNotExist) {
		err = nil
	}
	return f, err
}

// Prepare tells the guest whether it must wait for the lab at each call: because the call may fail, or because the lab reads the real files.
func (t *Tree) Prepare(page *wire.Page) {
	d := t.disk
	d.mu.Lock()
	defer d.mu.Unlock()

	stops := t.volumes && (d.kill != nil || len(d.traps) > 0) // the files outside of the volumes must not be ahead of the kill
	writesFail := d.faults.Full || d.faults.WriteError != "" || d.rest != nil || slices.ContainsFunc(d.traps, (*trap).fails)
	t.asks = stops || writesFail || len(t.shared) > 0

	page.Careful = t.asks
	page.Fallible = slices.ContainsFunc(d.traps, func(t *trap) bool { return t.fails() && t.AnyCall })
	page.Full = d.faults.Full
}

// readMappings writes to the disk what the guest has changed through memory. The caller holds the mutex of the disk.
func (t *Tree) readMappings() {
	for _, f := range t.shared {
		if err := t.readMapping(f); err != nil {
			t.fail(fmt.Errorf("cannot read %s, which it has mapped: %w", f.name, err))
		}
	}
}

func (t *Tree) readMapping(f *openFile) error {
	if t.disk.faults.Full { // the guest has seen no error, so the disk cannot refuse these bytes
		defer t.disk.liftLimit()()
	}

	now := make([]byte, 64<<10)
	before := make([]byte, 64<<10)
	for at := int64(0); ; {
		start, err := f.real.Seek(at, unix.SEEK_DATA)
		if errors.Is(err, syscall.ENXIO) { // the rest is a hole
			return nil
		}
		if err == nil {
			at = start
		}

		n, err := f.real.ReadAt(now, at)
		if n == 0 && err == io.EOF {
			return nil
		}
		if n == 0 {
			return err
		}

		known, _ := f.file.File.ReadAt(before[:n], at) // the rest has never been written
		clear(before[known:])
		for from := 0; from < n; from += faultfs.SectorSize {
			to := min(from+faultfs.SectorSize, n)
			if bytes.Equal(now[from:to], before[from:to]) {
				continue
			}

			f.noteWrite(at+int64(from), at+int64(to))
			if _, err := f.file.File.WriteAt(now[from:to], at+int64(from)); err != nil {
				return err
			}
			t.disk.overwritten(f.name, at+int64(from), at+int64(to))
			t.disk.used = true
			t.disk.counts.Written += uint64(to - from)
		}

		at += int64(n)
	}
}

// Close releases the real files.
func (t *Tree) Close() {
	for _, f := range t.mapped {
		f.real.Close() // only the first call has an effect
	}
}
