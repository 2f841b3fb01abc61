package driver

import (
	"errors"
	"io"
	"time"

	"raftlab/node/internal/snapshot"
	"raftlab/raft"
)

// Snapshots writes, reads and sends snapshots for a Driver. Take and Send do not block: the Driver gets their results later, by
// calls of SnapshotDone and SnapshotSent.
type Snapshots interface {
	// Take writes a snapshot and makes it durable.
	Take(s raft.Snapshot, write func(io.Writer) error)
	// Send sends m, and the snapshot that m describes, to the member m.To.
	Send(m raft.Message)
	// Read opens a durable snapshot.
	Read(raft.Snapshot) (io.ReadCloser, error)
}

// snapshotProgress describes the latest snapshot of a Driver, and the snapshot that is being written.
type snapshotProgress struct {
	stateBytes   int64  // size of the state in the snapshot that was written or restored last
	coveredBytes uint64 // value of Driver.submittedBytes when the latest snapshot began

	writing          bool // a snapshot is being written
	waiters          []func(raft.Index, error)
	nextStateBytes   *int64 // bytes of state written so far
	nextCoveredBytes uint64 // value of Driver.submittedBytes when the snapshot that is being written began

	lost       raft.Index // last index of the latest snapshot if its file is damaged or missing; otherwise 0
	retryTicks int        // ticks until the next try after a failed snapshot
	installing raft.Index // last index of the latest received snapshot that Raft accepted
}

var ErrNothingNew = errors.New("node: nothing has been applied since the last snapshot")

// TakeSnapshot takes a snapshot now. If a snapshot is already being written, `answer` gets the index of that snapshot.
func (d *Driver) TakeSnapshot(answer func(raft.Index, error)) {
	if !d.startSnapshot() {
		answer(d.raft.Snapshot().Index, ErrNothingNew)
		return
	}
	d.snapshots.waiters = append(d.snapshots.waiters, answer)
}

// snapshotRetryDelay is the time between a failed snapshot and the next attempt. On a full disk, each attempt briefly uses up the
// last free space.
const snapshotRetryDelay = time.Second

func (d *Driver) startSnapshotIfDue() {
	if d.snapshots.retryTicks == 0 && d.snapshotDue() {
		d.startSnapshot()
	}
}

// startSnapshot starts a snapshot of all entries passed to the state machine so far, unless a snapshot is already being written.
// The state machine applies new entries meanwhile. If there is no entry yet, or the latest snapshot covers all these entries and is
// not lost, startSnapshot returns false.
func (d *Driver) startSnapshot() bool {
	if d.snapshots.writing {
		return true
	}
	s, ok := d.raft.SnapshotAt(d.submitted)
	if !ok || s.Index == 0 || s.Index == d.raft.Snapshot().Index && s.Index != d.snapshots.lost {
		return false
	}
	d.snapshots.writing, d.snapshots.nextCoveredBytes, d.snapshots.nextStateBytes = true, d.submittedBytes, new(int64)
	d.config.Apply(Work{freeze: &s, written: d.snapshots.nextStateBytes})
	return true
}

// SnapshotDone tells the Driver the result of Snapshots.Take. After a failed snapshot the log keeps its entries, so no data is
// lost.
func (d *Driver) SnapshotDone(s raft.Snapshot, err error) {
	d.snapshots.writing = false
	if err == nil {
		d.step(raft.Applied{Index: s.Index}) // Driver.Applied may report this index only later
		d.snapshots.coveredBytes, d.snapshots.stateBytes = d.snapshots.nextCoveredBytes, *d.snapshots.nextStateBytes
		d.recordSnapshot(s)
	} else {
		d.snapshots.retryTicks = int(snapshotRetryDelay / max(d.config.TickEvery, time.Millisecond))
	}
	for _, answer := range d.snapshots.waiters {
		answer(s.Index, err)
	}
	d.snapshots.waiters = nil
	d.processReady()
}

// SnapshotSent tells the Driver the result of Snapshots.Send.
func (d *Driver) SnapshotSent(to raft.ID, err error) {
	if err != nil {
		d.step(raft.SnapshotFailed{To: to})
	}
	if snapshot.IsLost(err) {
		d.SnapshotLost()
	}
	d.processReady()
}

