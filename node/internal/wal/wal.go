package wal

import (
	"cmp"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"strings"
	"sync/atomic"

	"raftlab/node/storage/vfs"
	"raftlab/raft"
)

// Identity names the node that owns a log. ID, Address and Salt never change after Create.
type Identity struct {
	ID      raft.ID
	Cluster raft.ClusterID // zero while the node has not joined a cluster
	Address string         // address of the node when the log was created
	// Salt is a random number in every record, so that no client can store a value that looks like a record. If Salt is zero,
	// Create draws one. Only the simulator sets Salt.
	Salt uint64
}

type Position struct {
	Index raft.Index
	Term  raft.Term
}

// Sizes are the sizes of a log's files in bytes. Zero selects the default, which the comments give in brackets. Each Open may use
// other sizes. The simulator uses small sizes, so that the log often begins a new file.
type Sizes struct {
	Segment int64 // the log begins a new file when the active one has this size [16 MiB]
	// The log extends a file with Chunk bytes of zeros at a time, rounded up to a multiple of 4096 [1 MiB]. Records later replace
	// the zeros. The size of the file then does not change, so fdatasync takes 0.24 ms instead of 0.34 ms. Writing 1 MiB of zeros
	// delays a commit by 3 ms. Writing a whole file of zeros would delay it by 40 ms.
	Chunk int64
	page  int64 // the sync mark begins at a multiple of this size, so it never shares a sector with the last batch [pageSize]
}

const pageSize = 4096

func (s Sizes) withDefaults() Sizes {
	s.page = cmp.Or(s.page, pageSize)
	return Sizes{Segment: cmp.Or(s.Segment, 16<<20), Chunk: roundUp(cmp.Or(s.Chunk, 1<<20), s.page), page: s.page}
}

const (
	maxBuffered = 1 << 30 // bytes that may be appended between two calls of Sync
	// maxFile is the largest size of a log file, because records store offsets in 32 bits. A file becomes much larger than
	// Sizes.Segment only while the disk has no space for a new file.
	maxFile = 3 << 30
)

// Log is an open log. Only one goroutine may use a Log, except for RemoveDropped.
//
// After a failed write or fsync, the content of the disk is unknown ("Can applications recover from fsync failures?", ATC 2020).
// Every method of Log then returns the same error, until the log is opened again. After ErrFull the log can still be used.
type Log struct {
	fs    vfs.FS
	dir   string
	sizes Sizes
	lock  *directoryLock

	file   vfs.File    // the active file, which takes new records
	head   segmentHead // header of the active file
	end    int64       // offset after the last written record
	synced int64       // the file is durable up to this offset
	filled int64       // size of the file: records, then zeros
	mark   int64       // offset of the sync mark (see writeMark), or zero
	loose  bool        // the sync mark may not be durable yet

	buf    []byte // appended records that are not written yet
	prev   uint32 // CRC of the last appended record
	base   Position
	last   Position
	state  raft.HardState
	begins begins // the files that the log needs, the active file last
	oldest uint64 // number of the oldest file that may still exist; only RemoveDropped uses it
	// joined: the next batch must contain a cluster record, because SetCluster was called. emptied: the next batch must contain
	// a reset record, because Reset was called.
	joined, emptied bool
	failure         error // if not nil, every method returns this error

	firstKept      atomic.Uint64 // the files before this one may be removed
	isDeferring    bool          // see DeferHousekeeping
	rotationSynced func()        // likewise
}

// Create makes an empty log in a new or empty directory and opens it. The log is durable when Create returns.
func Create(fsys vfs.FS, dir string, id Identity, sizes Sizes) (*Log, error) {
	if err := id.complete(); err != nil {
		return nil, err
	}
	if err := fsys.MkdirAll(dir); err != nil {
		return nil, fmt.Errorf("wal: create directory: %w", err)
	}
	if err := checkNew(fsys, dir); err != nil {
		return nil, err
	}
	lock, err := lockDirectory(fsys, dir)
	if err != nil {
		return nil, err
	}
	l := &Log{fs: fsys, dir: dir, sizes: sizes.withDefaults(), lock: lock}
	err = checkNew(fsys, dir) // check again: another process can have created a log after the first check
	if err == nil {
		err = l.createFirst(segmentHead{identity: id})
	}
	if err != nil {
		return nil, errors.Join(err, lock.Close())
	}
	return l, nil
}

