// Package disk is the disk of a node in virtual time, with its faults. A node that is a function uses a Mount, and a program a Tree. The
// package knows neither the network nor processes: it ends a process through an Owner.
package disk

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"syscall"
	"time"

	"raftlab/harness"
	"raftlab/harness/cluster/virtual/internal/limit"
	"raftlab/internal/disk/spread"
	"raftlab/internal/disk/undone"
	"raftlab/internal/harness/control"
	"raftlab/internal/node/faultfs"
)

// Disk is the disk in memory of one node, with its faults.
type Disk struct {
	mu      sync.Mutex
	changed *sync.Cond // wakes the fsyncs that a fault delays
	mem     *faultfs.Mem
	random  *rand.Rand
	limits  *limit.Set
	owner   *Mount // of the only process that may use the disk
	faults  control.Disk
	counts  control.DiskCounters
	armed   *powerCut
	kill    *pendingKill
	traps   []*trap
	rest    *unwritten // of the last short write
	recent  recentCalls
	hit     bool // by a fault, at any time
	used    bool // for a write, at any time

	undamaged *faultfs.Mem // the files before the last damage
	flipped   string       // name in the Mem of the file with the last flipped bit
	marked    bool         // the next start repairs the last damage
	early     time.Time    // until then, a program may wait for an fsync whose data is already durable
	heldSince time.Time    // when the oldest fsync that a fault delays now began, if there is one
}

// powerCut is a power cut that waits for its moment, which is an fsync with enough unsynced data. If fsyncs can take time, no fsync of new
// data returns before the power cut, so that the node can still send what it wants to send before the data is durable. Otherwise, the node
// loses its power at the start of the fsync.
type powerCut struct {
	control.PowerCut
	slow    bool          // fsyncs can take time
	holds   time.Time     // with slow fsyncs: when the disk begins to hold them back; before, it delays each by half of Gather
	sectors int           // unsynced sectors that the fsync must at least have
	ended   chan struct{} // closed when the process has ended
}

// New returns an empty disk.
func New(random *rand.Rand, limits *limit.Set) *Disk {
	d := &Disk{mem: faultfs.NewMem(), random: random, limits: limits}
	d.changed = sync.NewCond(&d.mu)
	return d
}

// Owner is the process that uses a disk. The disk calls these functions with its mutex.
type Owner struct {
	PowerOff func() // the machine loses its power; Kill follows
	Kill     func() // a fault ends the process
}

// Mount gives the disk to a new process. All faults of the disk end, as if it had been replaced by a working one with the same data.
func (d *Disk) Mount(o Owner) *Mount {
	d.mu.Lock()
	defer d.mu.Unlock()

	d.faults = control.Disk{}
	d.rest = nil
	d.mem.Resize(0)
	d.repairIfMarked()
	d.owner = &Mount{disk: d, owner: o, mem: d.mem}
	return d.owner
}

// unmount takes the disk from its process, and releases the lock files. The caller holds d.mu.
func (d *Disk) unmount() {
	d.owner = nil
	if d.kill != nil {
		close(d.kill.ended)
		d.kill = nil
	}

	left := d.mem // see Mount
	d.mem = left.Fork()
	left.Resize(0)
	d.changed.Broadcast()
}

// Wipe removes all files.
func (d *Disk) Wipe() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.mem = faultfs.NewMem()
}

