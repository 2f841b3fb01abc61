package disk

import (
	"errors"
	"io"
	"math/rand/v2"
	"path/filepath"
	"syscall"

	"raftlab/harness/cluster/virtual/internal/limit"
	"raftlab/internal/node/faultfs"
	"raftlab/node/storage/vfs"
)

// Mount is the disk as one process sees it. Goroutines of an ended process may still run, which Linux would not allow. Many programs
// answer an error of the disk with a panic or log.Fatal, which would end the test program. So the ended process keeps its files and
// sees no error, and the disk goes on with a copy of them.
type Mount struct {
	disk  *Disk
	owner Owner
	mem   *faultfs.Mem
	tree  *Tree // nil unless the process is a program
}

// End calls end with the mutex of the disk, and then takes the disk from the process. It does nothing if the process has ended.
func (m *Mount) End(end func()) {
	m.disk.mu.Lock()
	defer m.disk.mu.Unlock()
	m.endLocked(end)
}

func (m *Mount) killLocked() { m.endLocked(m.owner.Kill) }

func (m *Mount) endLocked(end func()) {
	if m.disk.owner != m {
		return
	}
	if m.tree != nil {
		m.tree.readMappings()
	}
	end()
	m.disk.unmount()
}

// use calls do with the disk, or after the end of the process, with a disk that nobody else sees.
func (m *Mount) use(do func(*Disk) error) error {
	d := m.disk
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.owner != m {
		return do(&Disk{mem: m.mem, owner: m})
	}
	return do(d)
}

// change is use for a call that changes the disk. A kill can fall before or after it. If do returns faultfs.ErrCrashed, the process has ended
// or must end in the call.
func (m *Mount) change(do func(*Disk) error) error {
	err := m.use(func(d *Disk) error {
		err := faultfs.ErrCrashed
		if !d.due() {
			err = do(d)
			if d.owner != m || !d.due() {
				return err
			}
		}
		m.killLocked()
		return err
	})
	if errors.Is(err, faultfs.ErrCrashed) {
		return m.use(do)
	}
	return err
}

// sync is change for a call that makes data durable, with the faults that affect such calls. The function fail is called before an
// injected error.
func (m *Mount) sync(do func(*Disk) error, fail func(*Disk)) error {
	return m.change(func(d *Disk) error {
		if d.armed != nil && !d.armed.slow && d.mem.Unsynced() >= d.armed.sectors {
			d.cut()
		} else {
			d.hold(m)
		}

		if d.owner != m {
			return faultfs.ErrCrashed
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
func (d *Disk) named(err error) error {
	if err == nil && d.faults.Full {
		d.limits.Add(limit.FreeNames)
	}
	return err
}

func (m *Mount) Create(name string) (f vfs.File, err error) {
	err = m.change(func(d *Disk) error {
		f, err = d.mem.Create(name)
		return d.named(err)
	})
	return m.file(f, name, err)
}

func (m *Mount) Open(name string) (f vfs.File, err error) {
	err = m.use(func(d *Disk) error {
		f, err = d.mem.Open(name)
		return err
	})
	return m.file(f, name, err)
}

func (m *Mount) OpenWrite(name string) (f vfs.File, err error) {
	err = m.use(func(d *Disk) error {
		f, err = d.mem.OpenWrite(name)
		return err
	})
	return m.file(f, name, err)
}

func (m *Mount) file(f vfs.File, name string, err error) (vfs.File, error) {
	if err != nil {
		return nil, err
	}
	return &file{File: f, m: m, name: filepath.Base(name)}, nil
}

func (m *Mount) Rename(oldName, newName string) error {
	return m.change(func(d *Disk) error { return d.mem.Rename(oldName, newName) })
}

func (m *Mount) Remove(name string) error {
	return m.change(func(d *Disk) error { return d.mem.Remove(name) })
}

func (m *Mount) List(dir string) (names []string, err error) {
	err = m.use(func(d *Disk) error {
		names, err = d.mem.List(dir)
		return err
	})
	return names, err
}

func (m *Mount) MkdirAll(dir string) error {
	return m.change(func(d *Disk) error {
		if _, missing := d.mem.List(dir); missing == nil {
			return nil
		}
		return d.named(d.mem.MkdirAll(dir))
	})
}

func (m *Mount) SyncDir(dir string) error {
	return m.sync(func(d *Disk) error { return d.mem.SyncDir(dir) }, func(d *Disk) { d.counts.LastFailed = "an fsync of a directory" })
}

func (m *Mount) Lock(name string) (l io.Closer, err error) {
	err = m.use(func(d *Disk) error {
		l, err = d.mem.Lock(name)
		return err
	})
	return l, err
}

func (m *Mount) LockDirectory(string) (io.Closer, error) { return nil, errors.ErrUnsupported }

func (m *Mount) Locked(name string) (locked bool, err error) {
	err = m.use(func(d *Disk) error {
		locked, err = d.mem.Locked(name)
		return err
	})
	return locked, err
}

// Space reports the size of the disk and its free space (see faultfs.Mem).
func (m *Mount) Space(dir string) (s vfs.Space, err error) {
	err = m.use(func(d *Disk) error {
		s, err = d.mem.Space(dir)
		return err
	})
	return s, err
}

// file is an open file of a mounted disk.
type file struct {
	vfs.File
	m    *Mount
	name string // with which it was opened
}

func (f *file) WriteAt(b []byte, off int64) (int, error) {
	return f.writeWith(b, off, func(*Disk) (int, error) { return f.File.WriteAt(b, off) })
}

// writeWith applies the faults of the disk to a write, and calls `write` if they let it happen.
func (f *file) writeWith(b []byte, off int64, write func(*Disk) (int, error)) (n int, err error) {
	err = f.m.change(func(d *Disk) error {
		d.used = true
		if d.faults.WriteError != "" {
			d.counts.Failed++
			d.counts.LastFailed = "a write to " + f.name
			return errnos[d.faults.WriteError]
		}

		if part := d.killedInWrite(off, len(b)); part > 0 {
			_, _ = f.File.WriteAt(b[:part], off) // the process does not see the result
			return faultfs.ErrCrashed
		}

		n, err = write(d)
		if errors.Is(err, syscall.ENOSPC) {
			d.counts.Refused++
			d.counts.LastFailed = "a write to " + f.name
		}
		d.counts.Written += uint64(n)
		return err
	})
	return n, err
}

func (f *file) Truncate(size int64) error {
	return f.m.change(func(*Disk) error { return f.File.Truncate(size) })
}

func (f *file) Close() error {
	return f.m.change(func(*Disk) error { return f.File.Close() })
}

// Sync makes the file durable. After a simulated error, a random part of the data is durable, and no later Sync writes the rest.
func (f *file) Sync() error { return f.syncWith(f.File.Sync) }

func (f *file) syncWith(sync func() error) error {
	return f.m.sync(func(*Disk) error { return sync() }, f.failSync)
}

func (f *file) failSync(d *Disk) {
	d.counts.LastFailed = "an fsync of " + f.name
	f.File.(interface{ FailSync(*rand.Rand) }).FailSync(d.random)
}
