package virtual

import (
	"errors"
	"io"
	"math/rand/v2"
	"syscall"

	"raftlab/node/storage/vfs"
)

// mounted is the disk as one process sees it. After the end of the process, reads fail, and changes have no effect.
type mounted struct {
	disk *disk
	p    *process
}

// use calls do if the process still has its disk.
func (m *mounted) use(do func(*disk) error) error {
	d := m.disk
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.owner != m.p {
		return vfs.ErrCrashed
	}
	return do(d)
}

// mortal is use for a call before or after which a kill can fall.
func (m *mounted) mortal(do func(*disk) error) error {
	return m.use(func(d *disk) (err error) {
		if !d.due() {
			if err = do(d); d.owner != m.p || !d.due() {
				return err
			}
		}
		m.p.endLocked(killedExit)
		return vfs.ErrCrashed
	})
}

// change is mortal for a call that changes the disk. After the end of the process, the call succeeds and changes nothing. A real process
// never sees an error here, so many programs answer one with a panic or log.Fatal, which would end the test program.
func (m *mounted) change(do func(*disk) error) error {
	if err := m.mortal(do); !errors.Is(err, vfs.ErrCrashed) {
		return err
	}
	return nil
}

// sync is change for a call that makes data durable, with the faults that affect such calls. The function fail is called before an
// injected error.
func (m *mounted) sync(do func(*disk) error, fail func(*disk)) error {
	return m.change(func(d *disk) error {
		if d.armed != nil && !d.armed.slow && d.mem.Unsynced() >= d.armed.sectors {
			d.cut()
		} else {
			d.hold(m.p)
		}
		if d.owner != m.p {
			return vfs.ErrCrashed
		}
		if d.faults.SyncError != "" {
			fail(d)
			d.counts.Failed++
			return errnos[d.faults.SyncError]
		}
		err := do(d)
		if err == nil {
			d.counts.Syncs++
		}
		return err
	})
}

func (m *mounted) Create(name string) (f vfs.File, err error) {
	err = m.mortal(func(d *disk) error { f, err = d.mem.Create(name); return err })
	if errors.Is(err, vfs.ErrCrashed) { // see change
		f, err = vfs.NewMem().Create("lost")
	}
	return m.file(f, err)
}

func (m *mounted) Open(name string) (f vfs.File, err error) {
	err = m.use(func(d *disk) error { f, err = d.mem.Open(name); return err })
	return m.file(f, err)
}

func (m *mounted) OpenWrite(name string) (f vfs.File, err error) {
	err = m.use(func(d *disk) error { f, err = d.mem.OpenWrite(name); return err })
	return m.file(f, err)
}

func (m *mounted) file(f vfs.File, err error) (vfs.File, error) {
	if err != nil {
		return nil, err
	}
	return &file{f, m}, nil
}

func (m *mounted) Rename(oldName, newName string) error {
	return m.change(func(d *disk) error { return d.mem.Rename(oldName, newName) })
}

func (m *mounted) Remove(name string) error {
	return m.change(func(d *disk) error { return d.mem.Remove(name) })
}

func (m *mounted) List(dir string) (names []string, err error) {
	err = m.use(func(d *disk) error { names, err = d.mem.List(dir); return err })
	return names, err
}

func (m *mounted) MkdirAll(dir string) error {
	return m.change(func(d *disk) error { return d.mem.MkdirAll(dir) })
}

func (m *mounted) SyncDir(dir string) error {
	return m.sync(func(d *disk) error { return d.mem.SyncDir(dir) }, func(*disk) {})
}

func (m *mounted) Lock(name string) (l io.Closer, err error) {
	err = m.use(func(d *disk) error { l, err = d.mem.Lock(name); return err })
	return l, err
}

func (m *mounted) Locked(name string) (locked bool, err error) {
	err = m.use(func(d *disk) error { locked, err = d.mem.Locked(name); return err })
	return locked, err
}

// Space reports the size of the disk and its free space (see vfs.Mem).
func (m *mounted) Space(dir string) (s vfs.Space, err error) {
	err = m.use(func(d *disk) error { s, err = d.mem.Space(dir); return err })
	return s, err
}

// file is an open file of a mounted disk.
type file struct {
	vfs.File
	m *mounted
}

func (f *file) WriteAt(b []byte, off int64) (n int, err error) {
	err = f.m.change(func(d *disk) error {
		d.used = true
		if d.faults.WriteError != "" {
			d.counts.Failed++
			return errnos[d.faults.WriteError]
		}
		if part := d.killedInWrite(off, len(b)); part > 0 {
			_, _ = f.File.WriteAt(b[:part], off) // the process does not see the result
			return vfs.ErrCrashed
		}
		if n, err = f.File.WriteAt(b, off); errors.Is(err, syscall.ENOSPC) {
			d.counts.Refused++
		}
		d.counts.Written += uint64(n)
		return err
	})
	if err == nil { // also if the process has ended after a failed write
		n = len(b)
	}
	return n, err
}

func (f *file) Truncate(size int64) error {
	return f.m.change(func(*disk) error { return f.File.Truncate(size) })
}

func (f *file) Close() error {
	return f.m.change(func(*disk) error { return f.File.Close() })
}

// Sync makes the file durable. After a simulated error, a random part of the data is durable, and no later Sync writes the rest.
func (f *file) Sync() error {
	return f.m.sync(func(*disk) error { return f.File.Sync() }, func(d *disk) {
		f.File.(interface{ FailSync(*rand.Rand) }).FailSync(d.random)
	})
}
