package sim

import (
	"time"

	"raftlab/node/internal/driver"
	"raftlab/node/internal/format"
	"raftlab/node/internal/kv"
	"raftlab/node/internal/lineage"
	"raftlab/node/internal/snapshot"
	"raftlab/node/internal/wal"
	"raftlab/node/internal/watch"
	"raftlab/raft"
)

// node is a simulated machine with raftd on it. It runs the real driver, log, snapshots and state machine, and does the work of raftd's
// goroutines in events. It knows no other node: all that goes outside goes through its hooks.
//
// The fields are grouped by how long they last, and by who changes them.
type node struct {
	env
	hooks  *hooks
	ledger *ledger
	rng    dice           // for the disk and the state machine; all nodes share it
	starts *lineage.Start // number of starts of all nodes

	slot     int // position in cluster.nodes; it stays when the disk, the id or the address changes
	address  string
	moves    int          // number of changes of the address
	level    format.Level // format level of the installed release
	installs int          // number of times that another release was installed
	full     bool         // the disk is too full to reserve space
	errors   errorLog

	// life is the number of starts so far. Events and messages contain it, so that those of an earlier process can be ignored.
	life uint32

	volume
	process
	handicaps
	config configured // the node's configuration after its last event; membership changes it
}

// hooks are the calls from a node to the parts above it.
type hooks struct {
	connect     func(*node) driver.Messenger
	stream      func(from *node, message raft.Message, body []byte, done func(error)) // transfers a snapshot
	replaceDisk func(*node)                                                           // asks the operator for an empty disk

	started, handled, ticked, exiting func(*node) // see monitor
}

// volume is the state that lasts as long as the disk. A node with a new disk has a new id.
type volume struct {
	id       raft.ID
	fs       *disk
	audit    diskAudit
	founders []raft.Member // the first members of the cluster, until the node has bootstrapped; nil if it joins later

	// What faults have done to the data:
	lost              bool   // it is damaged or lost
	logLost           bool   // the log is lost, but the snapshots are intact
	stopped           bool   // the node must not restart on it
	forgot            bool   // it is an older copy, so other nodes may refuse the node
	wasRefused        bool   // another node has refused this copy, and does so for ever: see lineage.Known.Lossy
	lastBeforeRestore uint32 // value of `life` when an older copy replaced the disk
}

// process is the state that each start makes anew.
type process struct {
	up, starting, paused bool

	log     *wal.Log
	snaps   *snapshot.Store
	lineage *lineage.Store
	store   *kv.Store
	hub     *watch.Hub // nil if the plan has no watchers
	driver  *driver.Driver
	applier *driver.Applier
	raft    *raft.Raft // of the driver

	inbox         driver.Inbox
	spare         []raft.Message // memory that the next inbox reuses
	wakeScheduled bool           // an event evWake is scheduled
	heldEvents    []event        // events that happened during a pause
	unanswered    int            // requests that the node got before the faults ended, and has not answered

	queue       driver.Queue // what waits to be written to the log
	writer      driver.Writer
	writing     bool          // an fsync is in progress
	syncing     int32         // number of the current fsync; the end of an earlier fsync is ignored
	droppedTail bool          // the node has shortened its log because of a full disk
	work        []driver.Work // what waits for the state machine
	applyErr    error         // the error that stopped the state machine
	outbox      driver.SnapshotQueue
	rot         rot

	connections // changed by the transport
	observed    // changed by the monitor and by membership
}

// handicaps are the faults that slow a node down, or wait for one of its steps. The faults set them, and the node obeys them.
type handicaps struct {
	drift     uint64        // duration of a tick, in percent of the normal duration
	slowSync  time.Duration // additional duration of each fsync
	stuckTill time.Duration // until this time, no fsync ends
	smallTill time.Duration // end of the fault SmallDisk

	cutSend   raft.MessageType         // the power fails when the next message of this type is sent
	atSync    func(took time.Duration) // if not nil, runs when the next fsync of the log begins
	atInstall func(published bool)     // if not nil, runs before and after a received snapshot is published
}

const dataDir = "/data"

func (m *node) replica() replica { return replica{m.store, m.id, m.level, m.ledger} }

// runs reports whether the process of the given life is still running.
func (m *node) runs(life uint32) bool { return m.up && m.life == life }

