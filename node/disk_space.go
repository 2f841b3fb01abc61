package node

import (
	"errors"
	"math"
	"sync/atomic"
	"time"

	"raftlab/node/internal/audit"
	"raftlab/node/internal/driver"
	"raftlab/node/internal/snapshot"
	"raftlab/node/storage/vfs"
	"raftlab/raft"
)

// DiskReserve describes the disk space that a Node reserves. With the reserved space, a node on a full disk can still take a
// snapshot, shorten the log, and execute commands that delete data.
type DiskReserve struct {
	// Space returns the free space of the disk that holds the log and the snapshots. If Space is nil, the node reserves
	// nothing.
	Space func() (vfs.Space, error)
	// Log is the number of bytes to reserve for the log. The node also reserves space for the next snapshot.
	Log int64
}

const (
	diskCheckEvery = 200 * time.Millisecond
	// If more than plentyFactor times the needed space is free, the node reserves nothing.
	plentyFactor = 4
	// compactRest is the shortest pause between two snapshots on a full disk. After a slow snapshot, the pause is four times its
	// duration.
	compactRest = time.Second
)

// diskSpace reserves disk space for a Node and reports when the disk is full.
type diskSpace struct {
	DiskReserve
	node     *Node
	snapshot atomic.Int64  // size of the next snapshot in bytes
	checked  atomic.Int64  // value of `snapshot` at the last check
	limit    atomic.Int64  // the largest snapshot size for which the last check found enough space
	checkNow chan struct{} // capacity 1; a value triggers a check at once

	noInodes   atomic.Bool // the disk accepts no new file; see vfs.Space.NoFiles
	short      atomic.Bool // less space is free than the node wants to reserve
	changed    time.Time   // time of the last change of `short`
	stuck      atomic.Bool // the disk is still full although the log was compacted
	compacting atomic.Bool // the log is being compacted, or was compacted only a short time ago; see compactRest
	compacted  atomic.Bool // a snapshot was attempted after a log write failed on the full disk
	reserved   int64
	released   bool // the reserve file was deleted; false at the start, because an earlier process may have left the file
}

func newDiskSpace(n *Node, reserve DiskReserve) *diskSpace {
	s := &diskSpace{DiskReserve: reserve, node: n, checkNow: make(chan struct{}, 1)}
	s.limit.Store(math.MaxInt64)
	return s
}

// full reports whether the node must refuse commands that add data.
func (s *diskSpace) full() bool { return s.short.Load() || s.snapshot.Load() > s.limit.Load() }

// resize records the size of the next snapshot. If this size has decreased, or has increased a lot since the last check of the
// disk space, resize triggers a new check at once.
func (s *diskSpace) resize(size int64) {
	old := s.snapshot.Swap(size)
	if s.watches() && (size < old || size > s.checked.Load()+s.Log/16) {
		wakeUp(s.checkNow)
	}
}

func (s *diskSpace) watches() bool { return s.Space != nil }

func (s *diskSpace) run() {
	every := time.NewTicker(diskCheckEvery)
	defer every.Stop()
	for s.node.lostFiles.Load() == nil {
		audit.Ran(audit.DiskSpace)
		s.check()
		if s.node.lineage != nil {
			_ = s.node.lineage.SaveStart() // Status.DiskErr has the error
		}
		select {
		case <-every.C:
		case <-s.checkNow:
		case <-s.node.stop:
			return
		}
	}
}

