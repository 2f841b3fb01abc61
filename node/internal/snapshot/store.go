// Package snapshot stores snapshots of the state machine in a directory.
//
// The node writes its own snapshots with Take. A snapshot from another node needs two steps: Stage stores it under a temporary
// name, and Publish makes it the latest snapshot when Raft has accepted it. Open deletes snapshots that were not published.
//
// A Store removes older snapshots only when the new one is durable, so a crash loses at most a snapshot that was not complete. A
// Store removes a damaged snapshot only when the node has taken the same snapshot again.
package snapshot

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"

	"raftlab/node/storage/vfs"
	"raftlab/raft"
)

var (
	// ErrNotExist means that the store does not have the snapshot, or has removed it.
	ErrNotExist = errors.New("snapshot: no such snapshot")
	ErrOlder    = errors.New("snapshot: the store already has a newer snapshot")
	// ErrDamaged means that the bytes of a snapshot are wrong or incomplete.
	ErrDamaged = errors.New("snapshot: damaged")
	// ErrUnreadable means that the disk returned an error while a snapshot was read.
	ErrUnreadable = errors.New("snapshot: cannot read")
	// ErrClosed means that a Writer was used after Commit or Abort.
	ErrClosed = errors.New("snapshot: writer is closed")
)

const (
	suffix     = ".snap"
	tempSuffix = ".tmp"
)

// Store has the snapshots of one node. A Store is safe for concurrent use. The lock of the log keeps other processes out of the
// data directory.
type Store struct {
	fs  vfs.FS
	dir string

	mu      sync.Mutex
	kept    []*kept           // sorted by index, then by term
	staged  map[string]staged // received snapshots that are not published yet, by the file name that Publish gives them
	created uint64            // number of temporary files so far, used in their names
	reserve reserve
}

// staged is a snapshot from another node that is not published yet.
type staged struct {
	temp  string
	times int // number of calls of Stage minus the number of calls of Discard
}

// kept is a durable snapshot in the store.
type kept struct {
	snapshot raft.Snapshot
	name     string
	readers  int
	unread   error // the reason why the header of the snapshot cannot be read, or nil
}

// fileName returns the file name of a snapshot. Newer snapshots have later names in alphabetic order.
func fileName(s raft.Snapshot) string {
	return fmt.Sprintf("%016x-%016x%s", uint64(s.Index), uint64(s.Term), suffix)
}

func parseName(n string) (raft.Snapshot, bool) {
	index, term, ok := strings.Cut(strings.TrimSuffix(n, suffix), "-")
	i, err1 := strconv.ParseUint(index, 16, 64)
	t, err2 := strconv.ParseUint(term, 16, 64)
	s := raft.Snapshot{Index: raft.Index(i), Term: raft.Term(t)}
	return s, ok && errors.Join(err1, err2) == nil && fileName(s) == n
}

// Open creates the directory if it does not exist, removes unfinished snapshots, and reads the headers of the complete ones. Open
// ignores files that are not snapshots. Open fails if the header of the newest snapshot cannot be read.
func Open(fsys vfs.FS, dir string) (*Store, error) {
	if err := fsys.MkdirAll(dir); err != nil {
		return nil, fmt.Errorf("snapshot: create directory: %w", err)
	}
	names, err := fsys.List(dir)
	if err != nil {
		return nil, fmt.Errorf("snapshot: list directory: %w", err)
	}
	st := &Store{fs: fsys, dir: dir, staged: map[string]staged{}}
	for _, n := range names {
		if strings.HasSuffix(n, suffix+tempSuffix) {
			if err := fsys.Remove(filepath.Join(dir, n)); err != nil {
				return nil, fmt.Errorf("snapshot: remove an unfinished snapshot: %w", err)
			}
			continue
		}
		s, ok := parseName(n)
		if !ok {
			continue
		}
		k := &kept{snapshot: s, name: n}
		k.snapshot, k.unread = st.header(n, s)
		st.kept = append(st.kept, k)
	}
	// If the process was killed after it renamed a snapshot, a power loss could still remove the new name. This fsync makes the name
	// durable.
	if err := fsys.SyncDir(dir); err != nil {
		return nil, fmt.Errorf("snapshot: sync directory: %w", err)
	}
	if n := len(st.kept); n > 0 && st.kept[n-1].unread != nil {
		return nil, st.kept[n-1].unread
	}
	return st, nil
}

// Empty removes all snapshots from a directory.
func Empty(fsys vfs.FS, dir string) error {
	names, err := fsys.List(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	for _, n := range names {
		if _, ok := parseName(n); ok {
			err = errors.Join(err, fsys.Remove(filepath.Join(dir, n)))
		}
	}
	return err
}

// Newest returns the index and the term of the newest snapshot in a directory, or zeros if there is none. Newest reads only file
// names and changes nothing, so a node may use the directory at the same time.
func Newest(fsys vfs.FS, dir string) (newest raft.Snapshot, err error) {
	names, err := fsys.List(dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return newest, fmt.Errorf("snapshot: list directory: %w", err)
	}
	for _, n := range names { // sorted, so the newest snapshot is the last one
		if s, ok := parseName(n); ok {
			newest = s
		}
	}
	return newest, nil
}

// header reads the header of the file `n`. `s` is the snapshot according to the name of the file.
func (st *Store) header(n string, s raft.Snapshot) (raft.Snapshot, error) {
	f, size, err := st.open(n)
	if err != nil {
		return s, err
	}
	d := decoder{r: io.NewSectionReader(f, 0, size)}
	err = d.header()
	if err == nil && fileName(d.snapshot) != n {
		err = d.damaged("the file has the header of snapshot %s", fileName(d.snapshot))
	}
	if err = errors.Join(st.explain(n, err), f.Close()); err != nil {
		return s, err
	}
	return d.snapshot, nil
}

func (st *Store) open(n string) (vfs.File, int64, error) {
	f, err := st.fs.Open(filepath.Join(st.dir, n))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, 0, fmt.Errorf("%w: %s", ErrNotExist, filepath.Join(st.dir, n))
	}
	if err != nil {
		return nil, 0, fmt.Errorf("snapshot: open: %w", err)
	}
	size, err := f.Size()
	if err != nil {
		return nil, 0, errors.Join(fmt.Errorf("snapshot: %s: %w", n, err), f.Close())
	}
	return f, size, nil
}

