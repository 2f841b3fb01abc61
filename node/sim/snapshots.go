package sim

import (
	"bytes"
	"errors"
	"io"
	"time"

	"raftlab/node/internal/driver"
	"raftlab/node/internal/snapshot"
	"raftlab/raft"
)

// snapshots implements driver.Snapshots: it takes, reads and sends the snapshots of a node.
type snapshots struct {
	w *world
	m *simNode
}

// tell calls `do` with the driver of the node, after a delay in virtual time.
func (c *snapshots) tell(after time.Duration, do func(*driver.Driver)) {
	c.w.laterFor(c.m, after, func() { c.w.callDriver(c.m, do) })
}

// Take waits for the simulated duration of the disk writes, and then writes the whole snapshot in one event.
func (c *snapshots) Take(s raft.Snapshot, write func(io.Writer) error) {
	w, m := c.w, c.m
	w.laterFor(m, 2*w.snapshotSyncTime(m), func() {
		m.accepted = max(m.accepted, s.Index)
		err := m.snaps.Take(s, write)
		if err != nil {
			w.mark("snapshot-failed")
			w.tell("%v could not write its snapshot of entries up to %d: %v", m.id, s.Index, err)
		} else {
			m.rot.written(s)
			w.checkSnapshotTaken(m, s)
		}
		c.tell(0, func(d *driver.Driver) { d.SnapshotDone(s, err) })
	})
}

// snapshotSyncTime returns the duration of an fsync of a snapshot. The snapshot and the log are different files, so the faults
// SlowSync and StuckSync delay only half of the fsyncs of snapshots. During the liveness check at the end of a run, a hung disk
// always delays snapshots. Otherwise, a learner with a hung disk could catch up by a snapshot and become a voter that can never
// save an entry.
func (w *world) snapshotSyncTime(m *simNode) time.Duration {
	if w.healing && m.stuckTill > w.now {
		return m.stuckTill - w.now
	}
	if w.chance.disk.IntN(2) == 0 {
		return w.plan.SyncMin
	}
	return w.syncTime(m)
}

func (c *snapshots) Read(s raft.Snapshot) (io.ReadCloser, error) { return c.m.snaps.Read(s) }

func (c *snapshots) Send(message raft.Message) {
	if c.m.outbox.Begin(message) {
		c.sendOne(message)
	}
}

func (c *snapshots) sent(to raft.ID, err error) {
	after := time.Duration(0)
	if err != nil {
		after = driver.SendRetryDelay
	}
	c.tell(after, func(d *driver.Driver) {
		d.SnapshotSent(to, err)
		if next := c.m.outbox.Next(to); next != nil {
			c.sendOne(*next)
		}
	})
}

// streamBroken is how long a sender waits for the answer to a snapshot. After that time, the transfer has failed.
const streamBroken = 3 * time.Second

// If the receiver of a snapshot is paused, the sender tries again up to snapshotTries times.
const (
	snapshotRetryEvery = 50 * time.Millisecond
	snapshotTries      = 40
)

var errNotArrived = errors.New("sim: the connection broke")

// sendOne reads the snapshot from the sender's disk at once, and offers it to the receiver after a delay.
func (c *snapshots) sendOne(message raft.Message) {
	w, m := c.w, c.m
	s, err := driver.DescribedSnapshot(message)
	var body []byte
	if err == nil {
		body, err = c.file(s)
	}
	if err != nil {
		c.sent(message.To, err)
		return
	}
	w.network.sent++
	life, answered := m.life, false
	answer := func(err error) { // reports the result to the sender
		if answered {
			return
		}
		answered = true
		w.later(w.network.latency(w), func() {
			if m.life == life && m.up {
				c.sent(message.To, err)
			}
		})
	}
	w.later(streamBroken, func() { answer(errNotArrived) }) // has no effect if the receiver has answered before
	offer, travel := w.network.latency(w), time.Duration(len(body))*10*time.Nanosecond
	if !w.healing {
		travel += time.Duration(w.chance.network.Int64N(int64(w.plan.Stream) + 1))
	}
	t := &transfer{w, m, w.byID[message.To], message, answer}
	w.later(offer, func() { t.reach(snapshotTries, func() { t.offer(body, travel) }) })
}

