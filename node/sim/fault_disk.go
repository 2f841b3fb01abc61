package sim

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
	"strings"
	"time"

	"raftlab/internal/node/faultfs"
	"raftlab/node/internal/lineage"
	"raftlab/node/internal/wal"
	"raftlab/raft"
)

// These constants are bits of Fault.N for the fault Full.
const (
	copies = 1 << iota // overwriting existing bytes needs space too
	names              // new files can be created, but not written
)

func (w *world) diskFault(f Fault, m *simNode) bool {
	fs := m.fs
	switch f.Kind {
	case SlowSync:
		m.slowSync = time.Duration(f.N) * time.Millisecond
		w.later(f.For, func() { m.slowSync = 0 })
	case StuckSync:
		m.stuckTill = w.now + f.For
	case Full:
		fs.full, fs.copies, fs.names = true, f.N&copies != 0, f.N&names != 0
		w.later(f.For, func() { fs.full = false })
	case SyncFails:
		fs.failing = true
	case Flip:
		// If the disk was full during the last write, the log lacks the record which proves that its last batch was fsynced. The
		// log would then treat a flipped bit in this batch as a torn write (see the comment of package wal), so the simulator
		// flips no bit.
		if m.lost || m.fs.short || !w.mayLoseDisk(m) {
			return false
		}
		w.crash(m, false) // kills only the process: after a power failure, damage to the last batch would look like a torn write
		m.lost = w.flip(m, f.N)
		w.restartAfter(m, f.For)
		return m.lost
	case Restore:
		return w.restoreFault(f, m)
	case LoseLog:
		return w.loseLog(f, m)
	case Rot:
		m.rot.next = 1 + damage(f.N%uint64(damages))
	}
	return true
}

// damage is the way in which reads of a file go wrong. Fault.N of the fault Rot selects it: 0 is flippedBit.
type damage uint8

const (
	flippedBit damage = iota + 1
	readError
	missingFile

	damages = missingFile
)

// rot is the state of the fault Rot. The damage does not end with the other faults: the node must notice it and write the snapshot again.
// Only transfers meet the damage, and a restart ends it, as if it were in the page cache. The fault Flip damages the disk itself.
type rot struct {
	next  damage // for the next snapshot that the node sends
	how   damage // of the snapshot that ends with the entry `index`
	index raft.Index
}

// damageOf returns the damage that a transfer of the snapshot meets, or zero.
func (r *rot) damageOf(s raft.Snapshot) damage {
	if r.next != 0 {
		*r = rot{how: r.next, index: s.Index}
	}
	if r.index != s.Index {
		return 0
	}
	return r.how
}

// written ends the damage if the node has written the damaged snapshot again.
func (r *rot) written(s raft.Snapshot) {
	if r.index == s.Index {
		r.how = 0
	}
}

// loseLog deletes the log and keeps the snapshots, like an incomplete restore from a backup. The node must then refuse to
// start, because it has forgotten its vote.
func (w *world) loseLog(f Fault, m *simNode) bool {
	snapshots, err := m.fs.List(dataDir + "/" + wal.SnapshotDir)
	names, err2 := m.fs.List(dataDir)
	isSnapshot := func(name string) bool { return strings.HasSuffix(name, ".snap") }
	if err != nil || err2 != nil || !slices.ContainsFunc(snapshots, isSnapshot) || m.lost || !w.mayLoseDisk(m) {
		return false
	}
	w.crash(m, false)
	for _, name := range names {
		if strings.HasSuffix(name, ".wal") && m.fs.Mem.Remove(dataDir+"/"+name) != nil {
			return false
		}
	}
	m.lost, m.logLost, m.logModel.known = true, true, false
	w.restartAfter(m, f.For)
	return m.fs.Mem.SyncDir(dataDir) == nil
}

// With N = 1, the fault Flip changes a bit in the first headBytes bytes of a file.
const headBytes = 64

// flip changes one bit of a random file. The parameter where is Fault.N of the fault Flip:
//   - 0: the bit is in any byte that is not zero.
//   - 1: the bit is in such a byte among the first headBytes of the file.
//   - 2: the bit is in a zero byte, and one of the next three bytes is not zero. The zeros at the end of a file stay as they are.
func (w *world) flip(m *simNode, where uint64) bool {
	rng := w.chance.faults
	var files []string
	for _, dir := range []string{dataDir, dataDir + "/snapshots"} {
		names, err := m.fs.List(dir)
		if err != nil {
			continue
		}
		for _, name := range names {
			if strings.HasSuffix(name, ".wal") || strings.HasSuffix(name, ".snap") {
				files = append(files, dir+"/"+name)
			}
		}
	}
	if len(files) == 0 {
		return false
	}
	f, err := m.fs.Mem.OpenWrite(files[rng.IntN(len(files))])
	if err != nil {
		return false
	}
	defer func() { _ = f.Close() }()
	size, err := f.Size()
	if err != nil || size == 0 {
		return false
	}
	if where == 1 {
		size = min(size, headBytes)
	}
	for range 200 {
		at := rng.Int64N(size)
		var b [4]byte
		if n, _ := f.ReadAt(b[:], at); n == 0 || (where == 2) != (b[0] == 0) || b == [4]byte{} {
			continue
		}
		b[0] ^= 1 << rng.IntN(8)
		_, err := f.WriteAt(b[:1], at)
		return err == nil && f.Sync() == nil
	}
	return false
}