// explain adds advice to an error about a damaged file.
func (st *Store) explain(n string, err error) error {
	var d *damage
	if !errors.As(err, &d) {
		return err
	}
	path := filepath.Join(st.dir, n)
	if d.err != nil {
		return fmt.Errorf("%w %s %w", ErrUnreadable, path, err)
	}
	return fmt.Errorf("%w: %s %w; nothing was changed. The log may lack the entries that the snapshot covers, so this node's "+
		"state cannot be restored: keep the directory for inspection, remove the node from the cluster, and rejoin it as a new node with an empty directory",
		ErrDamaged, path, err)
}

// Latest returns the newest snapshot, or false if there is none.
func (st *Store) Latest() (raft.Snapshot, bool) {
	st.mu.Lock()
	defer st.mu.Unlock()
	if len(st.kept) == 0 {
		return raft.Snapshot{}, false
	}
	return st.kept[len(st.kept)-1].snapshot, true
}

// refuseOlder returns ErrOlder if the store has a newer snapshot than s. The caller must hold st.mu.
func (st *Store) refuseOlder(s raft.Snapshot) error {
	if n := len(st.kept); n > 0 && st.kept[n-1].snapshot.Index > s.Index {
		return fmt.Errorf("%w: it ends at entry %d, and the refused snapshot ends at entry %d", ErrOlder, st.kept[n-1].snapshot.Index, s.Index)
	}
	return nil
}

// publish gives a durable file its final name, then removes older snapshots.
func (st *Store) publish(temp string, s raft.Snapshot) error {
	st.mu.Lock()
	defer st.mu.Unlock()
	if err := st.refuseOlder(s); err != nil {
		return err
	}
	n := fileName(s)
	if err := st.fs.Rename(filepath.Join(st.dir, temp), filepath.Join(st.dir, n)); err != nil {
		return fmt.Errorf("snapshot: rename: %w", err)
	}
	if err := st.fs.SyncDir(st.dir); err != nil {
		return fmt.Errorf("snapshot: sync directory: %w", err)
	}
	if temp == st.reserve.overwritten {
		st.reserve.overwritten = ""
	}
	if i := slices.IndexFunc(st.kept, func(k *kept) bool { return k.name == n }); i >= 0 {
		st.kept[i].snapshot, st.kept[i].unread = s, nil
	} else {
		st.kept = append(st.kept, &kept{snapshot: s, name: n})
	}
	st.prune()
	return nil
}

// Publish makes a staged snapshot the latest one, and makes this change durable. If the snapshot is already the latest, Publish
// returns nil.
func (st *Store) Publish(s raft.Snapshot) error {
	st.mu.Lock()
	received, ok := st.staged[fileName(s)]
	delete(st.staged, fileName(s))
	published := len(st.kept) > 0 && st.kept[len(st.kept)-1].name == fileName(s)
	st.mu.Unlock()
	switch {
	case ok:
		return st.publish(received.temp, s)
	case published:
		return nil
	}
	return fmt.Errorf("%w: no staged snapshot ends at entry %d of term %d", ErrNotExist, s.Index, s.Term)
}

// Discard cancels one call of Stage. After two calls of Stage for the same snapshot, the first call of Discard keeps the file:
// Raft may have accepted the snapshot, and the node may still publish it.
func (st *Store) Discard(s raft.Snapshot) {
	st.mu.Lock()
	defer st.mu.Unlock()
	received, ok := st.staged[fileName(s)]
	if received.times--; received.times > 0 {
		st.staged[fileName(s)] = received
		return
	}
	delete(st.staged, fileName(s))
	if ok {
		_ = st.dispose(received.temp)
	}
}

// prune removes all snapshots except the latest one, those with an active reader, and those with an unreadable header. If a file
// cannot be removed, the next call of prune tries again. The caller must hold st.mu.
func (st *Store) prune() {
	last := len(st.kept) - 1
	st.kept = slices.DeleteFunc(st.kept, func(k *kept) bool {
		if k == st.kept[last] || k.readers > 0 || k.unread != nil {
			return false
		}
		err := st.dispose(k.name)
		return err == nil || errors.Is(err, fs.ErrNotExist)
	})
}

// hold prevents the removal of a snapshot until the call of release.
func (st *Store) hold(s raft.Snapshot) (*kept, error) {
	st.mu.Lock()
	defer st.mu.Unlock()
	for _, k := range st.kept {
		if k.name == fileName(s) {
			k.readers++
			return k, nil
		}
	}
	return nil, fmt.Errorf("%w: no snapshot ends at entry %d of term %d", ErrNotExist, s.Index, s.Term)
}

func (st *Store) release(k *kept) {
	st.mu.Lock()
	defer st.mu.Unlock()
	k.readers--
	st.prune()
}

// sameSnapshot reports whether two snapshots describe the same state and configuration.
func sameSnapshot(a, b raft.Snapshot) bool {
	x, err1 := appendHeader(nil, a)
	y, err2 := appendHeader(nil, b)
	return errors.Join(err1, err2) == nil && bytes.Equal(x, y)
}
