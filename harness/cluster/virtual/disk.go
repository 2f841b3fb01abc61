package virtual

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"sync"
	"syscall"
	"time"

	"raftlab/harness"
	"raftlab/node/storage/vfs"
)

// disk is the disk in memory of one node, with its faults.
type disk struct {
	mu      sync.Mutex
	changed *sync.Cond // wakes the fsyncs that a fault delays
	mem     *vfs.Mem
	random  *rand.Rand
	owner   *process // the only process that may use the disk
	faults  harness.Disk
	counts  harness.DiskCounters
	armed   *powerCut
	hit     bool // by a fault, at any time
	used    bool // for a write, at any time

	heldSince time.Time // when the oldest fsync that a fault delays now began, if there is one
}

// powerCut is a power cut that waits for its moment, which is an fsync with enough unsynced data. If fsyncs can take time, no fsync of new
// data returns before the power cut, so that the node can still send what it wants to send before the data is durable. Otherwise, the node
// loses its power at the start of the fsync.
type powerCut struct {
	harness.PowerCut
	slow    bool          // fsyncs can take time
	holds   time.Time     // with slow fsyncs: when the disk begins to hold them back; before, it delays each by half of Gather
	sectors int           // unsynced sectors that the fsync must at least have
	ended   chan struct{} // closed when the process has ended
}

func newDisk(seed uint64, node string) *disk {
	d := &disk{mem: vfs.NewMem(), random: rand.New(rand.NewPCG(seed, hash(node, "disk", 0)))}
	d.changed = sync.NewCond(&d.mu)
	return d
}

// mount gives the disk to a new process. All faults of the disk end, as if it had been replaced by a working one with the same data.
func (d *disk) mount(p *process) vfs.FS {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.owner, d.faults = p, harness.Disk{}
	d.mem.Resize(0)
	return &mounted{d, p}
}

// unmount takes the disk from its process, and releases the lock files. The caller holds d.mu.
func (d *disk) unmount() {
	d.owner = nil
	d.mem.Kill()
	d.changed.Broadcast()
}

func (d *disk) wipe() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.mem = vfs.NewMem()
}

// cut ends the process, and removes unsynced data. The caller holds d.mu.
func (d *disk) cut() {
	cut := d.armed
	d.armed = nil
	if d.owner != nil { // may be the successor of the process that ran when the cut was armed
		d.owner.endLocked(killedExit)
	}
	lost := d.mem.CutPower(vfs.PowerCut{Some: cut.Keep == "some", All: cut.Keep == "all", Flip: cut.Flip, In: cut.In}, d.random)
	d.counts.Cuts++
	d.counts.Lost += uint64(lost.Bytes)
	d.counts.LostSec += uint64(lost.Sectors)
	d.counts.KeptSec += uint64(lost.Kept)
	d.counts.LostNames += uint64(lost.Names)
	for _, flip := range lost.Flips {
		d.counts.Flipped++
		d.counts.Flips = append(d.counts.Flips, harness.Flip(flip))
	}
	close(cut.ended)
}

// rareMax limits the wait for an fsync of several sectors, which most stores call rarely.
const rareMax = 5 * time.Second

// patience returns how long the power cut waits for its moment.
func (p *powerCut) patience() time.Duration {
	if p.sectors > 1 && !p.slow {
		return rareMax
	}
	return p.Gather + p.Hold
}

// Disks returns nil if the nodes store their data on simulated disks.
func (c *Cluster) Disks() error {
	if c.backend.Disks {
		return nil
	}
	return errNoDisks
}

var errNoDisks = fmt.Errorf("%w: disk faults in virtual time affect only Node.FS; store the data there, and set virtual.Backend.Disks", harness.ErrUnsupported)

