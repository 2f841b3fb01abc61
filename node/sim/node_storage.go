package sim

import (
	"errors"
	"time"

	"raftlab/node/internal/driver"
	"raftlab/node/internal/snapshot"
	"raftlab/node/internal/wal"
)

// This file has the background work of a node: it writes the log, applies entries and reserves disk space. It changes only the node.

// write appends the data in the node's queue to its log. If the data needs an fsync, write starts one and returns.
func (m *node) write() {
	for !m.writing && !m.queue.Empty() {
		dirty, err := m.writer.Append(m.queue.Take())
		if err != nil {
			m.checkStopped(err)
			return
		}
		if dirty {
			m.writing = true
			took := m.syncTime()
			m.syncAfter(took)
			if m.atSync != nil {
				m.atSync(took)
			}
			return
		}
		m.finish()
	}
}

// syncTime draws the duration of an fsync.
func (m *node) syncTime() time.Duration {
	p := m.plan
	d := p.SyncMin + m.rng.upTo(p.SyncMax-p.SyncMin) + m.slowSync
	return max(d, m.stuckTill-m.clock.now)
}

// syncAfter sets or changes the time until the current fsync ends.
func (m *node) syncAfter(d time.Duration) {
	m.syncing++
	m.schedule(d, event{kind: evSynced, sync: m.syncing})
}

// synced runs when an fsync ends, and makes the written data durable. If the power fails during the fsync, any part of this data may
// be lost.
func (m *node) synced() {
	if m.stuckTill > m.clock.now {
		m.syncAfter(m.stuckTill - m.clock.now)
		return
	}

	m.clock.acting = m
	err := m.writer.Sync()
	if errors.Is(err, wal.ErrFull) {
		m.mark("disk-full")
		m.noteError("write its log", err)
		if m.smallTill > 0 {
			m.releaseLogSpace()
		}
		m.syncAfter(driver.FullDiskRetryDelay)
		return
	}
	if err != nil {
		m.checkStopped(err)
		return
	}

	m.writing = false
	m.finish()
	if m.up {
		m.write()
	}
}

// finish tells the driver what has been saved.
func (m *node) finish() {
	saved := m.writer.Finish()
	_, err := m.writer.DropCovered()
	if err != nil {
		m.checkStopped(err)
		return
	}
	if len(saved) > 0 {
		m.inbox.Saved = append(m.inbox.Saved, saved...)
		m.scheduleWake()
	}
}

// apply gives committed entries to the state machine of a node. The state machine waits for a random time up to Plan.Apply,
// and then applies all entries that have arrived, like the apply goroutine of a real node.
func (m *node) apply(work driver.Work) {
	if m.applyErr != nil {
		return
	}

	if m.plan.Apply == 0 || m.starting {
		if m.applyErr = m.applier.Do([]driver.Work{work}); m.applyErr == nil {
			m.driver.Applied(m.applier.Progress())
		}
		return
	}

	m.work = append(m.work, work)
	if len(m.work) == 1 {
		m.later(m.rng.upTo(m.plan.Apply), m.applySlowly)
	}
}

func (m *node) applySlowly() {
	work := m.work
	m.work = nil
	if len(work) > 1 {
		m.mark("state-machine-behind")
	}
	if m.applyErr = m.applier.Do(work); m.applyErr == nil {
		m.inbox.Applied = m.applier.Progress()
		m.scheduleWake()
	}
}

// A node with a small disk reserves snapshotRoom bytes for a snapshot and logRoom bytes for the log.
const (
	snapshotRoom = 32 << 10
	logRoom      = 8 << 10
)

// reserveSpace reserves disk space for a snapshot and for the log. If the disk has too little free space, the node shortens
// its log and refuses new data.
func (m *node) reserveSpace() {
	if m.clock.now >= m.smallTill || m.clock.healing {
		m.smallTill, m.full = 0, false
		m.driver.SetDiskFull(false, false)
		if err := m.snaps.Reserve(0, 0); err != nil && !m.fs.refused {
			m.fail(diskLeak, "%v could not release the disk space that it reserved: %v", m.id, err)
		}
		return
	}

	err := m.snaps.Reserve(snapshotRoom, logRoom)
	full := err != nil && !errors.Is(err, snapshot.ErrReserveInUse)
	m.driver.SetDiskFull(full, full && m.full)
	m.full = full
	if full {
		m.droppedTail = true
		m.driver.Compact(func() {})
	}
	m.later(driver.FullDiskRetryDelay, m.reserveSpace)
}

// releaseLogSpace releases the reserved space when the log has filled the disk, so that the log can grow further.
func (m *node) releaseLogSpace() {
	m.mark("log-fills-the-disk")
	if err := m.snaps.Release(); err != nil && !m.fs.refused {
		m.fail(diskLeak, "%v could not release the disk space that it reserved for the log: %v", m.id, err)
	}
}