// check reserves disk space for the log and the next snapshot. If the disk has too little space, check marks the disk as full and
// compacts the log.
func (s *diskSpace) check() {
	space, err := s.Space()
	if err == nil {
		s.noteInodes(space.NoFiles)
	}
	if s.node.diskErr.Load() != nil { // a log write failed on the full disk, and releaseReserve has released the reserved space
		s.isShort(true)
		return
	}
	if err != nil {
		return
	}
	next := s.snapshot.Load()
	need := next + s.Log
	s.checked.Store(next)
	if space.Free+s.reserved > plentyFactor*need {
		if !s.released {
			s.reserved, s.released = 0, true
			err = s.node.snapshots.store.Reserve(0, 0)
		}
		s.limit.Store(next + need/2)
		s.isShort(err != nil)
		return
	}
	s.released = false
	err = s.node.snapshots.store.Reserve(next, s.Log)
	if errors.Is(err, snapshot.ErrReserveInUse) { // a snapshot is being written into the reserved file
		if space.Free > need {
			s.limit.Store(next + s.Log/4)
		}
		return
	}
	if err == nil {
		s.reserved = need
		s.limit.Store(next + s.Log/4)
		space, err = s.Space()
	}
	// `margin` is the free space that the log needs in addition to the reserved file. After the disk was full, the node requires
	// twice the margin. Otherwise the node could switch between accepting and refusing commands at every check.
	margin := s.Log / 4
	if space.CopyOnWrite {
		margin = need // the reserved file does not help there
	}
	if s.short.Load() {
		margin *= 2
	}
	s.isShort(err != nil || space.Free < margin)
}

// noteInodes logs when the disk runs out of inodes. The log can then only grow, because the node cannot write a snapshot.
func (s *diskSpace) noteInodes(none bool) {
	if was := s.noInodes.Swap(none); none && !was {
		s.node.logger.Error("the disk has no free inodes, so the node cannot create files: remove other files from this file system (see df -i)")
	}
}

func (s *diskSpace) isShort(short bool) {
	s.stuck.Store(short && !s.changed.IsZero() && time.Since(s.changed) > 2*compactRest)
	if was := s.short.Swap(short); was != short {
		s.changed = time.Now()
		if short && s.noInodes.Load() {
			s.node.logger.Error("no free inodes: rejecting writes that add data")
		} else if short {
			s.node.logger.Error("disk full: rejecting writes that add data; delete data or enlarge the disk", "needed_bytes", s.snapshot.Load()+s.Log)
		} else {
			s.node.logger.Info("disk has space again")
		}
	}
	if !short || s.compacting.Swap(true) {
		return
	}
	began := time.Now()
	s.node.post(func(d *driver.Driver) {
		d.Compact(func() {
			s.compacted.Store(true)
			time.AfterFunc(max(compactRest, 4*time.Since(began)), func() { s.compacting.Store(false) })
		})
	})
}

// releaseReserve releases the disk space that is reserved for the log, after a write of the log has failed on a full disk.
// `first` is true for the first failure since a successful write.
//
// Another program may fill the released space before the log can use it. The space for a snapshot therefore stays reserved until
// the node has tried to take a snapshot, which can shorten the log.
func (s *diskSpace) releaseReserve(first bool) {
	if !s.watches() {
		return
	}
	if first {
		s.compacted.Store(false)
	}
	release := s.node.snapshots.store.Release
	if s.compacted.Load() {
		release = func() error { return s.node.snapshots.store.Reserve(0, 0) }
	}
	if err := release(); err != nil {
		s.node.logger.Error("cannot release reserved disk space for the log", "error", err)
	}
}

// diskSpaceTimeout is how long a command that adds data waits for space on a full disk. Often a snapshot frees enough space in
// this time.
const diskSpaceTimeout = time.Second

// refuses returns true if this node refuses commands that add data, and the command adds data.
func (s *diskSpace) refuses(command []byte) bool {
	if !s.refusesData() {
		return false
	}
	machine, ok := s.node.machine.(DataAdder)
	return !ok || machine.AddsData(command)
}

// refusesData returns true if this node is the leader and its disk is full.
func (s *diskSpace) refusesData() bool {
	status := s.node.status.Load()
	return status.DiskFull && status.Role == raft.Leader
}

// await waits with a command that adds data.
func (s *diskSpace) await(p driver.Proposal) {
	timeout := time.NewTimer(diskSpaceTimeout)
	defer timeout.Stop()
	poll := time.NewTicker(20 * time.Millisecond)
	defer poll.Stop()
	for s.refusesData() {
		select {
		case <-poll.C:
		case <-timeout.C:
			p.Answer(Applied{}, ErrDiskFull)
			return
		case <-s.node.stop:
			p.Answer(Applied{}, ErrStopped)
			return
		}
	}
	s.node.enqueueOrWait(p, false)
}
