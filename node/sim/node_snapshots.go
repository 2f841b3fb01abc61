package sim

import (
	"errors"
	"io"
	"time"

	"raftlab/node/internal/driver"
	"raftlab/node/internal/snapshot"
	"raftlab/raft"
)

// snapshots implements driver.Snapshots: it takes and reads the snapshots of a node, and passes those to send to hooks.stream. It
// changes only this node.
type snapshots struct{ node *node }

// tell calls `do` with the driver of the node, after a delay in virtual time.
func (c snapshots) tell(after time.Duration, do func(*driver.Driver)) {
	c.node.later(after, func() { c.node.callDriver(do) })
}

// Take waits for the simulated duration of the disk writes, and then writes the whole snapshot in one event.
func (c snapshots) Take(s raft.Snapshot, write func(io.Writer) error) {
	m := c.node
	m.later(2*m.snapshotSyncTime(), func() {
		m.audit.accept(s)
		err := m.snaps.Take(s, write)
		if err != nil {
			m.mark("snapshot-failed")
			m.noteError("write a snapshot", err)
			m.tell("%v could not write its snapshot of entries up to %d: %v", m.id, s.Index, err)
		} else {
			m.rot.written(s)
			m.audit.checkSnapshotTaken(s, m.snaps)
		}
		c.tell(0, func(d *driver.Driver) { d.SnapshotDone(s, err) })
	})
}

func (c snapshots) Read(s raft.Snapshot) (io.ReadCloser, error) { return c.node.snaps.Read(s) }

func (c snapshots) Send(message raft.Message) {
	if c.node.outbox.Begin(message) {
		c.sendOne(message)
	}
}

func (c snapshots) sent(to raft.ID, err error) {
	after := time.Duration(0)
	if err != nil {
		after = driver.SendRetryDelay
	}
	c.tell(after, func(d *driver.Driver) {
		d.SnapshotSent(to, err)
		if next := c.node.outbox.Next(to); next != nil {
			c.sendOne(*next)
		}
	})
}

// sendOne reads the snapshot from the disk at once, and begins its transfer.
func (c snapshots) sendOne(message raft.Message) {
	s, err := driver.DescribedSnapshot(message)
	var body []byte
	if err == nil {
		body, err = c.file(s)
	}
	if err != nil {
		c.node.noteError("read its snapshot for a transfer", err)
		c.sent(message.To, err)
		return
	}

	c.node.hooks.stream(c.node, message, body, func(err error) { c.sent(message.To, err) })
}

// file reads the file of a snapshot for a transfer.
func (c snapshots) file(s raft.Snapshot) (body []byte, err error) {
	m := c.node
	m.fs.damage = m.rot.damageOf(s)
	defer func() {
		if m.fs.damage != 0 && snapshot.IsLost(err) {
			m.mark("damaged-snapshot-not-sent")
			m.tell("%v cannot send its snapshot of entries up to %d: %v", m.id, s.Index, err)
		}
		m.fs.damage = 0
	}()

	from, _, err := m.snaps.Raw(s)
	if err != nil {
		return nil, err
	}

	body, err = io.ReadAll(from)
	return body, errors.Join(err, from.Close())
}

// snapshotSyncTime returns the duration of an fsync of a snapshot. The snapshot and the log are different files, so the faults
// SlowSync and StuckSync delay only half of the fsyncs of snapshots. During the liveness check at the end of a run, a hung disk
// always delays snapshots. Otherwise, a learner with a hung disk could catch up by a snapshot and become a voter that can never
// save an entry.
func (m *node) snapshotSyncTime() time.Duration {
	if m.clock.healing && m.stuckTill > m.clock.now {
		return m.stuckTill - m.clock.now
	}
	if m.rng.oneIn(2) {
		return m.plan.SyncMin
	}
	return m.syncTime()
}

// publish makes a received snapshot the latest snapshot on the disk.
func (m *node) publish(s raft.Snapshot) error {
	m.audit.accept(s)
	if m.atInstall != nil {
		m.atInstall(false)
	}
	if err := m.snaps.Publish(s); err != nil {
		return err
	}

	m.audit.checkLatestSnapshot(m.snaps)
	if m.atInstall != nil {
		m.atInstall(true)
	}
	return nil
}

// rot is the state of the fault Rot. The damage does not end with the other faults: the node must notice it and write the snapshot again.
// Only transfers meet the damage, and a restart ends it, as if it were in the page cache. The fault Flip damages the disk itself.
type rot struct {
	next  damage // for the next snapshot that the node sends
	how   damage // of the snapshot that ends with the entry `index`
	index raft.Index
}

// damageOf returns the damage that a transfer of the snapshot meets, or zero.
func (r *rot) damageOf(s raft.Snapshot) damage {
	if r.next != 0 {
		*r = rot{how: r.next, index: s.Index}
	}
	if r.index != s.Index {
		return 0
	}
	return r.how
}

// written ends the damage if the node has written the damaged snapshot again.
func (r *rot) written(s raft.Snapshot) {
	if r.index == s.Index {
		r.how = 0
	}
}
