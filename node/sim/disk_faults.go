package sim

import (
	"slices"
	"strings"
	"time"

	"raftlab/node/internal/wal"
)

// diskFaults slows down, fills, damages and replaces disks. It destroys data only where membership says that the cluster can do without
// it. It has no state: it changes the volume and the handicaps of the node that a fault hits, and may end its process.
type diskFaults struct {
	env
	rng        dice
	cluster    *cluster
	membership *membership
	network    *network

	trustCopies bool // a test plants this bug: a node does not notice that it runs on an older copy of its disk
}

// These constants are bits of Fault.N for the fault Full.
const (
	copies = 1 << iota // overwriting existing bytes needs space too
	names              // new files can be created, but not written
)

// inject injects a fault at a running node, and reports whether this was possible.
func (d *diskFaults) inject(f Fault, m *node) bool {
	fs := m.fs
	switch f.Kind {
	case SlowSync:
		m.slowSync = time.Duration(f.N) * time.Millisecond
		d.clock.later(f.For, func() { m.slowSync = 0 })
	case StuckSync:
		m.stuckTill = d.clock.now + f.For
	case Full:
		fs.full, fs.copies, fs.names = true, f.N&copies != 0, f.N&names != 0
		d.clock.later(f.For, func() { fs.full = false })
	case SyncFails:
		fs.failing = true
	case Flip:
		// If the disk was full during the last write, the log lacks the record which proves that its last batch was fsynced. The
		// log would then treat a flipped bit in this batch as a torn write (see the comment of package wal), so the simulator
		// flips no bit.
		if m.lost || m.fs.short || !d.membership.mayLoseDisk(m) {
			return false
		}
		m.crash(false) // kills only the process: after a power failure, damage to the last batch would look like a torn write
		m.lost = d.flip(m, f.N)
		m.restartAfter(f.For)
		return m.lost
	case Restore:
		return d.restoreFault(f, m)
	case LoseLog:
		return d.loseLog(f, m)
	case Wipe:
		return d.wipe(m, f.For)
	case SmallDisk:
		return !m.lost && d.limitDisk(f, m)
	case Rot:
		m.rot.next = 1 + damage(f.N%uint64(damages))
	}
	return true
}

// damage is the way in which reads of a file go wrong. Fault.N of the fault Rot selects it: 0 is flippedBit.
type damage uint8

const (
	flippedBit damage = iota + 1
	readError
	missingFile

	damages = missingFile
)

// wipe destroys the disk of a node. After the delay, the operator gives it an empty one.
func (d *diskFaults) wipe(m *node, downFor time.Duration) bool {
	if m.lost || !d.membership.mayLoseDisk(m) {
		return false
	}
	m.crash(false)
	m.lost, m.stopped = true, true
	m.laterIfDown(downFor, func() { m.hooks.replaceDisk(m) })
	return true
}

// limitDisk makes the disk so small that the node's log soon fills it.
func (d *diskFaults) limitDisk(f Fault, m *node) bool {
	space, err := m.fs.Space("")
	if err != nil || m.smallTill > 0 {
		return false
	}
	disk := m.fs
	disk.Resize(space.Total - space.Free + snapshotRoom + logRoom + int64(f.N)<<10)
	d.clock.later(f.For, func() { disk.Resize(0) })
	m.smallTill = d.clock.now + f.For
	m.act(m.reserveSpace)
	return true
}

// loseLog deletes the log and keeps the snapshots, like an incomplete restore from a backup. The node must then refuse to
// start, because it has forgotten its vote.
func (d *diskFaults) loseLog(f Fault, m *node) bool {
	snapshots, err := m.fs.List(dataDir + "/" + wal.SnapshotDir)
	names, err2 := m.fs.List(dataDir)
	isSnapshot := func(name string) bool { return strings.HasSuffix(name, ".snap") }
	if err != nil || err2 != nil || !slices.ContainsFunc(snapshots, isSnapshot) || m.lost || !d.membership.mayLoseDisk(m) {
		return false
	}

	m.crash(false)
	for _, name := range names {
		if strings.HasSuffix(name, ".wal") && m.fs.Mem.Remove(dataDir+"/"+name) != nil {
			return false
		}
	}

	m.lost, m.logLost, m.audit.log.known = true, true, false
	m.restartAfter(f.For)
	return m.fs.Mem.SyncDir(dataDir) == nil
}

// With N = 1, the fault Flip changes a bit in the first headBytes bytes of a file.
const headBytes = 64

// flip changes one bit of a random file. The parameter where is Fault.N of the fault Flip:
//   - 0: the bit is in any byte that is not zero.
//   - 1: the bit is in such a byte among the first headBytes of the file.
//   - 2: the bit is in a zero byte, and one of the next three bytes is not zero. The zeros at the end of a file stay as they are.
func (d *diskFaults) flip(m *node, where uint64) bool {
	var files []string
	for _, dir := range []string{dataDir, dataDir + "/snapshots"} {
		names, _ := m.fs.List(dir) // the directory may not exist yet
		for _, name := range names {
			if strings.HasSuffix(name, ".wal") || strings.HasSuffix(name, ".snap") {
				files = append(files, dir+"/"+name)
			}
		}
	}

	if len(files) == 0 {
		return false
	}

	f, err := m.fs.Mem.OpenWrite(files[d.rng.IntN(len(files))])
	if err != nil {
		return false
	}

	defer func() { _ = f.Close() }()
	size, err := f.Size()
	if err != nil || size == 0 {
		return false
	}
	if where == 1 {
		size = min(size, headBytes)
	}

	for range 200 {
		at := d.rng.Int64N(size)
		var b [4]byte
		if n, _ := f.ReadAt(b[:], at); n == 0 || (where == 2) != (b[0] == 0) || b == [4]byte{} {
			continue
		}
		b[0] ^= 1 << d.rng.IntN(8)
		_, err := f.WriteAt(b[:1], at)
		return err == nil && f.Sync() == nil
	}
	return false
}
