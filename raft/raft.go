package raft

import (
	"cmp"
	"fmt"
	"slices"
)

// Raft is the protocol state of one node: a state machine without clocks, threads, disks or sockets. Step takes every
// input and Ready returns every output. The same sequence of inputs to a Raft always gives the same outputs. A Raft
// must be used by one goroutine at a time.
type Raft struct {
	config Config

	// The next three fields are the durable state of the node (Figure 2, "persistent state"). Ready returns every
	// change of the durable state in a Save. Messages that depend on a change are sent once its Save is durable.
	hard     HardState
	log      log
	snapshot Snapshot // the latest snapshot; log.base <= snapshot.Index

	// The following fields are volatile state, which a restart loses (Figure 2).
	role           Role
	leader         ID     // leader of the current term; zero if unknown
	outrun         uint64 // see Outrun
	committed      Index
	applied        Index
	returned       Index             // last entry that Ready has returned in Committed
	configurations []configurationAt // the configuration at the start of the log, and all later ones; the last is in force
	elapsed        int               // ticks since the last append or granted vote; on a leader, ticks since its last check for a majority
	timeout        int               // current election timeout in ticks; see resetTimeout
	random         uint64
	mustCampaign   bool            // this node is no voter, but refused a vote because its own log is longer; see mayCampaign
	forwarded      []forwardedRead // reads that this node has forwarded to the leader
	durable        HardState       // the last durable HardState
	persisting     HardState       // the last HardState that Ready returned in a Save

	diskFull bool // the caller has reported that the disk of this node is full
	excluded bool // see Exclude

	candidate *candidate   // non-nil exactly while role is PreCandidate or Candidate
	lead      *leaderState // non-nil exactly while role is Leader

	// The following fields are output that the next call of Ready returns.
	messages         []Message
	msgsAfterPersist []Message // sent once the current state and log are durable
	reads            []ReadResult
	snapshotToSave   *Snapshot // received snapshot that Ready has not yet returned in a Save
	snapshotToApply  *Snapshot // durable received snapshot that Ready has not yet returned in Install

	// snapshotPersisting is a received snapshot that is not durable yet. Until the snapshot is durable, Ready returns no
	// committed entries.
	snapshotPersisting *Snapshot
}

// PersistentState is the durable state of a node at start. The zero value is the state of a new node.
//
// Installing a received snapshot takes two steps: the snapshot becomes durable, and then the log is emptied. If the
// node crashes between the two steps, the log still has its old entries. New then empties the log.
type PersistentState struct {
	HardState HardState
	Snapshot  Snapshot // the latest snapshot
	Base      Index    // index of the entry before Entries[0]; at most Snapshot.Index
	BaseTerm  Term
	Entries   []Entry
}

// New creates a node from its persistent state. New returns an error if the configuration is invalid or entries are
// missing on the disk.
func New(config Config, disk PersistentState) (*Raft, error) {
	if err := config.Validate(); err != nil {
		return nil, err
	}
	hard, s := disk.HardState, disk.Snapshot
	if s.Term > hard.Term { // the node crashed during a Save: the snapshot was durable, but the HardState was not
		hard.Term, hard.Vote = s.Term, 0
	}
	if first := cmp.Or(config.FirstTerm, hard.Term+ForgottenTermsMax); config.Unconfirmed && hard.Cluster != 0 && hard.Term < first {
		hard.Term, hard.Vote = first, 0 // the node may have forgotten votes; see unconfirmed.go
	}
	r := &Raft{config: config.withDefaults(), hard: hard, durable: disk.HardState, persisting: disk.HardState, random: config.Seed}
	r.config.Trace = nil // loading the log must not repeat the trace lines of an earlier run
	r.snapshot, r.committed, r.applied, r.returned = s, s.Index, s.Index, s.Index
	r.configurations = []configurationAt{{s.ConfigurationIndex, s.Configuration}}
	if err := r.loadLog(disk); err != nil {
		return nil, err
	}
	r.resetTimeout()
	r.compactBehind(s.Index, 0) // the storage deletes only whole files, so the log may still hold compacted entries
	r.config.Trace = config.Trace
	if r.log.last() > 0 {
		r.tracef("started with entries up to %d; configuration: %v", r.log.last(), r.Configuration())
	}
	return r, nil
}

