package wal

import (
	"errors"
	"fmt"
	"path/filepath"

	"raftlab/node/storage/vfs"
	"raftlab/raft"
)

// Recovered is the state that Open has read from the log and made durable.
type Recovered struct {
	Identity  Identity
	HardState raft.HardState
	Base      Position // the entry before Entries[0]; zero if the log begins with entry 1
	Entries   []raft.Entry
	// Torn is the number of bytes of an unfinished write that Open removed after the last complete batch.
	Torn int64
	// Foreign has the names of files in the directory that do not belong to the node, such as a backup.
	Foreign []string
}

// Open locks the directory and reads the whole log. If a crash has interrupted the last write, Open removes the incomplete batch.
// If durable data is damaged, Open returns a *CorruptError and changes nothing. If the directory has no log, Open returns
// ErrNotExist.
func Open(fsys vfs.FS, dir string, sizes Sizes) (*Log, Recovered, error) {
	if _, err := find(fsys, dir); err != nil {
		return nil, Recovered{}, err
	}
	lock, err := lockDirectory(fsys, dir)
	if err != nil {
		return nil, Recovered{}, err
	}
	l := &Log{fs: fsys, dir: dir, sizes: sizes.withDefaults(), lock: lock}
	recovered, err := l.recover()
	if err != nil {
		if l.file != nil {
			err = errors.Join(err, l.file.Close())
		}
		return nil, Recovered{}, errors.Join(err, lock.Close())
	}
	return l, recovered, nil
}

// recover changes no file before it has read the whole log, so that a damaged log stays as it is.
func (l *Log) recover() (Recovered, error) {
	found, err := list(l.fs, l.dir)
	if err != nil {
		return Recovered{}, err
	}
	s := scan{page: l.sizes.page}
	tail, err := s.readDirectory(l.fs, l.dir, found.segments)
	if err != nil {
		return Recovered{}, err
	}
	l.head, l.prev = tail.head, tail.prev
	l.head.identity = s.identity
	l.base, l.last, l.state = s.base, s.last, s.state
	l.begins, l.oldest = s.begins, found.segments[0]
	l.firstKept.Store(s.begins[0].number)
	l.end, l.synced, l.filled = tail.end, tail.end, int64(len(tail.data))
	if l.file, err = l.fs.OpenWrite(filepath.Join(l.dir, segmentName(tail.head.number))); err != nil {
		return Recovered{}, fmt.Errorf("wal: open segment: %w", err)
	}
	if err := l.repair(tail, found); err != nil {
		return Recovered{}, fmt.Errorf("wal: repair %s: %w", l.dir, err)
	}
	return Recovered{Identity: s.identity, HardState: s.state, Base: s.base, Entries: s.entries, Torn: tail.tornBytes(), Foreign: found.foreign}, nil
}

// repair makes all recovered records durable. Some of them may never have been fsynced, because the process was killed. If an
// fsync has failed before, a new fsync alone may not write them, because the kernel treats their pages as written. Therefore
// repair writes the records again.
func (l *Log) repair(t tail, found listing) error {
	if t.proven < t.end {
		if _, err := l.file.WriteAt(t.data[t.proven:t.end], t.proven); err != nil {
			return err
		}
	}
	if t.tornBytes() > 0 {
		if _, err := l.file.WriteAt(make([]byte, int64(len(t.data))-t.end), t.end); err != nil {
			return err
		}
	}
	if err := l.file.Sync(); err != nil {
		return err
	}
	if t.unsealed != nil {
		if err := l.sealOld(*t.unsealed, t); err != nil {
			return err
		}
	}
	if err := removeTemps(l.fs, l.dir, found); err != nil {
		return err
	}
	if err := l.fs.SyncDir(l.dir); err != nil {
		return err
	}
	if err := l.RemoveDropped(); err != nil {
		return err
	}
	return l.writeMark()
}

// sealOld writes the missing seal record at the end of the file `old`. The record is missing if the log crashed after it
// created the next file, but before it sealed the old one. The seal record proves that the next file exists. The
// directory entry of the next file must therefore be durable before the seal record is written.
func (l *Log) sealOld(old segmentHead, t tail) error {
	if err := l.fs.SyncDir(l.dir); err != nil {
		return err
	}
	f, err := l.fs.OpenWrite(filepath.Join(l.dir, segmentName(old.number)))
	if err != nil {
		return err
	}
	end := int64(t.head.prevEnd)
	if _, err := f.WriteAt(seal(old, end, t.headPrev, t.head.last), end); err != nil {
		return errors.Join(err, f.Close())
	}
	return errors.Join(f.Sync(), f.Close())
}
