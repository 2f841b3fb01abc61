package driver

import (
	"slices"
	"time"

	"raftlab/node/internal/format"
	"raftlab/raft"
)

// Status describes a node.
type Status struct {
	ID            raft.ID
	Cluster       raft.ClusterID
	Address       string
	Role          raft.Role
	Learner       bool
	Term          raft.Term
	Vote          raft.ID // in Term; zero until it is durable
	Leader        raft.ID // zero if none is known
	LeaderAddress string

	First, Last, Commit, Applied, Snapshot, Durable raft.Index // Snapshot: last entry in the latest snapshot; Durable: last durable entry

	Configuration      raft.Configuration
	ConfigurationIndex raft.Index
	// Removed is set if this node was removed from its cluster. A removed node often does not receive the log entry that removes
	// it. It then learns of its removal from another member (Node.NotifyRemoved).
	Removed       bool
	Peers         []PeerStatus  // set only on the leader
	LeaderContact time.Duration // time since the last append from the leader; 0 on the leader, -1 before the first append
	LeaderCommit  raft.Index    // the highest commit index that a leader has sent since this node started; may be higher than Commit
	CaughtUp      bool          // the node has applied all committed entries at least once since its start

	FormatLevel format.Level // the version of the data formats that a node must support to read this node's log and snapshot
	// Compared is the last entry after which this node had the same state as a majority of the voters.
	Compared    raft.Index
	Differences []Difference // between this node and its peers

	StateHash     uint64 // hash of the state after the entry Applied
	Pending       int    // number of commands that were proposed on this node and have no result yet
	LeaderChanges uint64 // how often this node has learned of a new leader
	Elections     uint64 // number of elections that this node started
	Installs      uint64 // number of snapshots that this node received from a leader and installed since it started
	Outrun        uint64 // how often this node, as the leader, could not keep the entries that a member needed after its snapshot
	StateBytesMax int64  // the smallest MemoryBudget.State of this node and the voters; zero if this node has no limit
	LeastMemory   string // the address of a member with this limit
	DiskErr       error  // the error, if the log or the id of this start cannot be written now
	NoInodes      bool   // the disk of this node has no free inode, so it accepts no new file
	DiskFull      bool   // the disk of this node is full, or too many voters have a full disk; only commands that add no data are accepted
	Outdated      string // if another member refuses this data directory as an older copy: its reason
	Unconfirmed   bool   // the data directory is a copy, and this node has not caught up with the cluster yet
}

// HasRemoved reports whether the removal of a member is committed, and therefore final. A leader that was removed still counts as
// a member until it steps down.
func (s Status) HasRemoved(id raft.ID) bool {
	return id != s.Leader && s.ConfigurationIndex <= s.Commit && slices.Contains(s.Configuration.Removed, id)
}

// PeerStatus describes the replication to another member, as the leader sees it (Raft paper, Figure 2: nextIndex, matchIndex).
type PeerStatus struct {
	ID          raft.ID
	Address     string
	Learner     bool
	Match, Next raft.Index
	State       raft.ProgressState
	Active      bool // the leader received a message from the member within the last election timeout
}

func (d *Driver) updateCounters() {
	if leader := d.raft.Leader(); leader != d.seen.leader {
		if leader != 0 {
			d.leaderChanges++
		}
		d.seen.leader = leader
	}
	role, term := d.raft.Role(), d.raft.Term()
	if role == raft.Candidate && (d.seen.role != raft.Candidate || d.seen.term != term) {
		d.elections++
	}
	d.seen.role, d.seen.term = role, term
}

// Status returns the current status, except for the fields that Node.publish sets.
func (d *Driver) Status() Status {
	r := d.raft
	self, _ := d.members.Find(r.ID())
	s := Status{
		ID: r.ID(), Cluster: r.Cluster(), Address: d.config.Address, Role: r.Role(), Learner: self.Learner,
		Term: r.Term(), Vote: r.DurableVote(), Leader: r.Leader(),
		First: r.FirstIndex(), Last: r.LastIndex(), Commit: r.Committed(), Applied: d.progress.Index,
		Snapshot: r.Snapshot().Index, Durable: r.DurableIndex(),
		Configuration: d.members, ConfigurationIndex: d.configuration,
		FormatLevel: d.formats.used, Compared: d.comparison.same, Differences: d.comparison.differences, StateHash: d.progress.Hash, Pending: d.waiting + len(d.held),
		LeaderCommit: d.catchUp.commit, CaughtUp: d.catchUp.caughtUp,
		LeaderChanges: d.leaderChanges, Elections: d.elections, Installs: d.installs, Unconfirmed: r.Unconfirmed(),
	}
	s.Outrun = r.Outrun()
	s.StateBytesMax, s.LeastMemory = d.smallestMemory()
	s.Removed = s.HasRemoved(s.ID)
	if leader, ok := d.members.Find(s.Leader); ok {
		s.LeaderAddress = leader.Address
	}
	switch {
	case s.Role == raft.Leader:
	case d.contactTicks < 0:
		s.LeaderContact = -1
	default:
		s.LeaderContact = time.Duration(d.contactTicks) * d.config.TickEvery
	}
	return s
}

// Peers returns the replication progress of the other members. On a node that does not lead, Peers returns nothing.
func (d *Driver) Peers() []PeerStatus {
	var peers []PeerStatus
	for _, m := range d.members.Members {
		if p, ok := d.raft.Progress(m.ID); ok {
			peers = append(peers, PeerStatus{
				ID: m.ID, Address: m.Address, Learner: m.Learner,
				Match: p.Match, Next: p.Next, State: p.State, Active: p.Active,
			})
		}
	}
	return peers
}

// catchUpTracker detects when a restarted node has applied all committed entries. The commit index is not durable (Raft paper,
// Figure 2), so a restarted node does not know it until a leader sends it.
type catchUpTracker struct {
	heard       bool       // a leader has sent an append since this node started
	commit      raft.Index // the highest commit index that a leader has sent
	appliedTerm raft.Term
	caughtUp    bool // never reset
}

func (n *catchUpTracker) leaderNamed(commit raft.Index) {
	n.heard, n.commit = true, max(n.commit, commit)
}

// update sets caughtUp when the node has applied all entries up to the leader's commit index, including an entry of the
// current term. A new leader does not know the commit index until an entry of its own term is committed (Raft paper, §8).
func (n *catchUpTracker) update(r *raft.Raft, applied raft.Index) {
	if n.caughtUp || n.appliedTerm != r.Term() {
		return
	}
	if r.Role() == raft.Leader {
		n.caughtUp = applied == r.Committed()
	} else {
		n.caughtUp = n.heard && r.Leader() != 0 && applied >= n.commit
	}
}

// Tail holds the terms of the last log entries, oldest first.
type Tail struct {
	First raft.Index // index of the first entry in Terms
	Terms []raft.Term
}

// Tail returns the terms of the last log entries, for at most `limit` entries.
func (d *Driver) Tail(limit int) Tail {
	last := d.raft.LastIndex()
	first := d.raft.FirstIndex()
	if n := raft.Index(limit); last >= n {
		first = max(first, last-n+1)
	}
	t := Tail{First: first, Terms: []raft.Term{}}
	for i := first; i <= last; i++ {
		term, ok := d.raft.TermAt(i)
		if !ok {
			return Tail{First: last + 1, Terms: []raft.Term{}}
		}
		t.Terms = append(t.Terms, term)
	}
	return t
}
