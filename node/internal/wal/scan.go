package wal

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"path/filepath"

	"raftlab/node/storage/vfs"
	"raftlab/raft"
)

// scan reads the log files in order. Its fields contain the state of the log after the last complete batch.
type scan struct {
	page     int64 // the sync mark begins at a multiple of this size, as in Sizes
	identity Identity
	state    raft.HardState
	base     Position
	last     Position
	entries  []raft.Entry

	seen     raft.Index // last entry that readRecords has read, even if its batch is incomplete
	first    Position   // last entry before the oldest file
	begins   begins
	kept     uint64   // number of the first file that the log needs, according to the last drop record
	keptBase Position // last entry before the file `kept`
}

type tail struct {
	head     segmentHead
	headPrev uint32 // CRC of the last record of the previous file
	data     []byte
	page     int64
	end      int64  // offset after the last complete batch
	stop     int64  // offset after the last readable record; at least end, because the last batch may be incomplete
	prev     uint32 // CRC of the last record before end
	proven   int64  // the file was durable at least up to this offset
	sealed   bool
	unsealed *segmentHead // header of the previous file, if that file does not end with a seal record
}

func (s *scan) readDirectory(fsys vfs.FS, dir string, numbers []uint64) (tail, error) {
	var t, before tail
	for i, number := range numbers {
		if want := numbers[0] + uint64(i); number != want {
			return tail{}, &CorruptError{File: filepath.Join(dir, segmentName(want)), First: s.last.Index + 1, Rest: true, Reason: "the file is missing"}
		}
		name := filepath.Join(dir, segmentName(number))
		data, err := readSegment(fsys, name)
		if err != nil {
			return tail{}, err
		}
		if i > 0 {
			before = t
		}
		head, record, size, err := readHead(name, data, s.last.Index+1)
		if err != nil {
			return tail{}, err
		}
		if i > 0 {
			if err := s.checkJoin(dir, before, head, record); err != nil {
				return tail{}, err
			}
		} else {
			s.identity, s.state = head.identity, head.state
			s.first, s.base, s.last = head.last, head.last, head.last
			s.kept = 1
		}
		s.begins = append(s.begins, begin{number: number, base: head.last})
		t = tail{head: head, headPrev: record.prev, data: data, page: s.page, prev: record.crc, end: int64(size), stop: int64(size), proven: int64(size)}
		if err := s.readRecords(name, &t); err != nil {
			return tail{}, err
		}
	}
	if len(numbers) > 1 && !before.sealed {
		t.unsealed = &before.head
	}
	if err := s.checkEnd(filepath.Join(dir, segmentName(t.head.number)), &t); err != nil {
		return t, err
	}
	return t, s.checkDropped(dir)
}

func readSegment(fsys vfs.FS, name string) ([]byte, error) {
	f, err := fsys.Open(name)
	if err != nil {
		return nil, fmt.Errorf("wal: open segment: %w", err)
	}
	defer func() { _ = f.Close() }()
	data, err := readAll(f)
	if err != nil {
		return nil, fmt.Errorf("wal: read segment %s: %w", name, err)
	}
	return data, nil
}

// readHead reads the header, which is the first record of a file. An unreadable header always means damage, because the header is
// durable before the file gets its name.
func readHead(name string, data []byte, next raft.Index) (h segmentHead, r record, size int, err error) {
	r, size, ok := parse(data)
	if !ok {
		return h, r, 0, &CorruptError{File: name, First: next, Rest: true, Reason: "the segment header cannot be read"}
	}
	if err := h.decode(r); err != nil {
		return h, r, 0, fmt.Errorf("wal: %s: %w", name, err)
	}
	return h, r, size, nil
}

// checkJoin checks that a file continues the previous one. If the previous file lacks records, durable data is lost, because the
// log begins a new file only when the previous one is durable.
func (s *scan) checkJoin(dir string, before tail, head segmentHead, r record) error {
	name := filepath.Join(dir, segmentName(before.head.number))
	id := s.identity
	switch {
	case head.identity == id && head.number != before.head.number+1:
		return &CorruptError{File: filepath.Join(dir, segmentName(before.head.number+1)), First: s.last.Index + 1, Rest: true,
			Reason: fmt.Sprintf("the file was replaced by file %d of the same log", head.number)}
	case before.end != int64(head.prevEnd) || before.prev != r.prev:
		survivor, _ := survivors(before, before.stop)
		if survivor == nil || survivor.kind == recordMark {
			// If a file was replaced by an older copy of itself, only the header of the file after it names the last lost entry.
			survivor = &r
		}
		return s.corruptError(name, before.stop, survivor, "a record is damaged or does not continue the previous record")
	case head.identity != id || head.last != s.last || head.state != s.state:
		return fmt.Errorf("wal: %s does not continue %s: the directory has files of different logs",
			filepath.Join(dir, segmentName(head.number)), name)
	}
	return nil
}

// readRecords reads the records from t.end on. readRecords stops at the first record that is damaged or does not contain the
// CRC of the previous record.
func (s *scan) readRecords(name string, t *tail) error {
	id := segmentID(t.head.identity.Salt, t.head.number)
	prev := t.prev
	s.seen = s.last.Index
	var batch []record
	for {
		r, size, ok := parse(t.data[t.stop:])
		if !ok || r.segment != id || r.prev != prev || r.kind == recordMark || r.kind == recordSegment {
			return nil
		}
		if r.kind == recordSeal {
			t.sealed = true
			return nil
		}
		t.proven = max(t.proven, int64(r.synced))
		batch = append(batch, r)
		prev = r.crc
		t.stop += int64(size)
		if r.kind == recordEntry || r.kind == recordTruncate || r.kind == recordReset {
			s.seen = raft.Index(r.index)
		}
		if r.more {
			continue
		}
		for _, r := range batch {
			if err := s.apply(r); err != nil {
				return fmt.Errorf("wal: %s before byte %d: %w", name, t.stop, err)
			}
		}
		batch = batch[:0]
		t.end, t.prev = t.stop, prev
		s.seen = s.last.Index
	}
}

