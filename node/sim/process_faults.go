package sim

import (
	"time"

	"raftlab/node/internal/driver"
	"raftlab/raft"
)

// processFaults ends, pauses and hurries the process of a node. It has no state, and changes only the node that a fault hits.
type processFaults struct {
	env
	rng       dice
	transport *transport
}

// These constants are bits of Fault.N for the faults Crash and Kill.
const (
	failAgain    = 1 << iota // a power failure follows soon after the restart
	writing                  // the process ends during its next write to the log
	againWriting             // with failAgain: the power failure after the restart happens during a write
	second                   // this fault is the power failure after the restart
)

// end ends the process of a node, at once or at a later moment, for example during its next write.
func (p *processFaults) end(f Fault, m *node) {
	if f.N&writing != 0 && (f.Kind == Crash || f.Kind == Kill) {
		if !m.writing {
			p.endAtSync(f, m)
			return
		}
		if !m.fs.dead {
			m.cutShort(1, pick(p.rng, 1, 1, cutShortMax-1))
		}
	}

	if f.N&second != 0 && f.Kind == Crash {
		p.mark("two-crashes-during-writes")
	}

	switch f.Kind {
	case Crash:
		m.crash(true)
		p.endAgain(f, m)
	case Kill:
		if m.writing && !m.fs.dead {
			m.cutShort(0, cutShortMax) // written data stays in the page cache, although it was not fsynced
		}
		m.crash(false)
		p.endAgain(f, m)
	case CrashInstall:
		p.crashAtInstall(m, f.For)
		return
	case CrashSend:
		m.cutSend, m.fs.downFor = raft.MessageType(f.N), f.For
		return
	case CrashCall:
		m.fs.cutAt, m.fs.downFor = m.fs.calls+1+f.N, f.For
		return
	case Stop:
		p.stop(m, f.For)
		return
	}
	m.restartAfter(f.For)
}

// endAgain causes a power failure during the restart of the node or soon after it, if Fault.N contains failAgain.
func (p *processFaults) endAgain(f Fault, m *node) {
	if f.N&failAgain == 0 {
		return
	}
	if p.rng.oneIn(2) {
		m.fs.cutAt, m.fs.downFor = m.fs.calls+1+p.rng.Uint64N(recoveryCalls), f.For
		return
	}

	p.clock.later(max(f.For, time.Millisecond)+p.rng.below(killedAgainMax), func() {
		switch {
		case !m.up || p.clock.healing:
		case f.N&againWriting != 0:
			p.end(Fault{Kind: Crash, N: writing | second, For: f.For}, m)
		default:
			m.crashFor(true, f.For)
		}
	})
}

// recoveryCalls is the approximate number of calls with which a starting node changes its file system.
const recoveryCalls = 8

// killedAgainMax is the maximum time between the restart of a node and its next power failure.
const killedAgainMax = 20 * time.Millisecond

// endAtSync lets a fault wait for the node's next fsync, and end the process at a random moment of it.
func (p *processFaults) endAtSync(f Fault, m *node) {
	m.atSync = func(took time.Duration) {
		m.atSync = nil
		m.later(p.rng.upTo(took), func() {
			if m.writing && !p.clock.healing {
				p.mark("process-ended-during-a-write")
				p.end(f, m)
			}
		})
	}
}

// crashAtInstall lets the power fail shortly before or after the node publishes the next snapshot that it receives.
func (p *processFaults) crashAtInstall(m *node, downFor time.Duration) {
	m.fs.downFor = downFor
	m.atInstall = func(published bool) {
		switch {
		case published:
			m.atInstall = nil
			m.later(0, func() { m.crashFor(true, m.fs.downFor) })
		case p.rng.oneIn(2):
			p.mark("crash-before-an-install") // the leader already knows that the snapshot has arrived
			panic(powerCut{})
		}
	}
}

// stop simulates SIGTERM. The node transfers its leadership, answers all waiting clients, and closes its log.
func (p *processFaults) stop(m *node, downFor time.Duration) {
	end := func() {
		if p.clock.healing {
			return
		}
		p.mark("stopped-with-sigterm")
		m.driver.Stop()
		m.applier.Stop(m.work)
		if n := m.unanswered - len(m.inbox.Reads) - len(m.inbox.Proposals); n != 0 { // Node.run answers the requests in the inbox
			p.fail(missingReply, "%v stopped and left requests without an answer: %d", m.id, n)
		}
		if !m.writing {
			if err := m.log.Close(); err != nil && !m.fs.refused {
				p.fail(unexpectedExit, "%v could not close its log when it stopped: %v", m.id, err)
			}
		}
		m.crashFor(false, downFor)
	}

	if m.role != raft.Leader {
		m.later(0, end)
		return
	}

	m.callDriver(func(d *driver.Driver) { d.Transfer(0, once(m, func(raft.ID, error) {})) })
	m.later(300*time.Millisecond, end)
}

// distortTime injects Pause, Drift or Jump, and reports whether this was possible.
func (p *processFaults) distortTime(f Fault, m *node) bool {
	switch f.Kind {
	case Pause:
		if m.paused {
			return false
		}
		p.mark("node-paused")
		m.paused = true
		m.draw()
		life := m.life
		p.clock.later(f.For, func() {
			if m.runs(life) {
				p.resume(m)
			}
		})
	case Drift:
		m.drift = min(max(f.N, 10), 1000)
		p.clock.later(f.For, func() { m.drift = 100 })
	case Jump:
		p.mark("clock-jumped")
		m.act(func() {
			for range min(f.N, 200) {
				if m.paused || m.applyErr != nil {
					return
				}
				m.driver.Tick()
			}
		})
	}
	return true
}

// resume continues the process of a paused node. The node then handles the messages and events that arrived during the pause.
func (p *processFaults) resume(m *node) {
	if !m.paused {
		return
	}

	m.paused = false
	m.draw()
	p.transport.deliverHeldMessages(m)
	for _, kind := range []eventKind{evSynced, evCall, evWake} {
		for _, e := range m.heldEvents {
			if e.kind == kind {
				e.at = p.clock.now
				p.clock.schedule(e)
			}
		}
	}
	m.heldEvents = nil
}
