package sim

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"raftlab/node/internal/wal"
	"raftlab/raft"
)

// logModel records every batch that a node writes to its log. After a restart, the log must contain all batches that were
// fsynced. The log may lack the newest batches that were not fsynced, but it must not contain only a part of a batch.
type logModel struct {
	known   bool    // false if the content of the log is not known: on a new disk, on an older copy, and after the log was deleted
	durable image   // the log with all batches that were fsynced
	since   []batch // batches that were not fsynced, the oldest first
}

// image is the content of a log without the data of its entries.
type image struct {
	hard  raft.HardState
	base  wal.Position
	terms []raft.Term // terms of the entries after base
}

// batch is one write to the log: a call of Reset with a position, or a call of Append with a HardState and entries.
type batch struct {
	reset   *wal.Position
	hard    *raft.HardState
	entries []raft.Entry
}

func imageOf(hard raft.HardState, base wal.Position, entries []raft.Entry) image {
	i := image{hard: hard, base: base}
	i.apply(batch{entries: entries})
	return i
}

func (i *image) last() raft.Index { return i.base.Index + raft.Index(len(i.terms)) }

// term returns the term of an entry, or zero if the log does not have it.
func (i *image) term(at raft.Index) raft.Term {
	switch {
	case at == i.base.Index:
		return i.base.Term
	case at > i.base.Index && at <= i.last():
		return i.terms[at-i.base.Index-1]
	}
	return 0
}

func (i *image) apply(b batch) {
	if b.reset != nil {
		i.base, i.terms = *b.reset, nil
	}
	if b.hard != nil {
		i.hard = *b.hard
	}
	if len(b.entries) > 0 {
		i.terms = i.terms[:b.entries[0].Index-i.base.Index-1]
	}
	for _, e := range b.entries {
		i.terms = append(i.terms, e.Term)
	}
}

// logOf returns the log that Raft loaded when its node started.
func logOf(r *raft.Raft) image {
	base := wal.Position{Index: r.FirstIndex() - 1}
	base.Term, _ = r.TermAt(base.Index)
	return imageOf(raft.HardState{}, base, r.Entries())
}

// equal reports whether both logs have the same HardState and the same entries. It ignores entries that a snapshot has replaced
// in one of the logs.
func (i *image) equal(o *image) bool {
	if i.hard != o.hard || i.last() != o.last() {
		return false
	}
	for at := max(i.base.Index, o.base.Index); at <= i.last(); at++ {
		if i.term(at) != o.term(at) {
			return false
		}
	}
	return true
}

// allows reports whether a node can find the log `found` when it starts after a crash. The model then continues with this log.
func (s *logModel) allows(found image) bool {
	want := s.durable
	want.terms = slices.Clone(want.terms)
	ok := !s.known || want.equal(&found)
	for _, b := range s.since {
		if ok {
			break
		}
		want.apply(b)
		ok = want.equal(&found)
	}
	*s = logModel{known: true, durable: found}
	return ok
}

// modelledLog is a write-ahead log that passes each write to a logModel.
type modelledLog struct {
	*wal.Log
	logModel *logModel
}

func (l modelledLog) Append(hard *raft.HardState, entries []raft.Entry) error {
	b := batch{entries: entries}
	if hard != nil {
		now := *hard
		b.hard = &now
	}
	l.logModel.since = append(l.logModel.since, b)
	return l.Log.Append(hard, entries)
}

func (l modelledLog) Reset(last raft.Index, term raft.Term) error {
	l.logModel.since = append(l.logModel.since, batch{reset: &wal.Position{Index: last, Term: term}})
	return l.Log.Reset(last, term)
}

func (l modelledLog) Sync() error {
	err := l.Log.Sync()
	if err == nil {
		for _, b := range l.logModel.since {
			l.logModel.durable.apply(b)
		}
		l.logModel.since = nil
	}
	return err
}

// checkLogAtEnd runs after the end of a run. It checks that a random node could continue to use its log.
func (w *world) checkLogAtEnd() {
	rng := w.chance.disk
	m := w.members[rng.IntN(len(w.members))]
	if m.up && w.hasItsData(m.id) && rng.IntN(8) == 0 { // in other runs, the check would take too much time
		w.mark("log-at-end-checked")
		w.checkLog(m, w.copyLog(m))
	}
}

func (w *world) copyLog(m *simNode) *logTrial {
	return &logTrial{disk: disk{Mem: m.fs.CrashClone(w.chance.disk), mark: func(string) {}, chance: w.chance.disk}, model: m.logModel}
}

// trialRounds is the number of rounds in checkLog.
const trialRounds = 9

// checkLog opens the log again and again, adds or replaces an entry, and deletes all other entries. In all rounds except the last,
// the process ends or the power fails at a random moment. Afterwards, the log must have only one file.
func (w *world) checkLog(m *simNode, t *logTrial) {
	rng := w.chance.disk
	for left := trialRounds - 1; left >= 0 && w.failure == nil; left-- {
		replaced := 0
		if left > 0 {
			t.cutAt, replaced = t.calls+1+rng.Uint64N(pick(draw{rng}, uint64(4), 10, 30)), rng.IntN(4)
		}
		if err := t.round(raft.Index(replaced)); err != nil {
			w.fail("disk", "the log of %v cannot be used again: %v", m.id, err)
		}
		if left > 0 && rng.IntN(2) == 0 {
			t.Crash(rng)
		}
		t.Kill()
		t.cutAt, t.dead = 0, false
	}
	w.checkFiles(m, t)
}

