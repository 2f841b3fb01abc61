package storage

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"raftlab/node/internal/lineage"
	"raftlab/node/internal/snapshot"
	"raftlab/node/internal/wal"
	"raftlab/node/storage/vfs"
	"raftlab/raft"
)

// RestoreBackup creates the data directory of a new node from a backup, which may be a pipe. The node becomes the only member of a new
// cluster. RestoreBackup returns the id of this cluster, which it derives from the random number id.Cluster; see lineage.SuccessorID. It
// checks the whole backup before it writes any data. If this check fails, RestoreBackup leaves the directory as it was.
//
// If a crash interrupts RestoreBackup, a node refuses to start on the directory, and RestoreBackup may be called again.
//
// The log of the new cluster continues at an index above those of all earlier clusters; see indexAhead.
func RestoreBackup(fsys vfs.FS, dir string, id wal.Identity, backup io.Reader, machine Renumberer) (raft.Snapshot, raft.ClusterID, error) {
	s, err := restore(fsys, dir, &id, backup, machine)
	return s, id.Cluster, err
}

// firstIndex is indexAhead for the clock of this machine.
func firstIndex(last raft.Index) raft.Index { return indexAhead(last, time.Now()) }

// indexAhead returns the index at which a new cluster continues if its data ends at the index `last`. The old cluster may have gone on, and
// its clients still have the indexes of these entries, as ETags and in Idempotency-Since. If the new cluster used these indexes again, it
// would take an old ETag for the version of another value. The same holds for a cluster that was made from the same data before. The index
// is therefore the time in microseconds, because no cluster writes a million entries per second. JSON numbers are exact up to 2^53, which
// this time reaches in the year 2255.
//
// If the clock is behind the data, or was never set, the index is at least indexStep above the data. It still advances with the clock, so
// that two clusters from the same data begin at different indexes.
func indexAhead(last raft.Index, now time.Time) raft.Index {
	clock := raft.Index(max(now.UnixMicro(), 0))
	if clock > max(last, indexStep) {
		return clock
	}
	return (last/indexStep+2)*indexStep + clock%indexStep
}

const indexStep = 1_000_000_000_000

// Renumberer is a StateMachine that can continue with a higher index.
type Renumberer interface {
	StateMachine
	// SkipTo makes the entry after `index` the next entry to apply.
	SkipTo(index raft.Index)
	// Freeze returns a function that writes the state; see node.StateMachine.
	Freeze() func(io.Writer) error
}

// restore creates the data directory, and replaces id.Cluster with the id of the new cluster.
func restore(fsys vfs.FS, dir string, id *wal.Identity, backup io.Reader, machine Renumberer) (s raft.Snapshot, err error) {
	if err := checkEmpty(fsys, dir); err != nil {
		return s, err
	}
	lock, created, err := reserve(fsys, dir)
	if err != nil {
		return s, err
	}
	defer func() { err = errors.Join(err, lock.Close()) }()
	s, err = LoadBackup(backup, machine)
	if err != nil {
		for _, name := range created {
			_ = fsys.Remove(name) // ignore the error: Remove fails if a starting node has created a file in the directory
		}
		return s, err
	}
	first, origin := s, snapshot.OriginOf(s)
	id.Cluster = lineage.SuccessorID(origin.Cluster, id.Cluster)
	first.Index = firstIndex(s.Index)
	machine.SkipTo(first.Index)

	old := lineage.Succession{Old: origin.Cluster, New: id.Cluster, Members: s.Configuration, Address: id.Address, First: first.Index}
	s.Configuration, s.ConfigurationIndex = soleMember(id.ID, id.Address), s.Index
	first.Configuration, first.ConfigurationIndex = s.Configuration, first.Index
	return s, create(fsys, dir, *id, old, origin, first, machine.Freeze())
}

// LoadBackup checks a whole backup, and replaces the state of the machine with it. It writes no file.
func LoadBackup(backup io.Reader, machine StateMachine) (raft.Snapshot, error) {
	return snapshot.Decode(backup, func(s raft.Snapshot, state io.Reader) error { return load(machine, s, state) })
}

