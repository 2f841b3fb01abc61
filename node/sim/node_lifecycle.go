package sim

import (
	"errors"
	"fmt"
	"time"

	"raftlab/node/internal/driver"
	"raftlab/node/internal/format"
	"raftlab/node/internal/kv"
	"raftlab/node/internal/snapshot"
	"raftlab/node/internal/wal"
	"raftlab/node/internal/watch"
	"raftlab/node/storage"
	"raftlab/raft"
)

// This file has the start and the end of a node's process. It changes only the node.

// start starts the node, unless it runs or must not restart.
func (m *node) start() { m.act(m.launch) }

// launch does what raftd does at its start: it opens or creates the log, opens the snapshots, and starts the driver.
func (m *node) launch() {
	if m.up || m.stopped {
		return
	}

	m.life++
	m.fs.dead, m.fs.refused = false, false

	// The node is up before its recovery, because only a running node can have a power failure.
	m.process = process{up: true, starting: true, outbox: driver.SnapshotQueue{}}
	err := m.load()
	m.starting = false
	if err != nil {
		m.checkRefusedStart(err)
		return
	}
	if m.logLost {
		m.fail(unsafeStart, "%v started without its log; it must not start, because it has forgotten its vote", m.id)
		return
	}

	if m.life > 1 {
		m.narrateRole(m.raft, "restarts")
	}
	m.audit.checkLatestSnapshot(m.snaps)
	m.audit.checkStart(m.raft.Snapshot(), logOf(m.raft))
	m.lost = false // the node has read its data without an error; if the fault Flip changed a bit on this disk, the node does not use this bit
	m.tell("%v started (start %d)", m.id, m.life)

	m.scheduleTick()
	m.hooks.started(m)
	if m.plan.Watchers > 0 {
		m.hub = watch.NewHub(m.store, m.plan.History, func(do func()) { do() })
	}
	if m.smallTill > 0 {
		m.reserveSpace()
	}
}

// load builds the state machine and the driver from the disk.
func (m *node) load() error {
	stored, err := m.open()
	if err != nil {
		return err
	}

	m.store = kv.NewRemembering(m.plan.remembered())
	m.writer = driver.Writer{Log: modelledLog{m.log, &m.audit.log}, Publish: m.publish}
	m.applier, err = driver.NewApplier(m.replica(), snapshots{m}, stored.Snapshot)
	if err != nil {
		return err
	}

	m.applier.UnloadFirst(m.plan.memoryBudget())
	m.driver, err = driver.New(m.driverConfig(stored))
	if err == nil {
		m.raft = m.driver.Raft()
	}
	return err
}

// open opens the data directory, or creates it, and checks that a crash can have left it so.
func (m *node) open() (stored raft.PersistentState, err error) {
	sizes := wal.Sizes{Segment: int64(m.plan.Segment), Chunk: int64(m.plan.Chunk)}
	log, found, err := wal.Open(m.fs, dataDir, sizes)
	if errors.Is(err, wal.ErrNotExist) {
		log, err = wal.Create(m.fs, dataDir, wal.Identity{ID: m.id, Address: m.address, Salt: mix(m.plan.Seed, uint64(m.id))}, sizes)
		if err == nil {
			found = wal.Recovered{Identity: log.Identity()}
		}
		if err == nil && m.founders != nil {
			found, err = storage.Bootstrap(log, clusterID, m.founders...)
			m.founders = nil
		}
	}
	if err != nil {
		return stored, err
	}

	if found.Identity.ID != m.id {
		return stored, fmt.Errorf("the log belongs to node %v", found.Identity.ID)
	}
	if found.Torn > 0 {
		m.mark("torn-record-cut")
		m.tell("%v removed %d bytes of an interrupted write from its log", m.id, found.Torn)
	}

	m.audit.checkFoundLog(found)
	directory, err := storage.Join(log, found, m.fs, dataDir)
	if err != nil {
		return stored, err
	}

	*m.starts++
	if err := directory.Begin(*m.starts); err != nil {
		return stored, err
	}

	m.log, m.snaps, m.lineage = log, directory.Store, directory.Lineage()
	stored = directory.PersistentState()
	if is := imageOf(found); is.last() < stored.Snapshot.Index || is.term(stored.Snapshot.Index) != stored.Snapshot.Term {
		m.mark("log-emptied-after-snapshot")
	}
	return stored, nil
}

func (m *node) driverConfig(stored raft.PersistentState) driver.Config {
	p := m.plan
	config := driver.Config{
		Raft: raft.Config{
			ID: m.id, Seed: mix(p.Seed, uint64(m.id), uint64(m.life), 9),
			HeartbeatTicks: p.Heartbeat, ElectionTicks: p.Election, MaxAppendBytes: p.AppendBytes, MaxInflightAppends: p.Inflight,
			MaxInflightBytes: p.InflightBytes, MaxUncommittedBytes: p.Uncommitted, TailEntries: max(p.Tail, 1) + m.slot%2*p.Uneven,
			TraceDetail: m.tracing(),
		},
		PersistentState: stored, Applied: m.applier.Progress(), Address: m.address, TickEvery: p.Tick, Disk: &m.queue,
		Transport: m.hooks.connect(m), Machine: m.replica(), Apply: m.apply,
		Snapshots: snapshots{m}, SnapshotEntries: p.Snapshot, SnapshotBytesMin: p.SnapshotBytes, Memory: p.memoryBudget(),
		OnConfirmed: m.confirmed,
	}

	if m.tracing() || !m.options.SkipMarks {
		config.Raft.Trace = m.raftTrace
	}

	if m.lineage.Copied() {
		now := time.Unix(int64(m.clock.now/time.Millisecond), 0) // simulated elections take milliseconds, not seconds
		config.Raft.Unconfirmed, config.Raft.FirstTerm = true, m.lineage.FirstTerm(now)
	}
	return config
}