// checkNew returns an error if the directory has a log or other files that prevent a new log.
func checkNew(fsys vfs.FS, dir string) error {
	_, err := find(fsys, dir)
	if err == nil {
		return fmt.Errorf("%w: %s", ErrExist, dir)
	}
	if errors.Is(err, ErrNotExist) {
		return nil
	}
	return err
}

// complete checks the identity of a new log, and draws a salt if it has none.
func (id *Identity) complete() error {
	if id.ID == 0 || len(id.Address) > 1024 {
		return fmt.Errorf("wal: create: the id must not be zero, and the address must have at most 1024 bytes, got id %v and address %.40q", id.ID, id.Address)
	}
	for id.Salt == 0 {
		var b [8]byte
		rand.Read(b[:]) // never fails (crypto/rand, Go 1.24)
		id.Salt = binary.BigEndian.Uint64(b[:])
	}
	return nil
}

// createFirst creates the first file. The parameter head contains the state with which the log begins. The caller must hold the lock.
func (l *Log) createFirst(head segmentHead) error {
	found, err := list(l.fs, l.dir)
	if err != nil {
		return err
	}
	if err := removeTemps(l.fs, l.dir, found); err != nil {
		return err
	}
	head.number, head.prealloc = 1, uint32(l.sizes.Chunk)
	l.head, l.state, l.base, l.last = head, head.state, head.last, head.last
	l.file, l.end, l.prev, err = createSegment(l.fs, l.dir, &l.head, 0, l.noteSync)
	l.synced, l.filled = l.end, int64(l.head.prealloc)
	l.begins, l.oldest = begins{{number: 1, base: l.base}}, 1
	return err
}

type listing struct {
	segments []uint64 // file numbers, ascending
	temps    []string // names of files that a crash left unfinished
	foreign  []string // names of other files, which the log ignores
}

// find lists the files of an existing log. find returns ErrNotExist if there is none.
func find(fsys vfs.FS, dir string) (listing, error) {
	found, err := list(fsys, dir)
	if err == nil && len(found.segments) == 0 && len(found.foreign) > 0 { // the directory may belong to another program
		return found, fmt.Errorf("%w: %s", ErrForeign, filepath.Join(dir, found.foreign[0]))
	}
	if err == nil && len(found.segments) == 0 {
		if err = checkOrphaned(fsys, dir); err == nil {
			err = fs.ErrNotExist
		}
	}
	if errors.Is(err, fs.ErrNotExist) {
		err = fmt.Errorf("%w: %s", ErrNotExist, dir)
	}
	return found, err
}

func list(fsys vfs.FS, dir string) (listing, error) {
	names, err := fsys.List(dir)
	if err != nil {
		return listing{}, fmt.Errorf("wal: list directory: %w", err)
	}
	var found listing
	for _, name := range names {
		switch n := segmentNumber(name); {
		case n != 0:
			found.segments = append(found.segments, n) // in order, because the names are sorted
		case segmentNumber(strings.TrimSuffix(name, tempSuffix)+segmentSuffix) != 0:
			found.temps = append(found.temps, name)
		case name == LockName || name == SnapshotDir || name == FoundName || name == "lost+found": // lost+found is in the root of every ext4 volume
		case mayBeOurs(name):
			return listing{}, &suspectError{dir, name}
		default:
			found.foreign = append(found.foreign, name)
		}
	}
	return found, nil
}

// FoundName is the name of the file in which raftd stores the addresses of other nodes before the directory has a log.
const FoundName = "found-nodes"

// RemovedName is the name of an empty file in the directory of a removed node while its data is being deleted. Open refuses such a
// directory, so a node never starts on a partly deleted directory.
const RemovedName = "removed-node"

// mayBeOurs reports whether an unknown file may have data of this node, for example because an operator has renamed a file of the log.
func mayBeOurs(name string) bool {
	name = strings.ToLower(name)
	return name == RemovedName || strings.Contains(name, segmentSuffix) || strings.HasPrefix(name, "snapshot") && !strings.HasSuffix(name, ".backup")
}

