package sim

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"raftlab/internal/node/faultfs"
	"raftlab/node/internal/driver"
	"raftlab/node/internal/format"
	"raftlab/node/internal/kv"
	"raftlab/node/internal/lineage"
	"raftlab/node/internal/snapshot"
	"raftlab/node/internal/wal"
	"raftlab/node/internal/watch"
	"raftlab/raft"
)

// simNode is a simulated node: its address, its disk and, while it runs, its process. When the disk of a node is replaced,
// the node gets a new id and keeps its slot.
type simNode struct {
	slot     int // position in world.members
	address  string
	founders []raft.Member // the first members of the cluster; nil if this node joins later

	// The following fields describe the disk of the node.
	id   raft.ID
	fs   *disk
	lost bool // the data on the disk is damaged or lost

	forgot            bool   // the node runs on an older copy of its disk, so other nodes may refuse it
	wasRefused        bool   // another node has refused this copy, and does so for ever: see lineage.Known.Lossy
	lastBeforeRestore uint32 // value of `life` when an older copy replaced the disk

	logLost   bool         // the log is lost, but the snapshots are intact
	stopped   bool         // the operator has stopped the node, so it does not restart
	level     format.Level // format level of the installed release
	installs  int          // number of times that another release was installed
	moves     int
	smallTill time.Duration // end of the fault SmallDisk
	full      bool          // the disk is too full to reserve space
	logModel  logModel
	newest    raft.Index // last entry of the latest snapshot that a check has found on the disk
	accepted  raft.Index // last entry of the newest snapshot that the node has begun to write; the write may have failed

	// The following fields describe the running process of the node. The field life is the number of starts so far. Events and
	// messages contain this number, so the simulator can ignore those of an earlier process.
	life          uint32
	up            bool
	starting      bool
	droppedTail   bool // the node has shortened its log because of a full disk
	log           *wal.Log
	snaps         *snapshot.Store
	lineage       *lineage.Store
	store         *kv.Store
	hub           *watch.Hub // nil if the plan has no watchers
	driver        *driver.Driver
	applier       *driver.Applier
	failure       error // the error that stopped the state machine
	queue         driver.Queue
	writer        driver.Writer
	writing       bool          // an fsync is in progress
	syncing       int32         // number of the current fsync; the end of an earlier fsync is ignored
	work          []driver.Work // work that waits for the state machine
	peers         [slotsMax]peer
	required      format.Level // the node refuses connections from nodes with a lower format level
	inbox         driver.Inbox
	spare         []raft.Message // memory that the next inbox reuses
	wakeScheduled bool           // an event evWake is scheduled
	unanswered    int            // requests that the node got before the faults ended, and has not answered
	outbox        driver.SnapshotQueue
	rot           rot
	role          raft.Role
	term          raft.Term
	members       raft.Configuration // the node's configuration after its last event
	others        []raft.Member      // the members that the driver has passed to the transport last
	since         raft.Index         // log index of the entry that contains `members`
	sinceTerm     raft.Term
	agreed        struct{ members, snapshot raft.Index } // the configuration and the snapshot that checkSameMembers has checked last
	committed     raft.Index
	leadsUntil    raft.Index // a removed leader must step down after the commit of this entry; zero for other nodes

	announced lineage.Announcement // what the node sends when it connects to other nodes; empty before its first connection
	met       [slotsMax]uint32     // by slot: the value of `life` of another node when this node last accepted a connection from it
	admitting bool                 // the node is in the handshake of another node
	excluded  bool                 // other nodes refuse this node, because its disk is an older copy

	paused       bool
	heldEvents   []event       // events that happened during a pause
	heldMessages []flight      // messages that arrived during a pause
	drift        uint64        // duration of a tick, in percent of the normal duration
	slowSync     time.Duration // additional duration of each fsync
	stuckTill    time.Duration // until this time, no fsync ends

	failAtCommit   bool             // a fault hits this leader at its next commit
	failAtTransfer bool             // a fault hits this leader when it next sends a snapshot
	endAtWrite     *Fault           // a fault that ends the process during its next write
	cutSend        raft.MessageType // the power fails when the next message of this type is sent
	cutInstall     bool             // the power fails when the next snapshot has arrived
}

const dataDir = "/data"

func (w *world) newMember() *simNode {
	m := &simNode{slot: len(w.members), address: fmt.Sprintf("a%d", len(w.members)+1), drift: 100, level: format.Latest}
	w.members = append(w.members, m)
	w.newDisk(m)
	return m
}