// backup is an older copy of a disk, with the fields of simNode that describe the disk.
type backup struct {
	id       raft.ID
	disk     *faultfs.Mem
	newest   raft.Index
	accepted raft.Index
	since    raft.Index // index of the last configuration that was durable and applied
}

// These constants are bits of Fault.N for the fault Restore.
const (
	// The node restarts right after its disk is copied. The copy does not record this start, so other nodes can detect that the copy
	// is older.
	startedBetween = 1 << iota
	// After the disk was copied, only a minimal majority gets new entries, and the node belongs to this majority. When the node
	// has restarted on the copy, the other nodes of this majority crash. Then no running node has the entries written since the
	// copy.
	fewInformed
)

// copyDisk copies the disk of a running node. Any part of the data that was not fsynced may be missing in the copy.
func (w *world) copyDisk(m *simNode) backup {
	r := m.raft()
	durable, _ := r.SnapshotAt(min(r.DurableIndex(), r.Applied())) // while the node installs a snapshot, durable is empty
	return backup{m.id, m.fs.CrashClone(w.chance.disk), m.newest, m.accepted, durable.ConfigurationIndex}
}

func (w *world) restoreFault(f Fault, m *simNode) bool {
	if m.lost || m.forgot {
		return false
	}
	from := w.copyDisk(m)
	if f.N&startedBetween != 0 {
		w.crashFor(m, false, time.Millisecond)
	}
	var informed []*simNode
	if f.N&fewInformed != 0 {
		informed = w.deafenMinority(m, f.For)
	}
	w.later(f.For, func() {
		if !w.restore(m, from) {
			return
		}
		for _, other := range informed {
			w.crashFor(other, true, informedDownFor)
		}
	})
	return true
}

// The fault Restore with fewInformed stops the other nodes of the minimal majority for informedDownFor. During this time, the
// remaining nodes may try to elect a leader without the entries written since the copy.
const informedDownFor = time.Second

// deafenMinority drops all messages to as many voters as possible, so that only a minimal majority gets new entries. The node m
// belongs to this majority. deafenMinority returns the other nodes of the majority.
func (w *world) deafenMinority(m *simNode, during time.Duration) (informed []*simNode) {
	deaf, n := [slotsMax]bool{}, m.members.Voters()-m.members.Quorum()
	leader := w.leader()
	for _, other := range w.members {
		switch {
		case other == m || !m.members.IsVoter(other.id):
		case other != leader && n > 0:
			deaf[other.slot] = true
			n--
		default:
			informed = append(informed, other)
		}
	}
	w.cutFor(func(_, to int) bool { return deaf[to] }, during)
	return informed
}

// restore starts a node on an older copy of its disk, if mayForget allows this. If the cluster had only one or two voters at the time
// of the copy or later, a candidate may not know all voters (see raft/unconfirmed.go). The copy is then not used.
func (w *world) restore(m *simNode, from backup) bool {
	if w.hadFewVoters(from.since) || w.healing || m.id != from.id || m.lost || m.forgot || m.stopped || !w.mayForget(m) {
		return false
	}
	if !w.options.trustCopies && markCopied(from.disk, 0) != nil {
		return false // the disk was full at each start, so the copy has no lineage file
	}
	w.crash(m, false)
	w.mark("restored-from-an-older-copy")
	w.tell("%v is restored from an older copy of its disk", m.id)
	m.fs.Mem, m.newest, m.accepted, m.logModel = from.disk, from.newest, from.accepted, logModel{}
	m.forgot, m.lastBeforeRestore = true, m.life
	w.restartAfter(m, time.Millisecond)
	return true
}

// hadFewVoters reports whether the configuration with the given index, or a later one, has only one or two voters.
func (w *world) hadFewVoters(since raft.Index) bool {
	return slices.ContainsFunc(w.operator.logged, func(c configured) bool { return c.index >= since && c.of.Voters() < 3 })
}