// SnapshotLost tells the Driver that the file of the latest snapshot is damaged or missing. The state machine still has the state in
// memory, so the Driver takes the snapshot again.
func (d *Driver) SnapshotLost() {
	d.snapshots.lost = d.raft.Snapshot().Index
	if d.snapshots.retryTicks == 0 {
		d.startSnapshot()
	}
}

// DeliverSnapshot passes the message of a received snapshot to Raft. If DeliverSnapshot returns false, Raft does not install the
// snapshot, and the caller must discard its file.
func (d *Driver) DeliverSnapshot(m raft.Message) (installs bool) {
	d.snapshots.installing = 0
	d.Deliver([]raft.Message{m})
	return d.snapshots.installing == m.Index
}

// recordSnapshot tells Raft about a durable snapshot and lets the log delete the entries that the snapshot covers.
func (d *Driver) recordSnapshot(s raft.Snapshot) {
	d.snapshots.lost = 0
	d.step(raft.SnapshotTaken{Snapshot: s, CatchUpBytes: d.catchUpBytes()})
	d.config.Disk.DropPrefix(d.raft.FirstIndex() - 1)
}

// countWrites returns a function that calls `write` and adds the number of written bytes to `count`.
func countWrites(write func(io.Writer) error, count *int64) func(io.Writer) error {
	return func(to io.Writer) error { return write(countingWriter{to, count}) }
}

type countingWriter struct {
	io.Writer
	count *int64
}

func (w countingWriter) Write(b []byte) (int, error) {
	n, err := w.Writer.Write(b)
	*w.count += int64(n)
	return n, err
}

type countingReader struct {
	io.Reader
	count *int64
}

func (r countingReader) Read(b []byte) (int, error) {
	n, err := r.Reader.Read(b)
	*r.count += int64(n)
	return n, err
}

// snapshotDue reports whether the log is long enough for a snapshot. A snapshot writes the whole state, so the node waits until
// the log is larger than the state. SnapshotEntries and SnapshotBytes limit the length of the log during this wait, because a
// long log needs memory and makes a restart slow.
func (d *Driver) snapshotDue() bool {
	c, bytes := &d.config, int64(d.progress.Bytes)-int64(d.snapshots.coveredBytes)
	entries := int(d.progress.Index) - int(d.raft.Snapshot().Index)
	worthwhile := c.SnapshotBytesMin > 0 && bytes >= int64(c.SnapshotBytesMin) || c.SnapshotEntriesMin > 0 && entries >= c.SnapshotEntriesMin
	switch {
	case c.SnapshotEntries > 0 && entries >= c.SnapshotEntries, c.SnapshotBytes > 0 && bytes >= int64(c.SnapshotBytes):
		return true
	case !worthwhile || bytes < d.snapshots.stateBytes:
		return false
	}
	return !d.sendsSnapshot()
}

// sendsSnapshot reports whether a follower is receiving a snapshot. After the transfer, the follower needs log entries that a new
// snapshot would delete.
func (d *Driver) sendsSnapshot() bool {
	for _, m := range d.members.Members {
		if p, ok := d.raft.Progress(m.ID); ok && p.State == raft.StateSnapshot {
			return true
		}
	}
	return false
}

// Compact takes a snapshot and deletes all log entries that the snapshot covers. At the end, Compact calls `done`, even if the
// snapshot has failed.
func (d *Driver) Compact(done func()) {
	d.TakeSnapshot(func(raft.Index, error) {
		d.step(raft.DropTail{})
		d.config.Disk.DropPrefix(d.raft.FirstIndex() - 1)
		done()
	})
}

// NextSnapshotBytes estimates the size of a snapshot taken now. Deleted data counts too, so the estimate can be too high.
func (d *Driver) NextSnapshotBytes() int64 {
	const perEntry, fixed = 64, 64 << 10
	entries := max(0, int64(d.submitted)-int64(d.raft.Snapshot().Index)) // a received snapshot may not be installed yet
	bytes := d.snapshots.stateBytes + int64(d.submittedBytes-d.snapshots.coveredBytes) + perEntry*entries
	return bytes + bytes/1024 + fixed
}