// file reads the file of a snapshot for a transfer.
func (c *snapshots) file(s raft.Snapshot) (body []byte, err error) {
	disk := c.m.fs
	disk.damage = c.m.rot.damageOf(s)
	defer func() {
		if disk.damage != 0 && snapshot.IsLost(err) {
			c.w.mark("damaged-snapshot-not-sent")
			c.w.tell("%v cannot send its snapshot of entries up to %d: %v", c.m.id, s.Index, err)
		}
		disk.damage = 0
	}()
	from, _, err := c.m.snaps.Raw(s)
	if err != nil {
		return nil, err
	}
	body, err = io.ReadAll(from)
	return body, errors.Join(err, from.Close())
}

type transfer struct {
	w        *world
	from, to *simNode
	message  raft.Message
	answer   func(error)
}

// reach calls `do` if the receiver runs and the link works. If the receiver is paused, reach waits and tries again.
func (t *transfer) reach(tries int, do func()) {
	w := t.w
	switch {
	case w.network.cut[t.from.slot][t.to.slot] > 0 || !t.to.up || tries == 0 || tooOld(t.from, t.to):
		w.drop(t.from, t.to, &t.message, "cut")
		t.answer(errNotArrived)
	case t.to.paused:
		w.later(snapshotRetryEvery, func() { t.reach(tries-1, do) })
	default:
		w.acting = t.to
		do()
	}
}

// offer asks the receiver whether it needs the snapshot. If the receiver needs it, the data arrives after the time `travel`.
func (t *transfer) offer(body []byte, travel time.Duration) {
	w, to := t.w, t.to
	if err := to.raft().CheckSnapshot(t.message); err != nil {
		w.mark("snapshot-not-needed")
		w.tell("%v refuses the snapshot of entries up to %d: %v", to.id, t.message.Index, err)
		t.answer(err)
		return
	}
	w.transferBegins(t.from, to, travel)
	life := to.life
	w.later(travel, func() {
		if to.life != life {
			t.answer(errNotArrived)
			return
		}
		t.reach(snapshotTries, func() { t.arrive(body) })
	})
}

// arrive stages a complete snapshot at the receiver and gives it to Raft.
func (t *transfer) arrive(body []byte) {
	w, from, to, message := t.w, t.from, t.to, t.message
	if err := driver.StageSnapshot(to.snaps, message, to.store, bytes.NewReader(body)); err != nil {
		w.tell("%v cannot store the snapshot of entries up to %d: %v", to.id, message.Index, err)
		t.answer(err)
		return
	}
	w.mark("snapshot-sent")
	if !from.up || from.role != raft.Leader {
		w.mark("snapshot-of-a-deposed-leader")
	}
	if w.healing {
		w.mark("healed-by-a-snapshot")
	}
	w.laterFor(to, w.snapshotSyncTime(to), func() { // the snapshot is staged on the disk, but Raft has not accepted it yet
		w.callDriver(to, func(d *driver.Driver) {
			if message.Index <= to.raft().Committed() {
				w.mark("snapshot-arrived-behind-the-commit-index")
				if message.Term == to.raft().Term() && message.Entries[0].Index < to.raft().ConfigurationIndex() {
					w.mark("late-snapshot-with-older-members")
				}
			} else if term, ok := to.raft().TermAt(message.Index); ok && term != message.LogTerm {
				w.mark("snapshot-replaced-conflicting-entries")
			}
			if !d.DeliverSnapshot(message) {
				to.snaps.Discard(raft.Snapshot{Index: message.Index, Term: message.LogTerm})
			}
			t.answer(nil)
		})
	})
}

// publish makes a received snapshot the latest snapshot on the disk. If simNode.cutInstall is set, the power fails shortly before
// or after this change.
func (w *world) publish(m *simNode, s raft.Snapshot) error {
	m.accepted = max(m.accepted, s.Index)
	if m.cutInstall && w.chance.faults.IntN(2) == 0 {
		w.mark("crash-before-an-install") // the leader already knows that the snapshot has arrived
		panic(powerCut{})
	}
	if err := m.snaps.Publish(s); err != nil {
		return err
	}
	w.checkLatestSnapshot(m)
	if m.cutInstall {
		m.cutInstall = false
		w.laterFor(m, 0, func() {
			w.crashFor(m, true, m.fs.downFor)
		})
	}
	return nil
}