// mayForget reports whether the simulator may replace the disk of a node with an older copy. The other members must have all
// committed entries and must be able to elect a leader without this node.
func (w *world) mayForget(m *simNode) bool {
	for _, c := range w.configurations() {
		if c.Voters() < 2 || slices.ContainsFunc(c.Members, func(other raft.Member) bool { return other.ID != m.id && !w.hasItsData(other.ID) }) {
			return false
		}
		if !c.IsVoter(m.id) {
			continue
		}
		if c.Voters()-1 < c.Quorum() {
			return false
		}
	}
	return len(w.configurations()) > 0
}

// markCopied changes the lineage file as lineage.Open does when it finds that the file is a copy. Open cannot find this out on a simulated
// disk, whose files have no creation time.
func markCopied(disk *faultfs.Mem, firstTerm raft.Term) error {
	f, err := disk.OpenWrite(dataDir + "/" + wal.SnapshotDir + "/lineage.json")
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }()
	var record map[string]json.RawMessage
	if err := json.NewDecoder(io.NewSectionReader(f, 0, math.MaxInt64)).Decode(&record); err != nil {
		return err
	}
	record["copied"], record["first_term"] = []byte("true"), fmt.Append(nil, uint64(firstTerm))
	text, err := json.Marshal(record)
	if err == nil {
		_, err = f.WriteAt(text, 0)
	}
	return errors.Join(err, f.Truncate(int64(len(text))), f.Sync())
}

// announce reports whether a node may connect to other nodes. As in package transport, the node must first write the id of its start.
func (w *world) announce(m *simNode) bool {
	if m.announced.Count > 0 {
		return true
	}
	if m.lineage.Announceable() != nil {
		w.mark("start-not-written")
		return false
	}
	var err error
	if m.announced, err = lineage.ParseAnnouncement(m.lineage.Announce()); err != nil {
		w.fail("lineage", "the other nodes cannot read what %v announces: %v", m.id, err)
	}
	return err == nil
}

// confirmed records that a node on an older copy of its disk has caught up. From then on, its vote counts like any other vote. If the
// node cannot write this to its disk, it must catch up again after its next start.
func (w *world) confirmed(m *simNode, now lineage.LogEnd) {
	w.mark("older-copy-caught-up")
	if m.lineage.Confirm(now) == nil {
		m.announced = lineage.Announcement{}
		m.forgot = m.wasRefused // as in raftd, if the node has restarted before it could record the refusal
		w.announce(m)
	}
}

// handshake reports whether a node accepts a connection from the sender of a message. After a restart, the sender connects
// again, and the node learns of the restart before it gets a message. A message that was sent before the restart is still
// accepted, unless the sender now runs on an older copy of its disk.
func (w *world) handshake(m *simNode, f *flight) bool {
	from := w.members[f.from]
	if f.life == m.met[f.from] || f.message.From != from.id || f.message.Cluster != cluster {
		return true
	}
	if f.life != from.life || !from.up || from.starting {
		return f.life > from.lastBeforeRestore
	}
	var err error
	w.act(m, func() { err = m.admit(from) })
	if !m.up || w.failure != nil {
		return false
	}
	if errors.Is(err, lineage.ErrOutdated) {
		w.excludeOlderCopy(m, from, err)
		return false
	}
	m.met[f.from] = f.life
	return true
}

// admit checks the disk of another node. Meanwhile the lineage is locked, and the driver may send messages.
func (m *simNode) admit(from *simNode) error {
	m.admitting = true
	defer func() { m.admitting = false }() // also after a power failure
	return m.lineage.Admit(from.id, from.announced, func() error { return m.driver.MemberStarted(from.id, from.announced) })
}

// awaitsLineage reports whether the first connection of a node must wait for the end of admit. In raftd, another goroutine connects. The
// simulator has only one, which would wait for itself.
func (m *simNode) awaitsLineage() bool { return m.admitting && m.announced.Count == 0 }

// excludeOlderCopy excludes the node m from the cluster, after the node `by` has refused m because of its older disk. After a
// delay, the operator replaces this disk, as the log message of m advises.
func (w *world) excludeOlderCopy(by, m *simNode, err error) {
	if !m.forgot {
		w.fail("lineage", "%v refused %v as an older copy, but the disk of the refused node lost nothing: %v", by.id, m.id, err)
		return
	}
	if m.excluded {
		return
	}
	w.mark("older-copy-refused")
	w.tell("%v refuses %v: %v", by.id, m.id, err)
	m.excluded = true
	m.wasRefused = true
	m.driver.Exclude()
	w.live.core = slices.DeleteFunc(w.live.core, func(healed *simNode) bool { return healed == m })
	life := m.life
	w.later(replacedAfter, func() {
		if m.life == life && m.up && !w.healing {
			w.crash(m, false)
			w.replace(m)
		}
	})
}

// replacedAfter is the time until the operator replaces the disk of an excluded node.
const replacedAfter = 100 * time.Millisecond