func (w *world) checkFiles(m *simNode, t *logTrial) {
	names, err := t.List(dataDir)
	if files := slices.DeleteFunc(names, func(name string) bool { return !strings.HasSuffix(name, ".wal") }); err != nil || len(files) != 1 {
		w.fail("disk", "the log of %v needs only its last file, but has the files %v (error: %v)", m.id, files, err)
	}
}

// logTrial is a copy of a log on its own disk.
type logTrial struct {
	disk
	model logModel
}

// round opens the log, replaces its last entries by one entry, and deletes all entries before this one. A power failure may end the
// round.
func (t *logTrial) round(replaced raft.Index) (err error) {
	defer func() {
		if p := recover(); p != nil && p != any(powerCut{}) {
			err = fmt.Errorf("panic: %v", p)
		}
	}()
	log, found, err := wal.Open(&t.disk, dataDir, wal.Sizes{Segment: trialEntry, Chunk: 1})
	if err != nil {
		return err
	}
	is := imageOf(found.HardState, found.Base, found.Entries)
	if !t.model.allows(is) {
		return fmt.Errorf("no crash can leave the last entry %d of term %d and the state %+v", is.last(), is.term(is.last()), is.hard)
	}
	l := modelledLog{log, &t.model}
	next := raft.Entry{Index: is.last() - min(replaced, is.last()-is.base.Index) + 1, Term: is.hard.Term, Data: make([]byte, trialEntry)}
	if err := l.Append(nil, []raft.Entry{next}); err != nil {
		return err
	}
	return errors.Join(l.Sync(), l.DropPrefix(next.Index))
}

// trialEntry is the size of an entry that fills a log file, so that the log begins a new file.
const trialEntry = 512

// checkVote checks that a vote is durable before the node sends it. A vote request counts as a vote too, because a candidate votes
// for itself.
func (w *world) checkVote(from *simNode, message *raft.Message) {
	vote := message.To
	if message.Type == raft.MsgVote {
		vote = from.id
	}
	if on := from.logModel.durable.hard; on.Term < message.Term || on.Term == message.Term && on.Vote != vote {
		w.fail("disk", "%v sent its vote for %v in term %d, but its disk has a vote for %v in term %d", from.id, vote, message.Term, on.Vote, on.Term)
	}
}

// checkSnapshotTaken checks that a snapshot is on the disk when the node reports that it has taken this snapshot.
func (w *world) checkSnapshotTaken(m *simNode, s raft.Snapshot) {
	w.mark("snapshot-kept-checked")
	if latest, _ := m.snaps.Latest(); latest.Index < s.Index {
		w.fail("disk", "%v reported a snapshot up to entry %d, but its latest snapshot ends at entry %d", m.id, s.Index, latest.Index)
	}
	w.checkLatestSnapshot(m)
}

// checkLatestSnapshot checks that no older snapshot replaces a newer one, and that the node took its latest snapshot itself or
// accepted it from a leader.
func (w *world) checkLatestSnapshot(m *simNode) {
	w.mark("newest-snapshot-checked")
	latest, _ := m.snaps.Latest()
	if latest.Index > m.accepted {
		w.fail("disk", "%v has a snapshot up to entry %d, but took or accepted only snapshots up to entry %d", m.id, latest.Index, m.accepted)
	}
	if latest.Index < m.newest {
		w.fail("disk", "%v has a snapshot up to entry %d, but had a newer one up to entry %d", m.id, latest.Index, m.newest)
	}
	m.newest = latest.Index
}

// expectSnapshots takes in the log that a starting node has found. If that log was never written, the node has acknowledged nothing and
// may still join another cluster, so it must start without a snapshot: see storage.Join.
func (m *simNode) expectSnapshots(found wal.Recovered) {
	log := imageOf(found.HardState, found.Base, found.Entries)
	neverWritten := found.Identity.Cluster == 0 && log.equal(&image{})
	if neverWritten {
		m.newest = 0
		m.accepted = 0
	}
}

// checkStart checks that the snapshot and the log of a starting node have the same term for the last entry of the snapshot.
func (w *world) checkStart(m *simNode, s raft.Snapshot, log image) {
	w.mark("start-checked")
	if s.Index >= log.base.Index && log.term(s.Index) != s.Term {
		w.fail("start", "%v started with a snapshot up to entry %d of term %d, but this entry has term %d in its log", m.id, s.Index, s.Term, log.term(s.Index))
	}
}

// checkDurable checks that the last entry that Raft regards as durable is on the disk.
func (w *world) checkDurable(m *simNode) {
	r := m.raft()
	at := r.DurableIndex()
	if at <= r.Snapshot().Index || at <= m.logModel.durable.base.Index {
		return
	}
	if term, ok := r.TermAt(at); ok && m.logModel.durable.term(at) != term {
		w.fail("disk", "%v considers entry %d of term %d durable, but on disk that entry has term %d (0: no entry), and the last entry is %d", m.id, at, term, m.logModel.durable.term(at), m.logModel.durable.last())
	}
}