// isDamage reports whether an error says that a snapshot is damaged.
func isDamage(err error) bool {
	return errors.Is(err, snapshot.ErrDamaged) || errors.Is(err, kv.ErrDamagedSnapshot)
}

// checkRefusedStart checks the reason why a node did not start. A node may refuse to start only if a fault has damaged its
// disk, if the disk has returned an injected error, or if the node's release is too old for its log.
func (m *node) checkRefusedStart(err error) {
	m.tell("%v did not start: %v", m.id, err)
	m.noteError("start", err)
	m.up = false

	_, isTooNew := errors.AsType[*format.NewerError](err)
	switch {
	case isTooNew && m.level != format.Latest: // the operator installs the latest release
		m.mark("downgrade-refused-by-the-log")
		m.fs.Kill()
		m.install(format.Latest)
		m.restartAfter(100 * time.Millisecond)
	case m.lost && (errors.Is(err, wal.ErrCorrupt) || isDamage(err)):
		m.mark("corruption-refused")
		if m.logLost {
			m.mark("log-lost-refused")
		}
		m.hooks.replaceDisk(m)
	case m.fs.refused:
		m.fs.Kill()
		m.narrate("%v cannot start, because its disk refuses a write", m.id)
		m.restartAfter(300 * time.Millisecond)
	default:
		m.fail(failedStart, "%v did not start, although its disk was not damaged: %v", m.id, err)
	}
}

// checkStopped checks the reason why a node stopped by itself. A node may stop only if a fault has damaged its disk, if an
// fsync has failed, or if a copy-on-write disk is full. On any other full disk, a node must continue.
func (m *node) checkStopped(err error) {
	m.tell("%v stopped: %v", m.id, err)
	switch {
	case errors.Is(err, errIO), errors.Is(err, errNoCopy):
		if errors.Is(err, errIO) {
			m.mark("fsync-failed")
		}
		m.crashFor(true, 300*time.Millisecond) // after a failed fsync, the written data may be lost, as after a power failure
	case m.lost && isDamage(err):
		m.crash(false)
		m.hooks.replaceDisk(m)
	default:
		m.fail(unexpectedExit, "%v stopped, although its disk had no error: %v", m.id, err)
	}
}

// crash ends the process of a node. If the power fails, data that was not fsynced may be lost.
func (m *node) crash(powerFails bool) {
	if !m.up {
		return
	}

	m.hooks.exiting(m)
	if powerFails && m.writing && !m.fs.dead && !m.starting {
		m.mark("crash-during-a-save")
		m.cutShort(0, cutShortMax)
	}

	m.process = process{observed: m.observed, connections: m.connections} // the picture, the faults and the other nodes still read these
	m.fs.cutAt, m.fs.failing, m.cutSend, m.atInstall, m.atSync = 0, false, 0, nil, nil
	if powerFails {
		m.fs.Crash(m.rng.Rand)
		m.narrate("%v loses power", m.id)
	} else {
		m.fs.Kill()
		m.narrate("%v exits", m.id)
	}

	m.tell("%v is down", m.id)
	m.draw()
}

func (m *node) crashFor(powerFails bool, downFor time.Duration) {
	m.crash(powerFails)
	m.restartAfter(downFor)
}

// losePower crashes a node whose code was interrupted by powerCut.
func (m *node) losePower() {
	if m.fs.dead {
		m.mark("crash-at-a-file-system-call")
	}
	if m.starting {
		m.mark("crash-in-recovery")
	}
	m.crashFor(true, m.fs.downFor)
}

// cutShortMax is the maximum number of file system calls that one write to the log makes.
const cutShortMax uint64 = 5

// cutShort executes a part of the current write to the log: a random number of its file system calls, from least to
// least+choices-1. The disk then accepts no further calls.
func (m *node) cutShort(least, choices uint64) {
	m.fs.cutAt = m.fs.calls + least + 1 + m.rng.Uint64N(choices)
	defer func() {
		if p := recover(); p != nil && p != any(powerCut{}) {
			panic(p)
		}
	}()
	_ = m.writer.Sync()
}

func (m *node) restartAfter(d time.Duration) { m.laterIfDown(d, m.start) }

// laterIfDown calls `do` after the virtual time `after`, if the node has not restarted by then.
func (m *node) laterIfDown(after time.Duration, do func()) {
	life := m.life
	m.clock.later(max(after, time.Millisecond), func() {
		if m.life == life && !m.up {
			do()
		}
	})
}

// install changes the release of a stopped node. Messages in flight to or from this node are lost.
func (m *node) install(level format.Level) {
	if m.level != level {
		m.level = level
		m.installs++
	}
}
