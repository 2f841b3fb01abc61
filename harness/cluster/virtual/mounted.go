package virtual

import (
	"errors"
	"io"
	"math/rand/v2"
	"syscall"

	"raftlab/node/storage/vfs"
)

// mounted is the disk as one process sees it. Goroutines of an ended process may still run, which Linux would not allow. Many programs
// answer an error of the disk with a panic or log.Fatal, which would end the test program. So the ended process keeps its files and
// sees no error, and the disk goes on with a copy of them.
type mounted struct {
	disk *disk
	p    *process
	mem  *vfs.Mem
}

// use calls do with the disk, or after the end of the process, with a disk that nobody else sees.
func (m *mounted) use(do func(*disk) error) error {
	d := m.disk
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.owner != m.p {
		return do(&disk{mem: m.mem, owner: m.p})
	}
	return do(d)
}

// change is use for a call that changes the disk. A kill can fall before or after it. If do returns vfs.ErrCrashed, the process has ended
// or must end in the call.
func (m *mounted) change(do func(*disk) error) error {
	err := m.use(func(d *disk) error {
		err := vfs.ErrCrashed
		if !d.due() {
			if err = do(d); d.owner != m.p || !d.due() {
				return err
			}
		}
		m.p.endLocked(killedExit)
		return err
	})
	if errors.Is(err, vfs.ErrCrashed) {
		return m.use(do)
	}
	return err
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

// named returns the result of a call that adds a name, and notes if a full disk has accepted it. The caller holds d.mu.
func (d *disk) named(err error) error {
	if err == nil && d.faults.Full {
		d.owner.host.net.limits.add(freeNames)
	}
	return err
}

func (m *mounted) Create(name string) (f vfs.File, err error) {
	err = m.change(func(d *disk) error { f, err = d.mem.Create(name); return d.named(err) })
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
	return m.change(func(d *disk) error {
		if _, missing := d.mem.List(dir); missing == nil {
			return nil
		}
		return d.named(d.mem.MkdirAll(dir))
	})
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
