package sim

import (
	"slices"

	"raftlab/node/internal/wal"
	"raftlab/raft"
)

// logModel records every batch that a node writes to its log. After a restart, the log must contain all batches that were
// fsynced. The log may lack the newest batches that were not fsynced, but it must not contain only a part of a batch. The model
// refers to no other part.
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

func imageOf(log wal.Recovered) image {
	i := image{hard: log.HardState, base: log.Base}
	i.apply(batch{entries: log.Entries})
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
	return imageOf(wal.Recovered{Base: base, Entries: r.Entries()})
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
		b.hard = new(*hard)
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