// noteError adds an error of the second phase to the node's errorLog. The error may be nil.
func (m *node) noteError(t task, err error) {
	if err != nil && m.clock.healing {
		m.errors.add(t, err, m.clock.now)
	}
}

// draw adds the node's present state to the picture.
func (m *node) draw() {
	m.picture.state(drawnState{m.slot, m.clock.now, m.id, m.up, m.paused, m.role, m.term})
}

// schedule adds an event of the running process.
func (m *node) schedule(after time.Duration, e event) {
	e.at, e.slot, e.life = m.clock.now+after, int32(m.slot), m.life
	m.clock.schedule(e)
}

// later calls `do` after a delay, unless the process has ended by then.
func (m *node) later(after time.Duration, do func()) { m.schedule(after, event{kind: evCall, do: do}) }

// handle runs an event of the node. A paused node keeps its events for later, and misses its ticks.
func (m *node) handle(e *event) {
	switch {
	case !m.runs(e.life), e.kind == evSynced && e.sync != m.syncing: // the node has restarted, or the fsync has been scheduled again
	case e.kind == evTick:
		m.tick()
	case m.paused:
		m.heldEvents = append(m.heldEvents, *e)
	case e.kind == evWake:
		m.wake()
	case e.kind == evSynced:
		m.synced()
	default:
		m.clock.acting = m
		e.do()
		if m.up {
			m.settle()
		}
	}
}

// act calls `do` on behalf of the node, even if the current event belongs to another node. A simulated power failure in `do`
// crashes only this node.
func (m *node) act(do func()) {
	before := m.clock.acting
	m.clock.acting = m
	do()
	if m.up && m.failure == nil {
		m.settle()
	}
	m.clock.acting = before
}

func (m *node) scheduleTick() {
	m.schedule(m.plan.Tick*time.Duration(m.drift)/100, event{kind: evTick})
}

func (m *node) tick() {
	m.scheduleTick()
	if m.paused {
		return
	}
	m.clock.acting = m
	m.driver.Tick()
	m.settle()
	if m.up && m.failure == nil {
		m.hooks.ticked(m)
	}
}

// scheduleWake makes the node read its inbox after the delay Plan.Loop.
func (m *node) scheduleWake() {
	if m.wakeScheduled {
		return
	}
	m.wakeScheduled = true
	m.schedule(m.plan.Loop, event{kind: evWake})
}

// callDriver schedules a function call: the node calls `do` with its driver when it next reads its inbox.
func (m *node) callDriver(do func(*driver.Driver)) {
	m.inbox.Other = append(m.inbox.Other, do)
	m.scheduleWake()
}

// deliver puts a message into the inbox.
func (m *node) deliver(message raft.Message) {
	m.inbox.Messages = append(m.inbox.Messages, message)
	m.scheduleWake()
}

// read asks the driver for a read index.
func (m *node) read(answer func(raft.Index, error)) {
	m.inbox.Reads = append(m.inbox.Reads, once(m, answer))
	m.scheduleWake()
}

// once returns a callback for the driver of a node. The driver must call it exactly once: in production, a second call closes a
// closed channel, and without a call the client waits until its timeout.
func once[T any](m *node, answer func(T, error)) func(T, error) {
	counts, answered := !m.clock.healing, false
	if counts {
		m.unanswered++
	}

	return func(result T, err error) {
		if answered {
			m.fail(duplicateReply, "%v answered a request twice; the second answer is %v with the error %v", m.id, result, err)
			return
		}
		answered = true
		if counts {
			m.unanswered--
		}
		answer(result, err)
	}
}

// wake gives the inbox to the driver.
func (m *node) wake() {
	m.wakeScheduled = false
	m.clock.acting = m
	in := m.inbox
	m.inbox = driver.Inbox{Messages: m.spare[:0]}
	in.GiveTo(m.driver)
	clear(in.Messages)
	m.spare = in.Messages
	m.settle()
}

// settle runs after each event: it starts the node's disk writes, and has its new state checked.
func (m *node) settle() {
	if m.applyErr != nil {
		m.checkStopped(m.applyErr)
		return
	}

	m.write()
	if m.up && m.failure == nil {
		m.hooks.handled(m)
	}
}