// cut ends the process, and removes unsynced data. The caller holds d.mu.
func (d *Disk) cut() {
	cut := d.armed
	d.armed = nil

	if d.owner != nil { // may be the successor of the process that ran when the cut was armed
		if time.Now().Before(d.early) {
			d.limits.Add(limit.EarlySync)
		}
		d.owner.owner.PowerOff()
		d.owner.killLocked()
	}

	how := faultfs.PowerCut{Some: cut.Keep == "some", All: cut.Keep == "all", Flip: cut.Flip, In: cut.In, Journal: cut.Journal}
	lost := d.mem.CutPower(how, d.random)

	d.counts.Cuts++
	d.counts.Lost += uint64(lost.Bytes)
	d.counts.LostSec += uint64(lost.Sectors)
	d.counts.LostFailed += uint64(lost.FailedSync)
	d.counts.KeptSec += uint64(lost.Kept)
	d.counts.LostNames += uint64(lost.Names)
	d.counts.LastCut = undone.Bytes(lost.Files)
	for _, step := range lost.Steps {
		d.counts.LastCut = append(d.counts.LastCut, undone.Name(plainName(step.From), plainName(step.To)))
	}
	for _, flip := range lost.Flips {
		d.counts.Flipped++
		d.counts.Flips = append(d.counts.Flips, control.Flip(flip))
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

// Set replaces the faults of the disk.
func (d *Disk) Set(faults control.Disk) error {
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
	d.faults = faults
	d.hit = true
	d.mem.Resize(0)
	if faults.Full {
		d.mem.Resize(max(1, d.mem.Used()))
	}
	d.changed.Broadcast()
	return nil
}

// Use reports whether a fault has ever hit the disk, and whether a process has ever written to it.
func (d *Disk) Use() (hit, written bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.hit, d.used
}

// Counters returns what the disk has done so far.
func (d *Disk) Counters() control.DiskCounters {
	d.mu.Lock()
	defer d.mu.Unlock()

	counts := d.counts
	counts.Damages = slices.Clone(counts.Damages)
	counts.Unsynced = uint64(d.mem.Unsynced() * faultfs.SectorSize)
	if counts.HeldNow > 0 {
		counts.HeldMost = max(counts.HeldMost, int64(time.Since(d.heldSince)))
	}
	return counts
}

// CutPower cuts the power at the next fsync, or after the time that the lab allows if the process calls none. With slow, fsyncs can take
// time.
func (d *Disk) CutPower(ctx context.Context, cut control.PowerCut, slow bool) error {
	armed := &powerCut{PowerCut: cut, slow: slow, holds: time.Now().Add(cut.Gather), sectors: 1, ended: make(chan struct{})}
	if cut.Keep == "some" {
		armed.sectors = 2 // one that is lost, and one that survives
	}

	d.arm(armed)
	select {
	case <-armed.ended:
		return nil
	case <-time.After(armed.patience()):
	case <-ctx.Done():
	}

	d.mu.Lock()
	defer d.mu.Unlock()
	if d.armed == armed {
		d.cut()
	}
	return ctx.Err()
}

func (d *Disk) arm(cut *powerCut) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.writeBack(cut.PowerCut)
	d.armed = cut
	d.hit = true
	d.changed.Broadcast()
}

// writeBack makes everything durable if the power cut spares older writes. The caller holds d.mu.
func (d *Disk) writeBack(cut control.PowerCut) {
	if cut.WriteBack {
		d.counts.WrittenBack += uint64(d.mem.Unsynced())
		d.mem.WriteBack()
	}
}

// held returns how much longer the disk holds back an fsync that began at the given time: zero if not at all, and a negative time if the
// end is not known. The factor scales the delay for this fsync.
func (d *Disk) held(began time.Time, factor float64) time.Duration {
	left := time.Until(began.Add(time.Duration(factor * float64(d.faults.SyncDelay))))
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
func (d *Disk) hold(p *Mount) {
	began := time.Now()
	factor := 1.0
	if d.faults.Spread {
		factor = spread.Factor(d.random)
	}
	if d.held(began, factor) == 0 {
		return
	}

	d.counts.Held++
	d.counts.HeldNow++
	if d.counts.HeldNow == 1 {
		d.heldSince = began
	}

	for d.owner == p {
		left := d.held(began, factor)
		if left == 0 {
			break
		}
		if left > 0 {
			time.AfterFunc(left, d.wake)
		}
		d.changed.Wait()
	}

	d.counts.HeldNow--
	d.counts.HeldMost = max(d.counts.HeldMost, int64(time.Since(began)))
}

func (d *Disk) wake() {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.changed.Broadcast()
}

var errnos = map[string]error{"EIO": syscall.EIO, "ENOSPC": syscall.ENOSPC}
