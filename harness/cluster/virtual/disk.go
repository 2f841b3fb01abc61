package virtual

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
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
	kill    *pendingKill
	trap    *trap
	hit     bool // by a fault, at any time
	used    bool // for a write, at any time

	undamaged *vfs.Mem  // the files before the last damage
	flipped   string    // name in the Mem of the file with the last flipped bit
	marked    bool      // the next start repairs the last damage
	early     time.Time // until then, a program may wait for an fsync whose data is already durable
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
	d.repairIfMarked()
	return &mounted{d, p, d.mem}
}

// unmount takes the disk from its process, and releases the lock files. The caller holds d.mu.
func (d *disk) unmount() {
	d.owner = nil
	if d.kill != nil {
		close(d.kill.ended)
		d.kill = nil
	}
	left := d.mem // see mounted
	d.mem = left.Fork()
	left.Resize(0)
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
		if time.Now().Before(d.early) {
			d.owner.host.net.limits.add(earlySync)
		}
		d.owner.host.powerOff()
		d.owner.endLocked(killedExit)
	}
	lost := d.mem.CutPower(vfs.PowerCut{Some: cut.Keep == "some", All: cut.Keep == "all", Flip: cut.Flip, In: cut.In, Journal: cut.Journal}, d.random)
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
func (c *Cluster) Disks() error { return c.Abilities().Can(context.Background(), harness.BreakDisks) }

var errNoDisks = fmt.Errorf("%w: disk faults in virtual time affect only Node.FS; store the data there, and set virtual.Backend.Disks", harness.ErrUnsupported)

func (c *Cluster) SetDisk(_ context.Context, node string, faults harness.Disk) error {
	m, err := c.member(node)
	if err != nil {
		return err
	}
	d := m.disk
	for _, name := range []string{faults.SyncError, faults.WriteError} {
		if name != "" && errnos[name] == nil {
			return fmt.Errorf("virtual: the disk error %s is unknown; use EIO or ENOSPC", name)
		}
	}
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
	counts.Damages = slices.Clone(counts.Damages)
	counts.Unsynced = uint64(d.mem.Unsynced() * vfs.SectorSize)
	if counts.HeldNow > 0 {
		counts.HeldMost = max(counts.HeldMost, int64(time.Since(d.heldSince)))
	}
	return counts, nil
}

// CutPower lets each node lose its power at its next fsync, or after the time that the lab allows if the node calls none.
func (c *Cluster) CutPower(ctx context.Context, nodes []string, cut harness.PowerCut) error {
	if !slices.Contains([]string{"", "none", "some", "all"}, cut.Keep) {
		return fmt.Errorf("virtual: keep %q is unknown; use none, some or all", cut.Keep)
	}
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
	d.writeBack(cut.PowerCut)
	d.armed, d.hit = cut, true
	d.changed.Broadcast()
}

// writeBack makes everything durable if the power cut spares older writes. The caller holds d.mu.
func (d *disk) writeBack(cut harness.PowerCut) {
	if cut.WriteBack {
		d.counts.WrittenBack += uint64(d.mem.Unsynced())
		d.mem.WriteBack()
	}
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

var errnos = map[string]error{"EIO": syscall.EIO, "ENOSPC": syscall.ENOSPC}