func (c *Cluster) SetDisk(_ context.Context, node string, faults harness.Disk) error {
	m, err := c.member(node)
	if err != nil {
		return err
	}
	d := m.disk
	if faults.Filled {
		return fmt.Errorf("a disk in memory cannot run out of real blocks; use disk-full: %w", harness.ErrUnsupported)
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.faults, d.hit = faults, true
	d.mem.Resize(0)
	if faults.Full {
		d.mem.Resize(max(1, d.mem.Used()))
	}
	d.changed.Broadcast()
	return nil
}

func (c *Cluster) DiskCounters(_ context.Context, node string) (harness.DiskCounters, error) {
	m, err := c.member(node)
	if err != nil {
		return harness.DiskCounters{}, err
	}
	d := m.disk
	d.mu.Lock()
	defer d.mu.Unlock()
	counts := d.counts
	counts.Unsynced = uint64(d.mem.Unsynced() * vfs.SectorSize)
	if counts.HeldNow > 0 {
		counts.HeldMost = max(counts.HeldMost, int64(time.Since(d.heldSince)))
	}
	return counts, nil
}

// CutPower lets each node lose its power at its next fsync, or after the time that the lab allows if the node calls none.
func (c *Cluster) CutPower(ctx context.Context, nodes []string, cut harness.PowerCut) error {
	return harness.Parallel(nodes, func(node string) error {
		m, _, err := c.running(node)
		if err != nil {
			return err
		}
		armed := &powerCut{PowerCut: cut, slow: c.backend.SlowDisks, holds: time.Now().Add(cut.Gather), sectors: 1, ended: make(chan struct{})}
		if cut.Keep == "some" {
			armed.sectors = 2 // one that is lost, and one that survives
		}
		m.disk.arm(armed)
		select {
		case <-armed.ended:
			return nil
		case <-time.After(armed.patience()):
		case <-ctx.Done():
		}
		m.disk.mu.Lock()
		defer m.disk.mu.Unlock()
		if m.disk.armed == armed {
			m.disk.cut()
		}
		return ctx.Err()
	})
}

func (d *disk) arm(cut *powerCut) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if cut.WriteBack {
		d.counts.WrittenBack += uint64(d.mem.Unsynced())
		d.mem.WriteBack()
	}
	d.armed, d.hit = cut, true
	d.changed.Broadcast()
}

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

// change is use for a call that changes the disk. After the end of the process, the call succeeds and changes nothing. A real process
// never sees an error here, so many programs answer one with a panic or log.Fatal, which would end the test program.
func (m *mounted) change(do func(*disk) error) error {
	if err := m.use(do); !errors.Is(err, vfs.ErrCrashed) {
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
			return errno(d.faults.SyncError)
		}
		err := do(d)
		if err == nil {
			d.counts.Syncs++
		}
		return err
	})
}

// held returns how much longer the disk holds back an fsync that began at the given time: zero if not at all, and a negative time if the
// end is not known.
func (d *disk) held(began time.Time) time.Duration {
	left := time.Until(began.Add(d.faults.SyncDelay))
	if cut := d.armed; cut != nil && cut.slow && d.mem.Unsynced() > 0 {
		if !time.Now().Before(cut.holds) {
			return -1
		}
		left = max(left, time.Until(began.Add(cut.Gather/2)))
	}
	if d.faults.SyncHang {
		return -1
	}
	return max(0, left)
}

// hold waits as long as the faults delay an fsync. The caller holds d.mu.
func (d *disk) hold(p *process) {
	began := time.Now()
	if d.held(began) == 0 {
		return
	}
	d.counts.Held++
	if d.counts.HeldNow++; d.counts.HeldNow == 1 {
		d.heldSince = began
	}
	for d.owner == p {
		left := d.held(began)
		if left == 0 {
			break
		} else if left > 0 {
			time.AfterFunc(left, d.wake)
		}
		d.changed.Wait()
	}
	d.counts.HeldNow--
	d.counts.HeldMost = max(d.counts.HeldMost, int64(time.Since(began)))
}

func (d *disk) wake() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.changed.Broadcast()
}

func errno(name string) error {
	if name == "ENOSPC" {
		return syscall.ENOSPC
	}
	return syscall.EIO
}

func (m *mounted) Create(name string) (f vfs.File, err error) {
	err = m.use(func(d *disk) error { f, err = d.mem.Create(name); return err })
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
	n = len(b)
	err = f.m.change(func(d *disk) error {
		d.used = true
		if d.faults.WriteError != "" {
			n = 0
			d.counts.Failed++
			return errno(d.faults.WriteError)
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
