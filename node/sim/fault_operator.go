package sim

import (
	"errors"
	"fmt"
	"time"

	"raftlab/node/internal/driver"
	"raftlab/node/internal/format"
	"raftlab/node/internal/kv"
	"raftlab/node/internal/snapshot"
	"raftlab/raft"
)

func (w *world) operatorFault(f Fault, m *simNode) bool {
	switch f.Kind {
	case Delay:
		w.network.delayed[f.N%uint64(len(w.network.delayed))] = w.now + f.For
		return true
	case Rest:
		w.restTill = w.now + f.For
		return true
	case Sleep:
		w.sleep(time.Duration(f.N) * time.Minute)
		return true
	}
	if !m.up || m.lost {
		return false
	}
	switch f.Kind {
	case Move:
		w.crash(m, false)
		m.moves++
		other := w.members[(m.slot+int(f.N))%len(w.members)]
		if other == m {
			m.address = fmt.Sprintf("a%d.%d", m.slot+1, m.moves)
			w.restartAfter(m, f.For)
			return true
		}
		w.crash(other, false)
		other.moves++
		m.address, other.address = other.address, m.address
		w.restartAfter(m, f.For/4)
		w.restartAfter(other, f.For)
	case Release:
		w.crash(m, false)
		w.install(m, format.Level(min(max(f.N, uint64(format.First)), uint64(format.Latest))))
		w.restartAfter(m, f.For)
	case SmallDisk:
		return w.limitDisk(f, m)
	}
	return true
}

// install changes the release of a stopped node. Messages in flight to or from this node are lost.
func (w *world) install(m *simNode, level format.Level) {
	if m.level == level {
		return
	}
	m.level = level
	m.installs++
}

// upgradeForLog handles a node that cannot read its log because its release is too old. The operator installs the latest
// release. For any other error, upgradeForLog returns false.
func (w *world) upgradeForLog(m *simNode, err error) bool {
	var newer *format.NewerError
	if !errors.As(err, &newer) || m.level == format.Latest {
		return false
	}
	w.mark("downgrade-refused-by-the-log")
	m.fs.Kill()
	w.install(m, format.Latest)
	w.restartAfter(m, 100*time.Millisecond)
	return true
}

// release is the state machine of a node. It reports the format level of the release that is installed on the node.
type release struct {
	*kv.Store
	level format.Level
}

func (r release) FormatLevel() format.Level { return r.level }

// peer is what a node learns about another node when it accepts a connection.
type peer struct {
	level   format.Level
	address string
}

// PeerLevel implements driver.LeveledTransport.
func (t *transport) PeerLevel(id raft.ID) format.Level {
	if other := t.w.byID[id]; other != nil && other.id == id {
		return t.m.peers[other.slot].level
	}
	return 0
}

// RequireLevel implements driver.LeveledTransport.
func (t *transport) RequireLevel(level format.Level) { t.m.required = max(t.m.required, level) }

// tooOld reports whether two nodes cannot connect, because one of them requires a newer release than the other node has.
func tooOld(a, b *simNode) bool { return a.level < b.required || b.level < a.required }

// Reached implements driver.AddressFinder.
func (t *transport) Reached(id raft.ID) string {
	other := t.w.byID[id]
	switch {
	case other == nil || other.id != id:
		return ""
	case other == t.m:
		return t.m.address
	case !other.up || t.m.met[other.slot] != other.life: // not connected
		return ""
	}
	return t.m.peers[other.slot].address
}

// sleep suspends all machines. This delays all events of the nodes and the network by the duration `during`. Only the timeouts
// of the clients continue.
func (w *world) sleep(during time.Duration) {
	w.mark("machines-suspended")
	w.tell("all machines are suspended for %v", during)
	end := w.now + during
	for i := range w.queue {
		if e := &w.queue[i]; e.kind == evTimeout {
			e.at = max(e.at, end)
		} else {
			e.at += during
		}
	}
	w.queue.order()
	n := &w.network
	for from := range n.clogged {
		for to := range n.clogged[from] {
			n.arrival[0][from][to] += during
			n.arrival[1][from][to] += during
			n.clogged[from][to] += during
			n.repeated[from][to].from += during
		}
	}
}

// limitDisk makes the disk so small that the node's log soon fills it.
func (w *world) limitDisk(f Fault, m *simNode) bool {
	space, err := m.fs.Space("")
	if err != nil || m.smallTill > 0 {
		return false
	}
	disk := m.fs
	disk.Resize(space.Total - space.Free + snapshotRoom + logRoom + int64(f.N)<<10)
	w.later(f.For, func() { disk.Resize(0) })
	m.smallTill = w.now + f.For
	w.act(m, func() { w.reserveSpace(m) })
	return true
}

// A node with a small disk reserves snapshotRoom bytes for a snapshot and logRoom bytes for the log.
const (
	snapshotRoom = 32 << 10
	logRoom      = 8 << 10
)

// reserveSpace reserves disk space for a snapshot and for the log. If the disk has too little free space, the node shortens
// its log and refuses new data.
func (w *world) reserveSpace(m *simNode) {
	if w.now >= m.smallTill || w.healing {
		m.smallTill, m.full = 0, false
		m.driver.SetDiskFull(false, false)
		if err := m.snaps.Reserve(0, 0); err != nil && !m.fs.refused {
			w.fail("disk", "%v could not release the disk space that it reserved: %v", m.id, err)
		}
		return
	}
	err := m.snaps.Reserve(snapshotRoom, logRoom)
	full := err != nil && !errors.Is(err, snapshot.ErrReserveInUse)
	m.driver.SetDiskFull(full, full && m.full)
	if m.full = full; full {
		m.droppedTail = true
		m.driver.Compact(func() {})
	}
	w.laterFor(m, driver.FullDiskRetryDelay, func() { w.reserveSpace(m) })
}

// releaseLogSpace releases the reserved space when the log has filled the disk, so that the log can grow further.
func (w *world) releaseLogSpace(m *simNode) {
	w.mark("log-fills-the-disk")
	if err := m.snaps.Release(); err != nil && !m.fs.refused {
		w.fail("disk", "%v could not release the disk space that it reserved for the log: %v", m.id, err)
	}
}