// apply applies a record to the state. apply returns an error for a record that has a correct checksum, but contradicts the
// earlier records. Only a bug can write such a record.
func (s *scan) apply(r record) error {
	index := raft.Index(r.index)
	switch r.kind {
	case recordEntry:
		if index != s.last.Index+1 || raft.EntryType(r.entry) > raft.EntryConfiguration {
			return fmt.Errorf("found entry %d of type %d after entry %d; want the next index and a known type", index, r.entry, s.last.Index)
		}
		s.last = Position{Index: index, Term: raft.Term(r.term)}
		// The entry gets a copy of its data, because a slice of the file would keep the whole file in memory.
		e := raft.Entry{Term: s.last.Term, Index: index, Type: raft.EntryType(r.entry)}
		if len(r.payload) > 0 {
			e.Data = bytes.Clone(r.payload)
		}
		s.entries = append(s.entries, e)
	case recordTruncate:
		if index >= s.last.Index {
			return fmt.Errorf("a truncate record keeps the entries up to %d, but the log ends with entry %d", index, s.last.Index)
		}
		s.begins.cutAt(index)
		if index < s.base.Index {
			// The log now ends with an entry of a missing file. checkDropped reports this as damage, unless a later reset record
			// empties the log.
			s.base, s.entries = Position{Index: index}, nil
		}
		s.entries = s.entries[:index-s.base.Index]
		s.last = s.base
		if n := len(s.entries); n > 0 {
			s.last = Position{Index: index, Term: s.entries[n-1].Term}
		}
	case recordReset:
		s.base = Position{Index: index, Term: raft.Term(r.term)}
		s.last, s.entries = s.base, nil
		s.begins.resetAt(s.base)
	case recordState, recordCluster, recordDrop:
		if len(r.payload) != 8 {
			return fmt.Errorf("a %v record has a payload of %d bytes, want 8", r.kind, len(r.payload))
		}
		value := binary.BigEndian.Uint64(r.payload)
		switch r.kind {
		case recordCluster:
			s.identity.Cluster = raft.ClusterID(value)
		case recordDrop:
			if value < s.kept || value > s.begins[len(s.begins)-1].number {
				return fmt.Errorf("a drop record names file %d as the first one, but the log has the files %d to %d", value, s.kept, s.begins[len(s.begins)-1].number)
			}
			s.kept, s.keptBase = value, Position{Index: index, Term: raft.Term(r.term)}
		default:
			s.state = raft.HardState{Term: raft.Term(r.term), Vote: raft.ID(value)}
		}
	}
	return nil
}

// checkEnd returns an error if durable data in the last file is damaged. A torn write is no error.
func (s *scan) checkEnd(name string, t *tail) error {
	survivor, proven := survivors(*t, t.stop)
	switch {
	case t.sealed:
		next := filepath.Join(filepath.Dir(name), segmentName(t.head.number+1))
		return &CorruptError{File: next, First: s.last.Index + 1, Rest: true, Reason: "the file is missing"}
	case int64(len(t.data)) < int64(t.head.prealloc):
		return s.corruptError(name, t.stop, survivor, fmt.Sprintf("the file has %d bytes, but it was created with %d", len(t.data), t.head.prealloc))
	case proven > t.end:
		return s.corruptError(name, t.stop, survivor, fmt.Sprintf(
			"a record is damaged or does not continue the previous record, and the file was durable up to byte %d", proven))
	}
	t.proven = min(max(t.proven, proven), t.end)
	return nil
}

// corruptError returns an error that names the lost entries. survivor is the first readable record after the damage, or nil.
// All entries between the damage and survivor are lost.
func (s *scan) corruptError(name string, offset int64, survivor *record, reason string) error {
	e := &CorruptError{File: name, Offset: offset, First: s.seen + 1, Reason: reason}
	if survivor == nil {
		e.Rest = true
		return e
	}
	e.Last = raft.Index(survivor.index)
	if survivor.kind == recordEntry {
		e.Last--
	}
	if e.Last < s.seen {
		// The damaged part contained a truncation, so any entry of the log may be lost.
		e.First = s.base.Index + 1
	}
	return e
}

// survivors searches for readable records after a damaged one, and returns the first. These records prove that the file was
// durable up to the offset `proven`.
func survivors(t tail, from int64) (first *record, proven int64) {
	var id [8]byte
	binary.BigEndian.PutUint64(id[:], segmentID(t.head.identity.Salt, t.head.number))
	for at := from; at+recordMin <= int64(len(t.data)); at += recordAlign {
		if !bytes.Equal(t.data[at+8:at+16], id[:]) {
			continue
		}
		if r, _, ok := parse(t.data[at:]); ok {
			if first == nil {
				first = &r
			}
			proven = max(proven, int64(r.synced))
		}
	}
	return first, proven
}

// tornBytes returns the size of an incomplete write after the end of the log, without the sync mark and the zeros at its end.
func (t *tail) tornBytes() int64 {
	rest := t.data[t.end:]
	at := roundUp(t.end, t.page)
	if at+recordMin <= int64(len(t.data)) {
		r, _, ok := parse(t.data[at:])
		if ok && r.kind == recordMark && r.segment == segmentID(t.head.identity.Salt, t.head.number) {
			rest = bytes.Clone(rest)
			clear(rest[at-t.end : at-t.end+recordMin])
		}
	}
	return int64(len(bytes.TrimRight(rest, "\x00")))
}
