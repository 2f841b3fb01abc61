package wal

import (
	"encoding/binary"
	"errors"
	"fmt"
	"path/filepath"
	"slices"

	"raftlab/node/storage/vfs"
	"raftlab/raft"
)

// begin describes a file of the log. DropPrefix may delete all files before this one, unless cut is true.
type begin struct {
	number uint64
	base   Position // last entry before this file
	cut    bool     // a truncation ended the log before this file, so Open still needs the older files
}

// begins has all files of the log that are still needed, the oldest first.
type begins []begin

func (b begins) cutAt(i raft.Index) {
	for n := range b {
		b[n].cut = b[n].cut || b[n].base.Index > i
	}
}

// resetAt records that Reset has emptied the log. After this, the log needs no entry in any of its files.
func (b begins) resetAt(p Position) {
	for n := range b {
		b[n].base, b[n].cut = p, false
	}
}

// firstNeeded returns the first file that is still needed after the entries up to the given index are dropped.
func (b begins) firstNeeded(to raft.Index) begin {
	best := b[0]
	for _, f := range b[1:] {
		if !f.cut && f.base.Index <= to {
			best = f
		}
	}
	return best
}

// Reset empties the log, so that its next entry has index last+1. The entries up to last must be in a snapshot. The next Sync
// writes the reset together with the new entries. The next DropPrefix(last) removes the old files.
func (l *Log) Reset(last raft.Index, term raft.Term) error {
	switch {
	case l.failure != nil:
		return l.failure
	case last < l.base.Index:
		return fmt.Errorf("wal: cannot reset the log to entry %d: it begins after entry %d", last, l.base.Index)
	}
	p := Position{Index: last, Term: term}
	l.base, l.last, l.emptied = p, p, true
	l.begins.resetAt(p)
	return nil
}

func (l *Log) addReset(more bool) {
	if !l.emptied {
		return
	}
	l.add(record{kind: recordReset, more: more, term: uint64(l.base.Term), index: uint64(l.base.Index)})
	l.emptied = false
}

// DropPrefix makes all appended data durable, and removes the entries up to the given index. It removes only whole files, so the
// log may keep some of these entries. Afterwards, l.base is the position of the last removed entry. If a file cannot be
// removed, the next DropPrefix tries again.
func (l *Log) DropPrefix(to raft.Index) error {
	if err := l.Sync(); err != nil {
		return err
	}
	if l.failure != nil { // Sync returns nil if the log failed after the batch was durable
		return l.failure
	}
	first := l.begins.firstNeeded(min(to, l.last.Index))
	if first.number > l.begins[0].number {
		// The drop record names the first file that the log still needs. The record must be durable before a file is removed.
		// Otherwise, after a crash, Open would report the missing file as damage.
		var number [8]byte
		binary.BigEndian.PutUint64(number[:], first.number)
		l.add(record{kind: recordDrop, term: uint64(first.base.Term), index: uint64(first.base.Index), payload: number[:]})
		if err := l.Sync(); err != nil || l.failure != nil {
			return errors.Join(err, l.failure)
		}
		l.begins = slices.Clone(l.begins[first.number-l.begins[0].number:])
		l.base = first.base
		l.firstKept.Store(first.number)
	}
	if l.isDeferring {
		return nil
	}

	err := l.RemoveDropped()
	if errors.Is(err, errRemovalNotDurable) {
		return l.fail(err)
	}
	return err
}

// checkDropped returns an error if the first file that the log needs is missing. The last drop record names this file; without
// a drop record, the log needs file 1. If older files still exist, a crash has interrupted DropPrefix, and checkDropped
// discards their entries.
func (s *scan) checkDropped(dir string) error {
	oldest := s.begins[0].number
	if s.kept < oldest || s.kept == oldest && s.begins[0].cut {
		e := &CorruptError{File: filepath.Join(dir, segmentName(oldest-1)), First: s.keptBase.Index + 1, Last: s.first.Index,
			Reason: "the file is missing, and no record says that it was dropped"}
		if s.first.Index < s.keptBase.Index {
			e.Rest = true
		}
		return e
	}
	i := int(s.kept - oldest)
	if i == 0 {
		return nil
	}
	if i >= len(s.begins) || s.begins[i].cut || s.begins[i].base.Index < s.base.Index || s.begins[i].base.Index > s.last.Index {
		return fmt.Errorf("wal: %s: a drop record says that the log begins with %s, but the other records contradict that", dir, segmentName(s.kept))
	}
	base := s.begins[i].base
	s.entries = slices.Clone(s.entries[base.Index-s.base.Index:])
	s.base, s.begins = base, s.begins[i:]
	return nil
}

// SnapshotDir is the directory of the node's snapshots, beside the log's files.
const SnapshotDir = "snapshots"

// UnfinishedRestore is the name of a file in SnapshotDir that exists while a backup is being restored. No node starts on a directory
// with this file.
const UnfinishedRestore = "unfinished-restore"

// checkOrphaned returns an error if a directory has snapshots but no log, because the vote of the node was in the log. After an
// interrupted restore of a backup, the error is ErrUnfinished.
func checkOrphaned(fsys vfs.FS, dir string) error {
	names, err := fsys.List(filepath.Join(dir, SnapshotDir))
	if err != nil || len(names) == 0 {
		return nil
	}
	if slices.Contains(names, UnfinishedRestore) {
		return fmt.Errorf("%w: %s", ErrUnfinished, dir)
	}
	return &CorruptError{File: filepath.Join(dir, segmentName(1)), First: 1, Rest: true, Reason: "the directory has snapshots but no log"}
}