// reserve takes the lock that a running node holds, so that no node can start before the end of RestoreBackup. It also creates the file
// wal.UnfinishedRestore. While this file exists, no node starts on the directory, even after a crash. `created` lists the new files and
// directories in the order in which they can be removed. After an interrupted RestoreBackup, `created` is empty.
func reserve(fsys vfs.FS, dir string) (lock io.Closer, created []string, err error) {
	snapshots := filepath.Join(dir, wal.SnapshotDir)
	mark := filepath.Join(snapshots, wal.UnfinishedRestore)
	if _, err := fsys.List(snapshots); errors.Is(err, fs.ErrNotExist) {
		created = []string{mark, snapshots, filepath.Join(dir, wal.LockName)}
	}
	if _, err := fsys.List(dir); errors.Is(err, fs.ErrNotExist) {
		created = append(created, dir)
	}
	if err := fsys.MkdirAll(snapshots); err != nil {
		return nil, nil, err
	}
	if lock, err = wal.Lock(fsys, dir); err != nil {
		return nil, nil, err
	}
	err = checkEmpty(fsys, dir) // check again: a node can have created a log after the first check
	if err == nil {
		err = createEmpty(fsys, mark)
	}
	if err == nil {
		err = fsys.SyncDir(snapshots)
	}
	if err != nil {
		return nil, nil, errors.Join(err, lock.Close())
	}
	return lock, created, nil
}

// createEmpty creates an empty file, unless the file exists.
func createEmpty(fsys vfs.FS, name string) error {
	f, err := fsys.Create(name)
	if errors.Is(err, fs.ErrExist) {
		return nil
	}
	if err != nil {
		return err
	}
	return f.Close()
}

// checkEmpty returns ErrNotEmpty if the directory has data, unless the data comes from an interrupted RestoreBackup.
func checkEmpty(fsys vfs.FS, dir string) error {
	names, err := fsys.List(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	unfinished, err := isUnfinished(fsys, dir)
	if err != nil {
		return err
	}
	for _, name := range names {
		switch {
		case name == "lost+found" || name == wal.LockName || name == wal.FoundName: // every ext4 volume has the directory lost+found
		case name == wal.SnapshotDir && unfinished:
		case unfinished && !strings.HasSuffix(name, ".wal"): // the temporary file of the log
		default:
			return fmt.Errorf("%w: it contains %s", ErrNotEmpty, name)
		}
	}
	return nil
}

// isUnfinished reports whether Restore was interrupted. The snapshot directory is then empty or contains the file
// wal.UnfinishedRestore.
func isUnfinished(fsys vfs.FS, dir string) (bool, error) {
	names, err := fsys.List(filepath.Join(dir, wal.SnapshotDir))
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	if slices.Contains(names, wal.UnfinishedRestore) {
		return true, nil
	}
	return len(names) == 0, err
}

// create writes the snapshot and then the log. At the end, create deletes the file wal.UnfinishedRestore, so that a node can start.
func create(fsys vfs.FS, dir string, id wal.Identity, old lineage.Succession, origin snapshot.Origin, s raft.Snapshot, write func(io.Writer) error) error {
	snapshots := filepath.Join(dir, wal.SnapshotDir)
	if err := removeOthers(fsys, snapshots); err != nil {
		return err
	}
	if err := lineage.WriteLevel(fsys, snapshots, origin.Level); err != nil {
		return err
	}
	if origin.Guarded {
		err := lineage.WriteGuarded(fsys, snapshots)
		if err != nil {
			return err
		}
	}
	if err := errors.Join(old.Write(fsys, snapshots), writeSnapshot(fsys, snapshots, s, write)); err != nil {
		return err
	}
	if err := wal.CreateAfter(fsys, dir, id, raft.HardState{Term: s.Term}, wal.Position{Index: s.Index, Term: s.Term}); err != nil {
		return err
	}
	return errors.Join(fsys.Remove(filepath.Join(snapshots, wal.UnfinishedRestore)), fsys.SyncDir(snapshots))
}

// removeOthers deletes the files of an interrupted RestoreBackup, except wal.UnfinishedRestore.
func removeOthers(fsys vfs.FS, snapshots string) error {
	names, err := fsys.List(snapshots)
	for _, name := range names {
		if name != wal.UnfinishedRestore {
			err = errors.Join(err, fsys.Remove(filepath.Join(snapshots, name)))
		}
	}
	return err
}

// writeSnapshot creates a snapshot with the given state.
func writeSnapshot(fsys vfs.FS, snapshots string, s raft.Snapshot, write func(io.Writer) error) error {
	store, err := snapshot.Open(fsys, snapshots)
	if err != nil {
		return err
	}
	w, err := store.Create(s)
	if err != nil {
		return err
	}
	defer w.Abort()
	if err := write(w); err != nil {
		return err
	}
	return w.Commit()
}