// loadLog loads the log entries. If the log does not contain the snapshot's last entry, the snapshot replaces the log.
func (r *Raft) loadLog(disk PersistentState) error {
	s, entries, base, previous := disk.Snapshot, disk.Entries, disk.Base, disk.BaseTerm
	if s.Index < base {
		return fmt.Errorf("raft: the log begins after entry %d, but the latest snapshot covers entries up to %d only: the entries in between are missing", base, s.Index)
	}
	for i, e := range entries {
		if e.Index != base+Index(i)+1 {
			return fmt.Errorf("raft: want entry %d as the next entry of the log, but found entry %d", base+Index(i)+1, e.Index)
		}
		if e.Term > r.hard.Term || e.Term < previous {
			return fmt.Errorf("raft: entry %d has term %d; want at least term %d of the entry before it, and at most the current term %d", e.Index, e.Term, previous, r.hard.Term)
		}
		previous = e.Term
	}
	last := base + Index(len(entries))
	r.log = log{base: base, baseTerm: disk.BaseTerm, entries: slices.Clip(entries), persisting: last, durable: last}
	if !r.log.matches(s.Index, s.Term) {
		r.log = log{base: s.Index, baseTerm: s.Term, persisting: s.Index, durable: s.Index}
		r.snapshotToSave = &s
		return nil
	}
	for _, e := range entries {
		if e.Index > s.Index { // the snapshot contains the configuration of all earlier entries
			if err := r.activateConfiguration(e); err != nil {
				return err
			}
		}
	}
	return nil
}

// Step processes one input. If Step returns an error, the input had no effect.
func (r *Raft) Step(in Input) error {
	before := r.checkedState()
	err := in.step(r)
	r.checkState()
	r.checkDelta(before)
	return err
}

// Ready returns the work that Raft requested since the last call. See type Ready for the duties of the caller.
func (r *Raft) Ready() Ready {
	ready := Ready{Messages: r.messages, Reads: r.reads, Install: r.snapshotToApply}
	r.messages, r.reads, r.snapshotToApply = nil, nil, nil
	if r.hasUnsavedState() || len(r.msgsAfterPersist) > 0 && !r.isDurable() {
		ready.Save = &Save{
			HardState: r.hard,
			Snapshot:  r.snapshotToSave,
			Entries:   r.log.slice(r.log.persisting+1, r.log.last(), 1<<62),
			Responses: r.msgsAfterPersist,
			Done:      Persisted{HardState: r.hard, Term: r.log.lastTerm(), Index: r.log.last()},
		}
		if r.snapshotToSave != nil {
			ready.Save.Done.Snapshot = r.snapshotToSave.Index
		}
		r.persisting, r.log.persisting, r.snapshotToSave = r.hard, r.log.last(), nil
	} else {
		ready.Messages = append(ready.Messages, r.msgsAfterPersist...)
	}
	r.msgsAfterPersist = nil
	if r.hasEntriesToApply() {
		ready.Committed = r.log.slice(r.returned+1, r.committed, 1<<62)
		r.returned = r.committed
	}
	return ready
}

// HasReady reports whether Ready would return any work.
func (r *Raft) HasReady() bool {
	return len(r.messages) > 0 || len(r.msgsAfterPersist) > 0 || len(r.reads) > 0 || r.snapshotToApply != nil || r.hasUnsavedState() || r.hasEntriesToApply()
}

func (r *Raft) hasUnsavedState() bool {
	return r.hard != r.persisting || r.log.persisting < r.log.last() || r.snapshotToSave != nil
}

func (r *Raft) hasEntriesToApply() bool {
	return r.returned < r.committed && r.snapshotPersisting == nil
}

func (r *Raft) isDurable() bool {
	return r.durable == r.hard && r.log.durable == r.log.last() && r.snapshotPersisting == nil
}

func (Tick) step(r *Raft) error {
	switch {
	case r.excluded:
	case r.role == Leader:
		r.tickLeader()
	default:
		r.tickElection()
	}
	return nil
}

// step records which state is durable. A candidate can then count its own vote, and a leader its own entries. During
// the write, a new leader may have replaced the written entries; the comparison of terms detects this.
func (in Persisted) step(r *Raft) error {
	r.durable = in.HardState
	if r.snapshotPersisting != nil && in.Snapshot == r.snapshotPersisting.Index {
		r.snapshotToApply, r.snapshotPersisting = r.snapshotPersisting, nil
	}
	if in.Index > r.log.durable && r.log.matches(in.Index, in.Term) {
		r.log.durable = in.Index
	}
	switch r.role {
	case Candidate:
		r.countOwnVote()
	case Leader:
		r.lead.stalledTicks = 0
		r.advanceCommit()
	}
	return nil
}