// newDisk gives a node an empty disk and, as raftd does, a new id.
func (w *world) newDisk(m *simNode) {
	m.id = driver.NewIdentity(m.address, func() uint64 { w.ids++; return w.ids }).ID
	w.byID[m.id] = m
	m.fs = &disk{Mem: faultfs.NewMem(), mark: w.mark, chance: w.chance.disk}
	m.logLost = false
	m.lost, m.stopped, m.founders, m.members, m.since = false, false, nil, raft.Configuration{}, 0
	m.logModel, m.newest, m.accepted = logModel{}, 0, 0
	m.forgot, m.lastBeforeRestore = false, m.life
	m.wasRefused = false
}

func (m *simNode) raft() *raft.Raft { return m.driver.Raft() }

// mix returns a seed that depends on all of the given numbers.
func mix(words ...uint64) uint64 {
	h := uint64(14695981039346656037)
	for _, w := range words {
		h = (h ^ w) * 0x9e3779b97f4a7c15
		h ^= h >> 29
	}
	return h | 1
}

func (w *world) ticks(m *simNode) {
	every := w.plan.Tick * time.Duration(m.drift) / 100
	w.schedule(event{at: w.now + every, kind: evTick, slot: int32(m.slot), life: m.life})
}

func (w *world) tick(m *simNode) {
	w.ticks(m)
	if m.paused {
		return
	}
	w.acting = m
	m.driver.Tick()
	w.settle(m)
	if m.up && w.failure == nil {
		w.checkLeaderIsMember(m)
		w.checkTransportMembers(m)
		w.checkStatus(m, m.driver.Status())
	}
}

// scheduleWake makes the node read its inbox after the delay Plan.Loop.
func (w *world) scheduleWake(m *simNode) {
	if m.wakeScheduled {
		return
	}
	m.wakeScheduled = true
	w.schedule(event{at: w.now + w.plan.Loop, kind: evWake, slot: int32(m.slot), life: m.life})
}

// callDriver schedules a function call: the node calls `do` with its driver when it next reads its inbox.
func (w *world) callDriver(m *simNode, do func(*driver.Driver)) {
	m.inbox.Other = append(m.inbox.Other, do)
	w.scheduleWake(m)
}

func (w *world) wake(m *simNode) {
	m.wakeScheduled = false
	w.acting = m
	in := m.inbox
	m.inbox = driver.Inbox{Messages: m.spare[:0]}
	in.GiveTo(m.driver)
	clear(in.Messages)
	m.spare = in.Messages
	w.settle(m)
}

// settle runs after each event of a node: it starts the node's disk writes and checks the node's new state.
func (w *world) settle(m *simNode) {
	if err := m.failure; err != nil {
		w.checkStopped(m, err)
		return
	}
	w.write(m)
	if !m.up || w.failure != nil {
		return
	}
	r := m.raft()
	if err := w.watch.Observe(r); err != nil {
		w.fail("figure-3", "%v", err)
		return
	}
	w.checkDurable(m)
	w.checkCatchUp(m)
	if d := m.driver.Differences(); len(d) > 0 {
		w.fail("ledger", "%v found that its state differs from the states of other nodes: %+v", m.id, d)
		return
	}
	if r.ConfigurationIndex() != m.since {
		w.checkConfiguration(m)
	}
	if c := r.Committed(); c != m.committed {
		m.committed = c
		if m.failAtCommit && r.Role() == raft.Leader {
			w.mark("leader-failed-as-it-committed")
			w.laterFor(m, 0, func() { w.failLeader(m) }) // the leader fails before another node learns the new commit index
		}
		w.options.Picture.committed(m.slot, w.now, c)
		w.narrateCommit(m)
	}
	role, term := r.Role(), r.Term()
	if role != m.role || term != m.term {
		w.recordRole(m, role, term)
	}
	w.recordConfiguration(m)
}

// recordConfiguration runs after an event of a node. It records the node's current configuration, and the latest configuration
// that is committed.
func (w *world) recordConfiguration(m *simNode) {
	r, o := m.raft(), &w.operator
	since, term := m.since, m.sinceTerm
	m.members, m.since = r.Configuration(), r.ConfigurationIndex()
	m.sinceTerm, _ = r.TermAt(m.since)
	isNew := func() bool {
		return !slices.ContainsFunc(o.logged, func(t configured) bool { return t.index == m.since && t.term == m.sinceTerm })
	}
	if (m.since != since || m.sinceTerm != term) && isNew() {
		o.logged = append(o.logged, configured{m.since, m.sinceTerm, m.members})
	}
	if m.since > o.committedAt && m.since <= r.Committed() {
		o.committedAt, o.committed = m.since, m.members
		w.checkRemoved()
	}
	if m.since != 0 && m.since <= r.Committed() && (m.since != m.agreed.members || r.Snapshot().Index != m.agreed.snapshot) {
		w.checkSameMembers(m)
	}
}

