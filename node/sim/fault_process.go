package sim

import (
	"time"

	"raftlab/node/internal/driver"
	"raftlab/raft"
)

// These constants are bits of Fault.N for the faults Crash and Kill.
const (
	failAgain    = 1 << iota // a power failure follows soon after the restart
	writing                  // the process ends during its next write to the log
	againWriting             // with failAgain: the power failure after the restart happens during a write
	second                   // this fault is the power failure after the restart
)

// endFault ends the process of a node, at once or at a later moment, for example during its next write.
func (w *world) endFault(f Fault, m *simNode) {
	if f.N&writing != 0 && (f.Kind == Crash || f.Kind == Kill) {
		if !m.writing {
			m.endAtWrite = &f
			return
		}
		if !m.fs.dead {
			w.cutShort(m, 1, pick(draw{w.chance.faults}, 1, 1, cutShortMax-1))
		}
	}
	if f.N&second != 0 && f.Kind == Crash {
		w.mark("two-crashes-during-writes")
	}
	switch f.Kind {
	case Crash:
		w.crash(m, true)
		w.endAgain(f, m)
	case Kill:
		if m.writing && !m.fs.dead {
			w.cutShort(m, 0, cutShortMax) // written data stays in the page cache, although it was not fsynced
		}
		w.crash(m, false)
		w.endAgain(f, m)
	case CrashInstall:
		m.cutInstall, m.fs.downFor = true, f.For
		return
	case CrashSend:
		m.cutSend, m.fs.downFor = raft.MessageType(f.N), f.For
		return
	case CrashCall:
		m.fs.cutAt, m.fs.downFor = m.fs.calls+1+f.N, f.For
		return
	case Stop:
		w.stop(m, f.For)
		return
	}
	w.restartAfter(m, f.For)
}

// endAgain causes a power failure during the restart of the node or soon after it, if Fault.N contains failAgain.
func (w *world) endAgain(f Fault, m *simNode) {
	if f.N&failAgain == 0 {
		return
	}
	if w.chance.faults.IntN(2) == 0 {
		m.fs.cutAt, m.fs.downFor = m.fs.calls+1+w.chance.faults.Uint64N(recoveryCalls), f.For
		return
	}
	w.later(max(f.For, time.Millisecond)+time.Duration(w.chance.faults.Int64N(int64(killedAgainMax))), func() {
		switch {
		case !m.up || w.healing:
		case f.N&againWriting != 0:
			w.endFault(Fault{Kind: Crash, N: writing | second, For: f.For}, m)
		default:
			w.crashFor(m, true, f.For)
		}
	})
}

// recoveryCalls is the approximate number of calls with which a starting node changes its file system.
const recoveryCalls = 8

// killedAgainMax is the maximum time between the restart of a node and its next power failure.
const killedAgainMax = 20 * time.Millisecond

// endWriting runs when a node begins an fsync. If a fault waits for a write of this node, the fault ends the process at a
// random moment of the fsync.
func (w *world) endWriting(m *simNode, took time.Duration) {
	f := m.endAtWrite
	if f == nil {
		return
	}
	m.endAtWrite = nil
	w.laterFor(m, time.Duration(w.chance.faults.Int64N(int64(took)+1)), func() {
		if m.writing && !w.healing {
			w.mark("process-ended-during-a-write")
			w.endFault(*f, m)
		}
	})
}

// stop simulates SIGTERM. The node transfers its leadership, answers all waiting clients, and closes its log.
func (w *world) stop(m *simNode, downFor time.Duration) {
	end := func() {
		if w.healing {
			return
		}
		w.mark("stopped-with-sigterm")
		m.driver.Stop()
		m.applier.Stop(m.work)
		if n := m.unanswered - len(m.inbox.Reads) - len(m.inbox.Proposals); n != 0 { // Node.run answers the requests in the inbox
			w.fail("answers", "%v stopped and left requests without an answer: %d", m.id, n)
		}
		if !m.writing {
			if err := m.log.Close(); err != nil && !m.fs.refused {
				w.fail("end", "%v could not close its log when it stopped: %v", m.id, err)
			}
		}
		w.crashFor(m, false, downFor)
	}
	if m.role != raft.Leader {
		w.laterFor(m, 0, end)
		return
	}
	w.callDriver(m, func(d *driver.Driver) { d.Transfer(0, once(w, m, func(raft.ID, error) {})) })
	w.laterFor(m, 300*time.Millisecond, end)
}

func (w *world) timeFault(f Fault, m *simNode) bool {
	switch f.Kind {
	case Pause:
		if m.paused {
			return false
		}
		w.mark("node-paused")
		m.paused = true
		w.options.Picture.state(m, w.now)
		life := m.life
		w.later(f.For, func() {
			if m.life == life && m.up {
				w.resume(m)
			}
		})
	case Drift:
		m.drift = min(max(f.N, 10), 1000)
		w.later(f.For, func() { m.drift = 100 })
	case Jump:
		w.mark("clock-jumped")
		w.act(m, func() {
			for range min(f.N, 200) {
				if m.paused || m.failure != nil {
					return
				}
				m.driver.Tick()
			}
		})
	}
	return true
}

// resume continues the process of a paused node. The node then handles the messages and events that arrived during the pause.
func (w *world) resume(m *simNode) {
	if !m.paused {
		return
	}
	m.paused = false
	w.options.Picture.state(m, w.now)
	w.deliverHeldMessages(m)
	for _, kind := range []eventKind{evSynced, evCall, evWake} {
		for _, e := range m.heldEvents {
			if e.kind == kind {
				e.at = w.now
				w.schedule(e)
			}
		}
	}
	m.heldEvents = nil
}

// deliverHeldMessages delivers the messages that arrived during a pause. The messages of one sender keep their order.
// Messages of different senders may change their order, because the node reads each connection in its own goroutine.
func (w *world) deliverHeldMessages(m *simNode) {
	var read [slotsMax]time.Duration
	for i := range read {
		read[i] = time.Duration(w.chance.network.Int64N(int64(resumeMax)))
	}
	for _, f := range m.heldMessages {
		w.fly(w.now+read[f.from], f)
	}
	m.heldMessages = nil
}

// resumeMax is the time within which all connections deliver their messages after a pause.
const resumeMax = 2 * time.Millisecond
