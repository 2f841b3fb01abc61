package sim

import (
	"errors"
	"slices"
	"time"

	"raftlab/node/internal/lineage"
)

// This file has the handshake of a connection, in which a node finds out whether another one runs on an older copy of its disk (see
// package lineage). It changes the connections of the two nodes, and takes a refused node out of the cluster.

// announce reports whether a node may connect to other nodes. As in package transport, the node must first write the id of its start.
func (m *node) announce() bool {
	if m.announced.Count > 0 {
		return true
	}
	if err := m.lineage.Announceable(); err != nil {
		m.noteError("record its start", err)
		m.mark("start-not-written")
		return false
	}
	var err error
	if m.announced, err = lineage.ParseAnnouncement(m.lineage.Announce()); err != nil {
		m.fail(refusedPeer, "the other nodes cannot read what %v announces: %v", m.id, err)
	}
	return err == nil
}

// confirmed records that a node on an older copy of its disk has caught up. From then on, its vote counts like any other vote. If the
// node cannot write this to its disk, it must catch up again after its next start.
func (m *node) confirmed(now lineage.LogEnd) {
	m.mark("older-copy-caught-up")
	if m.lineage.Confirm(now) == nil {
		m.announced = lineage.Announcement{}
		m.forgot = m.wasRefused // as in raftd, if the node has restarted before it could record the refusal
		m.announce()
	}
}

// handshake reports whether the node m accepts a connection from the sender of a message. After a restart, the sender connects
// again, and the node learns of the restart before it gets a message. A message that was sent before the restart is still
// accepted, unless the sender now runs on an older copy of its disk.
func (t *transport) handshake(from, m *node, f *flight) bool {
	if f.life == m.met[f.from] || f.message.From != from.id || f.message.Cluster != clusterID {
		return true
	}
	if !from.runs(f.life) || from.starting {
		return f.life > from.lastBeforeRestore
	}

	var err error
	m.act(func() { err = m.admit(from) })
	if !m.up || t.failure != nil {
		return false
	}
	if errors.Is(err, lineage.ErrOutdated) {
		t.excludeOlderCopy(m, from, err)
		return false
	}

	m.met[f.from] = f.life
	return true
}

// admit checks the disk of another node. Meanwhile the lineage is locked, and the driver may send messages.
func (m *node) admit(from *node) error {
	m.admitting = true
	defer func() { m.admitting = false }() // also after a power failure
	return m.lineage.Admit(from.id, from.announced, func() error { return m.driver.MemberStarted(from.id, from.announced) })
}

// awaitsLineage reports whether the first connection of a node must wait for the end of admit. In raftd, another goroutine connects. The
// simulator has only one, which would wait for itself.
func (m *node) awaitsLineage() bool { return m.admitting && m.announced.Count == 0 }

// excludeOlderCopy excludes the node m from the cluster, after the node `by` has refused m because of its older disk. After a
// delay, the operator replaces this disk, as the log message of m advises.
func (t *transport) excludeOlderCopy(by, m *node, err error) {
	if !m.forgot {
		t.fail(refusedPeer, "%v refused %v as an older copy, but the disk of the refused node lost nothing: %v", by.id, m.id, err)
		return
	}
	if m.excluded {
		return
	}

	t.mark("older-copy-refused")
	t.tell("%v refuses %v: %v", by.id, m.id, err)
	m.excluded = true
	m.wasRefused = true
	m.driver.Exclude()
	t.cluster.core = slices.DeleteFunc(t.cluster.core, func(healed *node) bool { return healed == m })
	life := m.life
	t.clock.later(replacedAfter, func() {
		if m.runs(life) && !t.clock.healing {
			m.crash(false)
			m.hooks.replaceDisk(m)
		}
	})
}

// replacedAfter is the time until the operator replaces the disk of an excluded node.
const replacedAfter = 100 * time.Millisecond
