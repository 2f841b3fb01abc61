package sim

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"time"

	"raftlab/internal/node/faultfs"
	"raftlab/node/internal/wal"
	"raftlab/raft"
)

// This file has the fault Restore, in which a node comes back on an older copy of its disk. Beside this node's volume, the fault may cut
// links and crash other nodes: see fewInformed.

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

// backup is an older copy of a disk.
type backup struct {
	disk  *faultfs.Mem
	audit diskAudit  // of the snapshots; the content of the copied log is not known
	since raft.Index // index of the last configuration that was durable and applied
}

// copyDisk copies the disk of a running node. Any part of the data that was not fsynced may be missing in the copy.
func copyDisk(m *node) backup {
	r := m.raft
	durable, _ := r.SnapshotAt(min(r.DurableIndex(), r.Applied())) // while the node installs a snapshot, durable is empty
	audit := m.audit
	audit.log = logModel{}
	return backup{m.fs.CrashClone(m.rng.Rand), audit, durable.ConfigurationIndex}
}

// restoreFault copies the disk now, and restores the copy when the fault ends.
func (d *diskFaults) restoreFault(f Fault, m *node) bool {
	if m.lost || m.forgot {
		return false
	}

	from := copyDisk(m)
	if f.N&startedBetween != 0 {
		m.crashFor(false, time.Millisecond)
	}

	var informed []*node
	if f.N&fewInformed != 0 {
		informed = d.deafenMinority(m, f.For)
	}

	d.clock.later(f.For, func() {
		if !d.restore(m, from) {
			return
		}
		for _, other := range informed {
			other.crashFor(true, informedDownFor)
		}
	})
	return true
}

// The fault Restore with fewInformed stops the other nodes of the minimal majority for informedDownFor. During this time, the
// remaining nodes may try to elect a leader without the entries written since the copy.
const informedDownFor = time.Second

// deafenMinority drops all messages to as many voters as possible, so that only a minimal majority gets new entries. The node m
// belongs to this majority. deafenMinority returns the other nodes of the majority.
func (d *diskFaults) deafenMinority(m *node, during time.Duration) (informed []*node) {
	deaf, n := [slotsMax]bool{}, m.config.Voters()-m.config.Quorum()
	leader := d.cluster.leader()
	for _, other := range d.cluster.nodes {
		switch {
		case other == m || !m.config.IsVoter(other.id):
		case other != leader && n > 0:
			deaf[other.slot] = true
			n--
		default:
			informed = append(informed, other)
		}
	}

	d.network.cutFor(during, func(_, to int) bool { return deaf[to] })
	return informed
}

// restore starts a node on an older copy of its disk, if mayForget allows this. If the cluster had only one or two voters at the time
// of the copy or later, a candidate may not know all voters (see raft/unconfirmed.go). The copy is then not used.
func (d *diskFaults) restore(m *node, from backup) bool {
	if d.membership.hadFewVoters(from.since) || d.clock.healing || m.id != from.audit.id || m.lost || m.forgot || m.stopped || !d.membership.mayForget(m) {
		return false
	}
	if !d.trustCopies && markCopied(from.disk, 0) != nil {
		return false // the disk was full at each start, so the copy has no lineage file
	}

	m.crash(false)
	d.mark("restored-from-an-older-copy")
	d.tell("%v is restored from an older copy of its disk", m.id)
	m.fs.Mem, m.audit = from.disk, from.audit
	m.forgot, m.lastBeforeRestore = true, m.life
	m.restartAfter(time.Millisecond)
	return true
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