func (DiskProgress) step(r *Raft) error {
	if r.role == Leader {
		r.lead.stalledTicks = 0
	}
	return nil
}

func (in Applied) step(r *Raft) error {
	if in.Index > r.returned {
		panic(fmt.Sprintf("raft: %v applied entry %d, but Ready has returned entries only up to %d", r.config.ID, in.Index, r.returned))
	}
	r.applied = max(r.applied, in.Index)
	return nil
}

// withSender fills in the fields that describe the sender.
func (r *Raft) withSender(m Message) Message {
	m.From, m.Cluster = r.config.ID, r.hard.Cluster
	m.Unconfirmed = r.config.Unconfirmed && !m.Reject && (m.Type == MsgPreVoteReply || m.Type == MsgVoteReply)
	if m.Term == 0 {
		m.Term = r.hard.Term
	}
	if r.diskFull && m.Type == MsgAppendReply {
		m.Context = diskIsFull
	}
	return m
}

// send sends a message without waiting for the disk. The message must not depend on state that a crash can undo.
func (r *Raft) send(m Message) { r.messages = append(r.messages, r.withSender(m)) }

// sendAfterPersist sends a message once the current HardState and log are durable.
func (r *Raft) sendAfterPersist(m Message) {
	r.msgsAfterPersist = append(r.msgsAfterPersist, r.withSender(m))
}

// becomeFollower enters a new term, or steps down within the current term. Within the current term, the node keeps its
// vote, so that it cannot vote twice (a bug of eliben/raft in 2026 and of CCF).
func (r *Raft) becomeFollower(term Term, leader ID) {
	if term > r.hard.Term {
		r.hard = HardState{Term: term, Cluster: r.hard.Cluster}
	}
	was := r.role
	r.giveUpReads()
	r.role, r.candidate, r.lead, r.leader = Follower, nil, nil, leader
	r.elapsed = 0
	r.resetTimeout()
	switch {
	case leader != 0:
		r.mustCampaign = false
		r.tracef("following leader %v", leader)
	case was != Follower:
		r.tracef("stepped down from %v", was)
	}
}

// resetTimeout draws the next election timeout: "chosen randomly from a fixed interval" (§5.2).
func (r *Raft) resetTimeout() {
	r.timeout = r.config.ElectionTicks + int(r.nextRandom()%uint64(r.config.ElectionTicks))
}

// nextRandom is SplitMix64 (Steele, Lea and Flood 2014).
func (r *Raft) nextRandom() uint64 {
	r.random += 0x9e3779b97f4a7c15
	z := r.random
	z = (z ^ z>>30) * 0xbf58476d1ce4e5b9
	z = (z ^ z>>27) * 0x94d049bb133111eb
	return z ^ z>>31
}

func (r *Raft) ID() ID                      { return r.config.ID }
func (r *Raft) Cluster() ClusterID          { return r.hard.Cluster }
func (r *Raft) Term() Term                  { return r.hard.Term }
func (r *Raft) Vote() ID                    { return r.hard.Vote }
func (r *Raft) Role() Role                  { return r.role }
func (r *Raft) Leader() ID                  { return r.leader }
func (r *Raft) Committed() Index            { return r.committed }
func (r *Raft) Applied() Index              { return r.applied }
func (r *Raft) FirstIndex() Index           { return r.log.base + 1 }
func (r *Raft) LastIndex() Index            { return r.log.last() }
func (r *Raft) DurableIndex() Index         { return r.log.durable }
func (r *Raft) TermAt(i Index) (Term, bool) { return r.log.term(i) }

// DurableVote returns the vote in the current term once it is on disk, and zero before.
func (r *Raft) DurableVote() ID {
	if r.durable.Term != r.hard.Term {
		return 0
	}
	return r.durable.Vote
}

// Entries returns a copy of the log.
func (r *Raft) Entries() []Entry { return slices.Clone(r.log.entries) }

// EntryAt returns the entry at an index, and whether the log holds it.
func (r *Raft) EntryAt(i Index) (Entry, bool) {
	if i < r.FirstIndex() || i > r.log.last() {
		return Entry{}, false
	}
	return r.log.entries[i-r.log.base-1], true
}
