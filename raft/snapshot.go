package raft

import "fmt"

// Snapshot describes a snapshot of the state machine (§7), which covers all entries up to Index. A snapshot contains
// the configuration in force at Index, because its log entry may be compacted.
type Snapshot struct {
	Index              Index
	Term               Term
	Configuration      Configuration
	ConfigurationIndex Index // index of the log entry with this configuration
}

// SnapshotTaken reports that a snapshot of applied entries is durable. Raft then removes the covered entries from the
// log, except for the tail (Config.TailEntries).
type SnapshotTaken struct {
	Snapshot Snapshot
	// CatchUpBytes limits the further entries that a leader keeps for members that get an earlier snapshot; see catchup.go.
	CatchUpBytes int64
}

// SnapshotFailed reports that the transfer of a snapshot to a member has failed. The leader then sends the snapshot again.
type SnapshotFailed struct{ To ID }

// SnapshotAt describes a snapshot of the state after entry i. SnapshotAt returns false if the log does not hold the
// entry, or if Ready has not returned it in Committed yet.
func (r *Raft) SnapshotAt(i Index) (Snapshot, bool) {
	term, ok := r.log.term(i)
	if !ok || i > r.returned {
		return Snapshot{}, false
	}
	for n := len(r.configurations) - 1; n >= 0; n-- {
		if c := r.configurations[n]; c.index <= i {
			return Snapshot{Index: i, Term: term, Configuration: c.configuration, ConfigurationIndex: c.index}, true
		}
	}
	return Snapshot{}, false
}

func (r *Raft) Snapshot() Snapshot { return r.snapshot }

func (in SnapshotTaken) step(r *Raft) error {
	s := in.Snapshot
	if s.Index <= r.snapshot.Index {
		return nil // the node received a newer snapshot while it wrote this one
	}
	if s.Index > r.applied || !r.log.matches(s.Index, s.Term) {
		panic(fmt.Sprintf("raft: %v@%d took a snapshot up to entry %d of term %d, but the log does not hold this entry or the node has applied entries only up to %d", r.config.ID, r.hard.Term, s.Index, s.Term, r.applied))
	}
	r.snapshot = s
	r.tracef("took snapshot of entries up to %d", s.Index)
	r.compactBehind(s.Index, in.CatchUpBytes)
	return nil
}

// compact removes the entries up to and including i, except for entries that are not durable yet. Without this exception, a
// crash could leave a log on the disk that ends before the snapshot (RedisRaft #54).
func (r *Raft) compact(i Index) {
	i = min(i, r.log.durable)
	if i <= r.log.base {
		return
	}
	r.log.compact(i)
	keep := 0
	for keep+1 < len(r.configurations) && r.configurations[keep+1].index <= r.snapshot.Index {
		keep++
	}
	r.configurations = append([]configurationAt(nil), r.configurations[keep:]...)
	r.detailf("compacted log up to entry %d", i)
}

// sendSnapshot implements "the leader must occasionally send snapshots to followers that lag behind" (§7). The leader
// sends the member no entries until the member replies or the caller reports SnapshotFailed.
func (r *Raft) sendSnapshot(to ID) {
	s := r.snapshot
	data, err := s.Configuration.AppendBinary(nil)
	if err != nil {
		panic(fmt.Sprintf("raft: the configuration of entry %d cannot be encoded: %v", s.ConfigurationIndex, err))
	}
	r.lead.progress[to].sendingSnapshot(s.Index)
	r.tracef("sending %v the snapshot of entries up to %d", to, s.Index)
	r.send(Message{
		Type: MsgSnapshot, To: to, Index: s.Index, LogTerm: s.Term, Commit: r.committed, Round: r.lead.reads.round,
		Entries: []Entry{{Type: EntryConfiguration, Index: s.ConfigurationIndex, Data: data}},
	})
}

func (in SnapshotFailed) step(r *Raft) error {
	if r.role != Leader {
		return nil
	}
	if p := r.lead.progress[in.To]; p != nil && p.snapshot != 0 {
		r.tracef("retrying snapshot for %v: the transfer failed", in.To)
		p.probe(p.match + 1)
		r.replicate(in.To, false)
	}
	return nil
}

// CheckSnapshot returns an error if this node does not need the snapshot that m offers. The caller calls CheckSnapshot
// before it receives the state of the snapshot.
func (r *Raft) CheckSnapshot(m Message) error {
	why := m.validate()
	switch err := r.checkSender(&m); {
	case err != nil:
		why = "the message is invalid, or not for this node and its cluster"
	case why != "":
	case m.Type != MsgSnapshot:
		why = "the message is not a snapshot"
	case m.Term < r.hard.Term:
		why = fmt.Sprintf("the message has term %d, but the current term is %d", m.Term, r.hard.Term)
	case m.Index <= r.committed:
		why = fmt.Sprintf("this node has committed entries up to %d", r.committed)
	case m.Term == r.hard.Term:
		why = r.checkAgainstState(&m)
	}
	if why == "" {
		return nil
	}
	return fmt.Errorf("raft: refused snapshot of entries up to %d from %v: %s", m.Index, m.From, why)
}

// handleSnapshot implements the receiver of InstallSnapshot (Figure 13). When handleSnapshot is called, the snapshot's
// state is already on this node's disk.
func (r *Raft) handleSnapshot(m *Message) {
	s := Snapshot{Index: m.Index, Term: m.LogTerm, ConfigurationIndex: m.Entries[0].Index}
	if err := s.Configuration.UnmarshalBinary(m.Entries[0].Data); err != nil {
		panic(fmt.Sprintf("raft: %v@%d: snapshot from %v: %v", r.config.ID, r.hard.Term, m.From, err)) // impossible, because validate has decoded this configuration
	}
	r.acceptLeader(m)
	switch {
	case s.Index <= r.committed:
		// The node has already committed all entries of this late snapshot. The configuration in the snapshot may be
		// older than the current one, so the node must not use it (RedisRaft #44).
		r.sendAfterPersist(Message{Type: MsgAppendReply, To: m.From, Index: r.committed, Round: m.Round})
		return
	case r.log.matches(s.Index, s.Term):
		// 6. "If existing log entry has same index and term as snapshot's last included entry, retain log entries
		// following it and reply". The state machine needs no snapshot, because it can apply the entries in the log.
		r.commitTo(s.Index)
	default:
		// 7. "Discard the entire log". 8. "Reset state machine using snapshot contents (and load snapshot's cluster
		// configuration)".
		r.tracef("replacing log with snapshot up to entry %d of term %d; configuration: %v", s.Index, s.Term, s.Configuration)
		r.log = log{base: s.Index, baseTerm: s.Term, persisting: s.Index, durable: s.Index}
		r.configurations = []configurationAt{{s.ConfigurationIndex, s.Configuration}}
		r.snapshot, r.committed, r.returned = s, s.Index, s.Index
		r.snapshotToSave, r.snapshotPersisting, r.snapshotToApply = &s, &s, nil
	}
	r.sendAfterPersist(Message{Type: MsgAppendReply, To: m.From, Index: s.Index, Round: m.Round})
}

// compactBehind removes the entries that a snapshot up to s covers, except for the tail (Config.TailEntries
// and Config.TailBytes) and the entries for members that catch up.
func (r *Raft) compactBehind(s Index, catchUpBytes int64) {
	first, size := s, 0
	for ; first > r.log.base && s-first < Index(r.config.TailEntries); first-- {
		if size += len(r.log.entries[first-r.log.base-1].Data); size > r.config.TailBytes {
			break
		}
	}
	r.compact(r.keepForCatchUp(first, catchUpBytes))
}