func (w *world) recordRole(m *simNode, role raft.Role, term raft.Term) {
	if m.role == raft.Leader && term > m.term {
		w.mark("leader-saw-newer-term")
	}
	if role == raft.Candidate {
		for _, other := range w.members {
			if other != m && other.up && other.role == raft.Candidate && other.term == term {
				w.mark("election-split")
			}
		}
	}
	if role == raft.PreCandidate {
		w.checkCampaign(m)
	}
	if role == raft.Leader {
		w.narrateRole(m, "is elected")
	}
	m.role, m.term = role, term
	w.options.Picture.state(m, w.now)
	if role == raft.Leader && w.churnTill > w.now {
		w.requestRemovals(m, w.churnMore)
	}
	m.failAtCommit, m.failAtTransfer = false, false
	if role == raft.Leader && w.toppleTill > w.now {
		w.topple(m)
	}
}

// write appends the data in the node's queue to its log. If the data needs an fsync, write starts one and returns.
func (w *world) write(m *simNode) {
	for !m.writing && !m.queue.Empty() {
		dirty, err := m.writer.Append(m.queue.Take())
		if err != nil {
			w.checkStopped(m, err)
			return
		}
		if dirty {
			m.writing = true
			took := w.syncTime(m)
			w.syncAt(m, w.now+took)
			w.endWriting(m, took)
			return
		}
		w.finish(m)
	}
}

func (w *world) syncTime(m *simNode) time.Duration {
	p := &w.plan
	d := p.SyncMin + time.Duration(w.chance.disk.Int64N(int64(p.SyncMax-p.SyncMin)+1)) + m.slowSync
	return max(d, m.stuckTill-w.now)
}

// syncAt sets or changes the time at which the current fsync ends.
func (w *world) syncAt(m *simNode, at time.Duration) {
	m.syncing++
	w.schedule(event{at: at, kind: evSynced, slot: int32(m.slot), life: m.life, sync: m.syncing})
}

// synced runs when an fsync ends, and makes the written data durable. If the power fails during the fsync, any part of this data may
// be lost.
func (w *world) synced(m *simNode) {
	if m.stuckTill > w.now {
		w.syncAt(m, m.stuckTill)
		return
	}
	w.acting = m
	err := m.writer.Sync()
	if errors.Is(err, wal.ErrFull) {
		w.mark("disk-full")
		if m.smallTill > 0 {
			w.releaseLogSpace(m)
		}
		w.syncAt(m, w.now+driver.FullDiskRetryDelay)
		return
	}
	if err != nil {
		w.checkStopped(m, err)
		return
	}
	m.writing = false
	w.finish(m)
	if m.up {
		w.write(m)
	}
}

func (w *world) finish(m *simNode) {
	saved, err := m.writer.Finish()
	if err != nil {
		w.checkStopped(m, err)
		return
	}
	if len(saved) > 0 {
		m.inbox.Saved = append(m.inbox.Saved, saved...)
		w.scheduleWake(m)
	}
}

// apply gives committed entries to the state machine of a node. The state machine waits for a random time up to Plan.Apply,
// and then applies all entries that have arrived, like the apply goroutine of a real node.
func (w *world) apply(m *simNode, work driver.Work) {
	if m.failure != nil {
		return
	}
	if w.plan.Apply == 0 || m.starting {
		if m.failure = m.applier.Do([]driver.Work{work}); m.failure == nil {
			m.driver.Applied(m.applier.Progress())
		}
		return
	}
	m.work = append(m.work, work)
	if len(m.work) == 1 {
		w.laterFor(m, time.Duration(w.chance.disk.Int64N(int64(w.plan.Apply)+1)), func() { w.applySlowly(m) })
	}
}

func (w *world) applySlowly(m *simNode) {
	work := m.work
	m.work = nil
	if len(work) > 1 {
		w.mark("state-machine-behind")
	}
	if m.failure = m.applier.Do(work); m.failure == nil {
		m.inbox.Applied = m.applier.Progress()
		w.scheduleWake(m)
	}
}
