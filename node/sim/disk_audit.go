package sim

import (
	"raftlab/node/internal/snapshot"
	"raftlab/node/internal/wal"
	"raftlab/raft"
)

// diskAudit knows what must be on the disk of one node, and checks the node's claims against it. It changes only itself.
type diskAudit struct {
	*recorder
	id raft.ID

	log      logModel
	newest   raft.Index // last entry of the latest snapshot that a check has found on the disk
	accepted raft.Index // last entry of the newest snapshot that the node has begun to write; the write may have failed
}

// accept records that the node begins to write a snapshot.
func (a *diskAudit) accept(s raft.Snapshot) { a.accepted = max(a.accepted, s.Index) }

// checkFoundLog checks the log that a starting node has found. If that log was never written, the node has acknowledged nothing and
// may still join another cluster, so it must start without a snapshot: see storage.Join.
func (a *diskAudit) checkFoundLog(found wal.Recovered) {
	log := imageOf(found)
	if !a.log.allows(log) {
		a.fail(corruptLog, "%v found a log that no crash can leave: last entry %d of term %d, hard state %+v", a.id, log.last(), log.term(log.last()), log.hard)
	}

	neverWritten := found.Identity.Cluster == 0 && log.equal(&image{})
	if neverWritten {
		a.newest = 0
		a.accepted = 0
	}
}

// checkStart checks that the snapshot and the log of a starting node have the same term for the last entry of the snapshot.
func (a *diskAudit) checkStart(s raft.Snapshot, log image) {
	a.mark("start-checked")
	if s.Index >= log.base.Index && log.term(s.Index) != s.Term {
		a.fail(unsafeStart, "%v started with a snapshot up to entry %d of term %d, but this entry has term %d in its log", a.id, s.Index, s.Term, log.term(s.Index))
	}
}

// checkVote checks that a vote is durable before the node sends it. A vote request counts as a vote too, because a candidate votes
// for itself.
func (a *diskAudit) checkVote(message *raft.Message) {
	vote := message.To
	if message.Type == raft.MsgVote {
		vote = a.id
	}
	if on := a.log.durable.hard; on.Term < message.Term || on.Term == message.Term && on.Vote != vote {
		a.fail(notDurable, "%v sent its vote for %v in term %d, but its disk has a vote for %v in term %d", a.id, vote, message.Term, on.Vote, on.Term)
	}
}

// checkDurable checks that the last entry that Raft regards as durable is on the disk.
func (a *diskAudit) checkDurable(r *raft.Raft) {
	at := r.DurableIndex()
	if at <= r.Snapshot().Index || at <= a.log.durable.base.Index {
		return
	}
	if term, ok := r.TermAt(at); ok && a.log.durable.term(at) != term {
		a.fail(notDurable, "%v considers entry %d of term %d durable, but on disk that entry has term %d (0: no entry), and the last entry is %d", a.id, at, term, a.log.durable.term(at), a.log.durable.last())
	}
}

// checkSnapshotTaken checks that a snapshot is on the disk when the node reports that it has taken this snapshot.
func (a *diskAudit) checkSnapshotTaken(s raft.Snapshot, snaps *snapshot.Store) {
	a.mark("snapshot-kept-checked")
	if latest, _ := snaps.Latest(); latest.Index < s.Index {
		a.fail(notDurable, "%v reported a snapshot up to entry %d, but its latest snapshot ends at entry %d", a.id, s.Index, latest.Index)
	}
	a.checkLatestSnapshot(snaps)
}

// checkLatestSnapshot checks that no older snapshot replaces a newer one, and that the node took its latest snapshot itself or
// accepted it from a leader.
func (a *diskAudit) checkLatestSnapshot(snaps *snapshot.Store) {
	a.mark("newest-snapshot-checked")
	latest, _ := snaps.Latest()
	if latest.Index > a.accepted {
		a.fail(wrongSnapshot, "%v has a snapshot up to entry %d, but took or accepted only snapshots up to entry %d", a.id, latest.Index, a.accepted)
	}
	if latest.Index < a.newest {
		a.fail(wrongSnapshot, "%v has a snapshot up to entry %d, but had a newer one up to entry %d", a.id, latest.Index, a.newest)
	}
	a.newest = latest.Index
}
