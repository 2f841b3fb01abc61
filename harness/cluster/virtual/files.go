package virtual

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

	"raftlab/internal/overlay/wire"
	"raftlab/node/storage/vfs"
)

// openFile is a file or directory that a guest has opened.
type openFile struct {
	name string
	file *file    // nil for a directory, and for a file that the lab has put into the machine
	dir  string   // in the Mem
	real *os.File // if the guest can change the file through memory
}

// fileCall does on the disk what the guest has done, or is about to do, in its real directory. It returns the error of a fault.
func (g *guest) fileCall(m wire.Message) error {
	g.syncBefore(m)
	err := g.files.call(g, m)
	if number := syscall.Errno(0); err == nil || errors.As(err, &number) || g.ended() {
		return err
	}
	if errors.Is(err, fs.ErrNotExist) {
		err = errors.New("it has changed a file that the lab provides, such as a bind mount; only its own files can change")
	}
	g.giveUp(err)
	return err
}

func (t *tree) call(g *guest, m wire.Message) (err error) {
	f := t.open[m.ID]
	t.disk.overwrittenBy(m, f)
	switch m.Op {
	case wire.Open:
		t.open[m.ID], err = t.openFile(string(m.Data), m.A == 1)
		return err
	case wire.Close:
		delete(t.open, m.ID)
		return nil
	case wire.Mkdir:
		return t.mkdir(t.mounted, string(m.Data))
	case wire.Remove:
		return t.remove(string(m.Data))
	case wire.Rename:
		from, to, _ := strings.Cut(string(m.Data), "\x00")
		return t.disk.trapped("rename", to, func() error { return t.rename(from, to) })
	case wire.Link:
		from, to, _ := strings.Cut(string(m.Data), "\x00")
		return t.change(func(d *disk) error { return d.named(t.link(t.entry(from), t.entry(to))) })
	}
	if f == nil || f.file == nil {
		return fs.ErrNotExist
	}
	switch m.Op {
	case wire.Write:
		err = t.disk.trapped("write", f.name, func() error { _, err := f.file.WriteAt(m.Data, m.A); return err })
	case wire.Truncate, wire.Allocate:
		err = t.resize(f.file, m.A, m.Op == wire.Allocate)
	case wire.Map:
		if t.mapped = append(t.mapped, f); f.real == nil {
			if f.real, err = g.process.File(m.ID); err != nil {
				return fmt.Errorf("cannot read %s, which it has mapped: %s", f.name, err.Error())
			}
		}
	}
	return err
}

func (t *tree) openFile(name string, created bool) (*openFile, error) {
	if dir, found := t.dir(name); found {
		return &openFile{name: name, dir: memDir(dir)}, nil
	}
	open := t.OpenWrite
	if created {
		open = t.Create
	}
	opened, err := open(t.entry(name).stored())
	f := &openFile{name: name}
	if f.file, _ = opened.(*file); !created && errors.Is(err, fs.ErrNotExist) {
		err = nil
	}
	return f, err
}

// resize changes the size of a file. What it adds needs no memory, because servers allocate large files and use a small part.
func (t *tree) resize(f *file, size int64, allocate bool) error {
	return t.change(func(d *disk) error {
		if allocate && d.faults.Full {
			d.counts.Refused++
			return syscall.ENOSPC
		}
		written, err := f.File.Size()
		if size < written {
			err = f.File.Truncate(size)
		}
		f.File.(sparse).Extend(size)
		return err
	})
}

// careful reports whether the guest must wait for the lab at each call: because the call may fail, or because the lab reads the real files.
func (t *tree) careful() (careful, full bool) {
	d := t.disk
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.faults.Full || d.faults.WriteError != "" || len(t.mapped) > 0, d.faults.Full
}

// readMappings writes to the disk what the guest has changed through memory. The caller holds the mutex of the disk.
func (t *tree) readMappings() {
	for i, f := range t.mapped {
		if slices.Index(t.mapped, f) < i {
			continue
		}
		if err := t.readMapping(f); err != nil {
			t.p.guest.k.fail(fmt.Errorf("virtual time cannot read %s, which %s has mapped: %w", f.name, t.p.guest.name, err))
		}
	}
}

func (t *tree) readMapping(f *openFile) error {
	t.mem.Resize(0) // the guest has seen no error, so a full disk cannot refuse these bytes
	if t.disk.faults.Full {
		defer func() { t.mem.Resize(max(1, t.mem.Used())) }()
	}
	now, before := make([]byte, 64<<10), make([]byte, 64<<10)
	for at := int64(0); ; {
		start, err := f.real.Seek(at, unix.SEEK_DATA)
		if errors.Is(err, syscall.ENXIO) { // the rest is a hole
			return nil
		} else if err == nil {
			at = start
		}
		n, err := f.real.ReadAt(now, at)
		if n == 0 && err == io.EOF {
			return nil
		} else if n == 0 {
			return err
		}
		known, _ := f.file.File.ReadAt(before[:n], at) // the rest has never been written
		clear(before[known:])
		for from := 0; from < n; from += vfs.SectorSize {
			if to := min(from+vfs.SectorSize, n); !bytes.Equal(now[from:to], before[from:to]) {
				if _, err := f.file.File.WriteAt(now[from:to], at+int64(from)); err != nil {
					return err
				}
				t.disk.overwritten(f.name, at+int64(from), at+int64(to))
				t.disk.used, t.disk.counts.Written = true, t.disk.counts.Written+uint64(to-from)
			}
		}
		at += int64(n)
	}
}

func (t *tree) close() {
	for _, f := range t.mapped {
		f.real.Close()
	}
}
