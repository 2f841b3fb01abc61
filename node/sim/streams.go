package sim

import (
	"bytes"
	"errors"
	"time"

	"raftlab/node/internal/driver"
	"raftlab/raft"
)

// streams carries snapshots from node to node. A transfer has three steps: the offer, the data, and the answer. Its state is in its
// events, and it changes only the snapshots, the inbox and the errorLog of the receiver.
type streams struct {
	env
	cluster *cluster
	network *network
	onBegin func(from, to *node, travel time.Duration) // a hook: the receiver has accepted the offer
}

// transfer is one snapshot on its way.
type transfer struct {
	from, to *node
	message  raft.Message
	body     []byte
	answer   func(error) // reports the result to the sender; only the first call counts
}

// streamBroken is how long a sender waits for the answer to a snapshot. After that time, the transfer has failed.
const streamBroken = 3 * time.Second

// If the receiver of a snapshot is paused, the sender tries again up to snapshotTries times.
const (
	snapshotRetryEvery = 50 * time.Millisecond
	snapshotTries      = 40
)

var errNotArrived = errors.New("sim: the connection broke")

// send offers a snapshot to its receiver. It calls `done` with the result, unless the sender has restarted by then.
func (s *streams) send(from *node, message raft.Message, body []byte, done func(error)) {
	s.network.sent++
	life, answered := from.life, false
	t := &transfer{from, s.cluster.byID[message.To], message, body, func(err error) {
		if answered {
			return
		}
		answered = true
		s.clock.later(s.network.latency(), func() {
			if from.runs(life) {
				done(err)
			}
		})
	}}

	s.clock.later(streamBroken, func() { t.answer(errNotArrived) })
	offer, travel := s.network.latency(), s.network.streamTime(len(body))
	s.clock.later(offer, func() { s.reach(t, snapshotTries, func() { s.offer(t, travel) }) })
}

// reach calls `do` if the receiver runs and the link works. If the receiver is paused, reach waits and tries again.
func (s *streams) reach(t *transfer, tries int, do func()) {
	switch {
	case s.network.cut[t.from.slot][t.to.slot] > 0 || !t.to.up || tries == 0 || tooOld(t.from, t.to):
		s.network.drop(t.from.slot, t.to.slot, &t.message, "cut")
		t.answer(errNotArrived)
	case t.to.paused:
		s.clock.later(snapshotRetryEvery, func() { s.reach(t, tries-1, do) })
	default:
		s.clock.acting = t.to
		do()
	}
}

// offer asks the receiver whether it needs the snapshot. If the receiver needs it, the data arrives after the time `travel`.
func (s *streams) offer(t *transfer, travel time.Duration) {
	to := t.to
	if err := to.raft.CheckSnapshot(t.message); err != nil {
		s.mark("snapshot-not-needed")
		to.noteError("accept the leader's snapshot", err)
		s.tell("%v refuses the snapshot of entries up to %d: %v", to.id, t.message.Index, err)
		t.answer(err)
		return
	}

	s.onBegin(t.from, to, travel)
	life := to.life
	s.clock.later(travel, func() {
		if to.life != life {
			t.answer(errNotArrived)
			return
		}
		s.reach(t, snapshotTries, func() { s.arrive(t) })
	})
}

// arrive stages a complete snapshot at the receiver and gives it to Raft.
func (s *streams) arrive(t *transfer) {
	from, to, message := t.from, t.to, t.message
	if err := driver.StageSnapshot(to.snaps, message, to.store, bytes.NewReader(t.body)); err != nil {
		to.noteError("store the leader's snapshot", err)
		s.tell("%v cannot store the snapshot of entries up to %d: %v", to.id, message.Index, err)
		t.answer(err)
		return
	}

	s.mark("snapshot-sent")
	if !from.up || from.role != raft.Leader {
		s.mark("snapshot-of-a-deposed-leader")
	}
	if s.clock.healing {
		s.mark("healed-by-a-snapshot")
	}

	to.later(to.snapshotSyncTime(), func() { // the snapshot is staged on the disk, but Raft has not accepted it yet
		to.callDriver(func(d *driver.Driver) {
			if message.Index <= to.raft.Committed() {
				s.mark("snapshot-arrived-behind-the-commit-index")
				if message.Term == to.raft.Term() && message.Entries[0].Index < to.raft.ConfigurationIndex() {
					s.mark("late-snapshot-with-older-members")
				}
			} else if term, ok := to.raft.TermAt(message.Index); ok && term != message.LogTerm {
				s.mark("snapshot-replaced-conflicting-entries")
			}
			if !d.DeliverSnapshot(message) {
				to.snaps.Discard(raft.Snapshot{Index: message.Index, Term: message.LogTerm})
			}
			t.answer(nil)
		})
	})
}
