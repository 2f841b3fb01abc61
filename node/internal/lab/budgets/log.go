package budgets

import (
	"sync/atomic"
	"time"

	"raftlab/node"
	"raftlab/node/internal/driver"
	"raftlab/node/internal/kv"
	"raftlab/raft"
)

// logAudit measures the log in memory. Only takeSample and the counters are for other goroutines than that of the Driver.
type logAudit struct {
	checks *checks
	config node.Config
	store  *kv.Store

	ticks, hashes, freezes atomic.Int64
	isWanted               atomic.Bool
	sample                 atomic.Pointer[logSample]
	ticksTaken             int64 // owned by takeSample

	before        tickState
	orphanTicks   int // for how long the proposal in before.oldestProposal has waited on a node that is not the leader
	hashlessTicks int // for how long this leader has not asked for a hash
}

// tickState is what the next tick compares.
type tickState struct {
	term           raft.Term
	isLeader       bool
	snapshot       raft.Index
	settled        raft.Index // committed and durable
	oldestProposal raft.Index
	hashes         int64
}

// logSample is the state of the Driver at one tick.
type logSample struct {
	driver.Internals
	term        raft.Term
	isLeader    bool
	isSettled   bool // an entry of this term is durable, so no entry is about to be replaced
	isIdle      bool // all committed entries are applied
	snapshot    raft.Index
	bytes       int64 // of all entries
	orphanTicks int

	isSnapshotDue    bool
	freezes, forgets int64

	dataMax     int64 // of the smallest voter
	dataSoon    int64 // what the state may need when the whole log is applied
	hasFullPeer bool  // a member has told this leader that its disk is full
}

// takeSample returns the sample that the previous call has asked for, or nil if the node has since ticked at less than half of its speed.
func (l *logAudit) takeSample() *logSample {
	sample := l.sample.Swap(nil)
	l.isWanted.Store(true)

	ticks := l.ticks.Load()
	ticked := time.Duration(ticks-l.ticksTaken) * l.config.TickEvery
	l.ticksTaken = ticks
	if ticked < roundEvery/2 {
		return nil
	}
	return sample
}

func (l *logAudit) tick(d *driver.Driver, forgets int64) {
	r := d.Raft()
	now := tickState{
		term: r.Term(), isLeader: r.Role() == raft.Leader, snapshot: r.Snapshot().Index, settled: min(r.Committed(), r.DurableIndex()),
		hashes: l.hashes.Load(),
	}
	if !now.isLeader {
		now.oldestProposal = driver.InternalsOf(d).OldestProposal
	}

	l.checkTick(now)
	if now.snapshot != l.before.snapshot && now.snapshot <= l.before.settled { // a node keeps the entries that are not durable yet
		mayKeepMore := now.isLeader || l.before.isLeader || now.term != l.before.term
		l.checkTail(int(now.snapshot+1-r.FirstIndex()), logBytes(r, 0, now.snapshot), mayKeepMore)
	}
	l.before = now

	l.ticks.Add(1)
	if l.isWanted.Swap(false) {
		l.checkLeader(measureLeader(r))
		l.sample.Store(l.measure(d, forgets))
	}
}

func (l *logAudit) checkTick(now tickState) {
	l.orphanTicks++
	if now.oldestProposal == 0 || now.oldestProposal != l.before.oldestProposal {
		l.orphanTicks = 0
	}

	l.hashlessTicks++
	if !now.isLeader || now.term != l.before.term || now.hashes != l.before.hashes {
		l.hashlessTicks = 0
	}

	period := max(int(time.Second/l.config.TickEvery), 10*l.config.Raft.HeartbeatTicks)
	if l.ticks.Load()%int64(period) == 0 {
		l.checks.always("the comparison of hashes keeps running", l.hashlessTicks <= 3*period, "ticks", l.hashlessTicks)
	}
}

// checkTail asserts that a new snapshot has shortened the log. A leader may keep more for the members that catch up.
func (l *logAudit) checkTail(entries int, bytes int64, mayKeepMore bool) {
	c := l.config
	fits := entries <= c.Raft.TailEntries && bytes <= int64(c.Raft.TailBytes)
	if mayKeepMore {
		fits = c.Memory.State == 0 || bytes <= int64(c.Raft.TailBytes)+c.Memory.CatchUp+c.Memory.State
	}
	l.checks.always("a snapshot shortens the log in memory", fits, "entries", entries, "bytes", bytes)
}

// leaderBytes has the sizes of the entries that a leader has accepted and sent. They are zero on other nodes.
type leaderBytes struct {
	uncommitted int64 // of its own term
	inflight    int64 // the most for one member
}

func measureLeader(r *raft.Raft) (b leaderBytes) {
	if r.Role() != raft.Leader {
		return b
	}

	for i := r.Committed() + 1; i <= r.LastIndex(); i++ {
		e, _ := r.EntryAt(i)
		if e.Term == r.Term() && e.Type == raft.EntryCommand {
			b.uncommitted += int64(len(e.Data))
		}
	}

	for _, m := range r.Configuration().Members {
		p, ok := r.Progress(m.ID)
		if ok && p.State == raft.StateReplicate { // a snapshot may be on its way for the entries that it covers
			b.inflight = max(b.inflight, logBytes(r, max(p.Match, r.Snapshot().Index), p.Next-1))
		}
	}
	return b
}

// commandBytesMax is the size of raftd's largest command, and of the largest append.
const commandBytesMax = 2 << 20

func (l *logAudit) checkLeader(b leaderBytes) {
	limit := int64(max(l.config.Raft.MaxUncommittedBytes, commandBytesMax))
	l.checks.always("the uncommitted entries fit their limit", b.uncommitted <= limit, "bytes", b.uncommitted, "limit", limit)

	limit = int64(l.config.Raft.MaxInflightBytes) + commandBytesMax // the last append may exceed it
	l.checks.always("the entries in flight fit their limit", b.inflight <= limit, "bytes", b.inflight, "limit", limit)
}

func (l *logAudit) measure(d *driver.Driver, forgets int64) *logSample {
	r := d.Raft()
	c := l.config
	used, applied := l.store.StateBytes()
	durableTerm, _ := r.TermAt(r.DurableIndex())
	s := &logSample{
		Internals: driver.InternalsOf(d), term: r.Term(), isLeader: r.Role() == raft.Leader, isSettled: durableTerm == r.Term(),
		isIdle: applied >= r.Committed(), snapshot: r.Snapshot().Index, bytes: logBytes(r, 0, r.LastIndex()), orphanTicks: l.orphanTicks,
		freezes: l.freezes.Load(), forgets: forgets,
		dataMax: smallestVoter(d, c.Memory.State), dataSoon: dataAfterLog(l.store, r, used, applied),
	}

	hasManyEntries := c.SnapshotEntries > 0 && applied >= s.snapshot+raft.Index(c.SnapshotEntries)
	s.isSnapshotDue = hasManyEntries || c.SnapshotBytes > 0 && logBytes(r, s.snapshot, applied) >= int64(c.SnapshotBytes)

	for _, m := range r.Configuration().Members {
		p, _ := r.Progress(m.ID)
		s.hasFullPeer = s.hasFullPeer || p.DiskFull
	}
	return s
}

// logBytes returns the size of the entries after one index and up to another, as far as the log has them.
func logBytes(r *raft.Raft, after, upTo raft.Index) (bytes int64) {
	for i := max(after+1, r.FirstIndex()); i <= min(upTo, r.LastIndex()); i++ {
		e, _ := r.EntryAt(i)
		bytes += int64(len(e.Data))
	}
	return bytes
}