func removeTemps(fsys vfs.FS, dir string, found listing) error {
	for _, name := range found.temps {
		if err := fsys.Remove(filepath.Join(dir, name)); err != nil {
			return fmt.Errorf("wal: remove unfinished segment: %w", err)
		}
	}
	return nil
}

func (l *Log) Identity() Identity { return l.head.identity }

// Append adds one batch: entries, and a new term and vote if hs is not nil. If the log already has entries with these or higher
// indexes, the new entries replace them. The batch is durable after Sync. A crash before Sync leaves either the whole batch or no
// part of it. If Append refuses invalid entries, the log does not change.
func (l *Log) Append(hs *raft.HardState, entries []raft.Entry) error {
	if l.failure != nil {
		return l.failure
	}
	if err := l.check(entries); err != nil {
		return err
	}
	state := hs != nil && *hs != l.state
	if !state && len(entries) == 0 {
		return nil // the next Sync writes the records of SetCluster and Reset, if there are any
	}
	l.addCluster(true)
	l.addReset(true)
	if state {
		var vote [8]byte
		binary.BigEndian.PutUint64(vote[:], uint64(hs.Vote))
		l.add(record{kind: recordState, more: len(entries) > 0, term: uint64(hs.Term), index: uint64(l.last.Index), payload: vote[:]})
		l.state = *hs
	}
	if len(entries) > 0 && entries[0].Index <= l.last.Index {
		l.add(record{kind: recordTruncate, more: true, index: uint64(entries[0].Index - 1)})
		l.begins.cutAt(entries[0].Index - 1)
	}
	for i, e := range entries {
		l.add(record{kind: recordEntry, more: i < len(entries)-1, entry: uint8(e.Type),
			term: uint64(e.Term), index: uint64(e.Index), payload: e.Data})
		l.last = Position{Index: e.Index, Term: e.Term}
	}
	return nil
}

// check returns an error if the entries would leave a gap in the log, or are too large.
func (l *Log) check(entries []raft.Entry) error {
	size := len(l.buf)
	for i, e := range entries {
		switch {
		case i == 0 && (e.Index > l.last.Index+1 || e.Index <= l.base.Index):
			return fmt.Errorf("wal: cannot append entry %d to a log of entries %d to %d", e.Index, l.base.Index+1, l.last.Index)
		case i > 0 && e.Index != entries[i-1].Index+1:
			return fmt.Errorf("wal: cannot append entry %d directly after entry %d", e.Index, entries[i-1].Index)
		case e.Type > raft.EntryConfiguration:
			return fmt.Errorf("wal: entry %d has type %d, which Open would refuse", e.Index, e.Type)
		case len(e.Data) > maxPayload:
			return fmt.Errorf("wal: entry %d has %d bytes, more than %d", e.Index, len(e.Data), maxPayload)
		}
		size += recordSize(len(e.Data))
	}
	if size > maxBuffered || l.end+int64(size) > maxFile {
		return fmt.Errorf("wal: cannot append: the unwritten batches would have %d bytes, and the file has %d; the limits are %d bytes between two calls of Sync, and %d bytes in a file", size, l.end, maxBuffered, maxFile)
	}
	return nil
}

// SetCluster records the cluster that the node has joined. The cluster id becomes a part of the next batch.
func (l *Log) SetCluster(id raft.ClusterID) error {
	switch {
	case l.failure != nil:
		return l.failure
	case id == l.head.identity.Cluster:
		return nil
	case l.head.identity.Cluster != 0:
		return fmt.Errorf("%w: the log is in cluster %v and cannot move to cluster %v", ErrOtherCluster, l.head.identity.Cluster, id)
	}
	l.head.identity.Cluster, l.joined = id, true
	return nil
}

func (l *Log) addCluster(more bool) {
	if !l.joined {
		return
	}
	var b [8]byte
	binary.BigEndian.PutUint64(b[:], uint64(l.head.identity.Cluster))
	l.add(record{kind: recordCluster, more: more, index: uint64(l.last.Index), payload: b[:]})
	l.joined = false
}

// add appends a record to the buffer. Each record contains the CRC of the previous one.
func (l *Log) add(r record) {
	r.segment = segmentID(l.head.identity.Salt, l.head.number)
	r.prev, r.synced = l.prev, uint32(l.synced)
	l.buf, l.prev = r.append(l.buf)
}
