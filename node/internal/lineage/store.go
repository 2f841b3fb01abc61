package lineage

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"raftlab/node/internal/format"
	"raftlab/node/storage/vfs"
	"raftlab/raft"
)

// The lineage file is in the snapshot directory, because older releases refuse unknown files in the directory of the log.
const fileName = "lineage.json"

// A record is the content of the lineage file.
type record struct {
	// File is the vfs.Identity of the lineage file. If the file has another identity at the next start, the directory was copied.
	File     string         `json:"file"`
	Cluster  raft.ClusterID `json:"cluster,omitempty"`
	Outdated string         `json:"outdated,omitempty"` // why another member refused this directory
	// Unannounced is true until the node connects to another member after its start. Nobody knows the newest start id then, so the next
	// start replaces it. Otherwise, a node that restarts alone again and again would drop the start ids that the other members know.
	Unannounced bool `json:"unannounced,omitempty"`
	Lineage
}

// isOf reports whether the record belongs to the given cluster. The record of a node that has not joined yet belongs to any cluster.
func (r *record) isOf(cluster raft.ClusterID) bool { return r.Cluster == 0 || r.Cluster == cluster }

// Store keeps the Lineage of a node in a file: the start ids of this node, and the newest start id of each other member. A Store is
// safe for concurrent use.
type Store struct {
	// Lend frees reserved disk space for one small file. The Store calls it if the disk is full. Change Lend only before the node starts.
	Lend func() error

	fs          vfs.FS
	dir         string
	atStart     LogEnd // the end of the log when this node started
	predecessor atomic.Pointer[Predecessor]
	guarded     atomic.Bool // see guardedName

	mu     sync.Mutex
	record record
	level  format.Level // see levelName
	memory int64        // Announcement.StateBytesMax
	// undurable is the reason why the newest start id could not be written to the file, or nil. The node must not announce a
	// start id that is not in the file: the other members would store it, and refuse the node after its next restart.
	undurable atomic.Pointer[error]
	// announced is nil until the node may connect, and then the text of Announce. A connection must not wait for mu, which every write holds.
	announced atomic.Pointer[string]
}

// Open reads the lineage from the snapshot directory dir and adds the given start id. `cluster` and `atStart` are the cluster id
// and the end of the node's log. Open begins an empty lineage if the file is missing or belongs to another cluster.
//
// If the start id cannot be written, for example because the disk is full, Open still succeeds. Undurable then returns the
// reason. The node must not connect to other members before SaveStart or Announceable has written the start id.
func Open(fsys vfs.FS, dir string, start Start, cluster raft.ClusterID, atStart LogEnd) (*Store, error) {
	s := &Store{fs: fsys, dir: dir, atStart: atStart, record: record{}}
	found, identity, err := s.read()
	if err != nil {
		return nil, err
	}
	if s.level, err = readLevel(fsys, dir); err != nil {
		return nil, err
	}
	old, err := readPredecessor(fsys, dir, cluster)
	if err != nil {
		return nil, err
	}
	s.predecessor.Store(old)
	guarded, err := IsGuarded(fsys, dir)
	if err != nil {
		return nil, err
	}
	s.guarded.Store(guarded)
	if found != nil && found.isOf(cluster) {
		s.record = *found
		if identity != "" && found.File != "" && identity != found.File {
			s.record.Copied, s.record.FirstTerm = true, 0
		}
	}
	if s.record.Unannounced {
		s.record.Count, s.record.Recent = s.record.Count-1, s.record.Recent[1:]
	}
	s.record.Cluster, s.record.Unannounced = cluster, true
	s.record.Begin(start)
	_ = s.save(s.record) // Undurable returns the error
	return s, nil
}

// save writes a record that contains the newest start id.
func (s *Store) save(r record) error {
	err := s.write(r)
	if err != nil {
		s.undurable.Store(&err)
	}
	return err
}

// SaveStart writes the newest start id again if Open could not write it.
func (s *Store) SaveStart() error {
	if s.undurable.Load() == nil {
		return nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.save(s.record)
}

// IsMissing reports whether another program has deleted the lineage file.
func (s *Store) IsMissing() bool {
	if s.Undurable() != nil {
		return false // SaveStart writes it
	}

	f, err := s.fs.Open(filepath.Join(s.dir, fileName))
	if err == nil {
		_ = f.Close()
	}
	return errors.Is(err, fs.ErrNotExist)
}

// Rewrite writes all files of the Store from memory. The lineage file comes last, so that IsMissing stays true after a failure.
func (s *Store) Rewrite() error {
	s.mu.Lock()
	defer s.mu.Unlock()

	err := WriteLevel(s.fs, s.dir, s.level)
	if err != nil {
		return err
	}
	err = s.Predecessor().Write(s.fs, s.dir)
	if err == nil && s.Guarded() {
		err = WriteGuarded(s.fs, s.dir)
	}
	if err != nil {
		return err
	}
	return s.write(s.record)
}

// Announceable returns nil if this node may connect to other members. It first records in the file that they may know the newest start id.
func (s *Store) Announceable() error {
	if s.announced.Load() != nil {
		return nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.announceable()
}

func (s *Store) announceable() error {
	if !s.record.Unannounced && s.undurable.Load() == nil {
		return nil
	}
	next := s.record
	next.Unannounced = false
	return s.save(next)
}

// Refusal returns the reason why another member of the cluster has refused this data directory as an older copy. If no member has refused
// it, Refusal returns an empty string. The parameter `dir` is the snapshot directory. Refusal changes no file.
func Refusal(fsys vfs.FS, dir string, cluster raft.ClusterID) (string, error) {
	found, _, err := (&Store{fs: fsys, dir: dir}).read()
	if err != nil || found == nil || !found.isOf(cluster) {
		return "", err
	}
	return found.Outdated, nil
}

// read returns the content and the identity of the lineage file, or nil if the file does not exist.
func (s *Store) read() (*record, string, error) {
	name := filepath.Join(s.dir, fileName)
	text, identity, err := readFile(s.fs, name)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, "", nil
	}
	if err != nil {
		return nil, "", fmt.Errorf("lineage: read %s: %w", name, err)
	}
	var r record
	if err := json.Unmarshal(text, &r); err != nil {
		return nil, "", fmt.Errorf("lineage: %s is damaged: %w; restore the file, or remove the node from its cluster, empty its data directory and start it with --join", name, err)
	}
	return &r, identity, nil
}

// write replaces the lineage file, and then the record in memory.
func (s *Store) write(r record) error {
	replace := func() error {
		return replaceFile(s.fs, s.dir, fileName, func(identity string) ([]byte, error) {
			r.File = identity
			return json.Marshal(r)
		})
	}
	err := s.withSpace(replace)
	if err == nil {
		s.record = r
		s.undurable.Store(nil)
		s.publish()
	}
	return err
}

// publish updates `announced` after a change of the record.
func (s *Store) publish() {
	if !s.record.Unannounced && s.undurable.Load() == nil {
		text := s.announcement()
		s.announced.Store(&text)
	}
}

// withSpace writes a small file. If the disk is full, it tries again with reserved space.
func (s *Store) withSpace(write func() error) error {
	err := write()
	if vfs.IsFull(err) && s.Lend != nil && s.Lend() == nil {
		err = write()
	}
	return err
}

// Undurable returns the reason why the newest start id could not be written, or nil.
func (s *Store) Undurable() error {
	if err := s.undurable.Load(); err != nil {
		return *err
	}
	return nil
}

func (s *Store) Copied() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.record.Copied
}

// FirstTerm returns the term in which the node first started on the copied directory. At the first start, FirstTerm chooses this term.
// If it cannot be written, the next start chooses another one, which costs one more election.
func (s *Store) FirstTerm(now time.Time) raft.Term {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.record.FirstTerm == 0 {
		next := s.record
		next.SetFirstTerm(s.atStart.Term, now)
		if s.write(next) != nil {
			return next.FirstTerm
		}
	}
	return s.record.FirstTerm
}

func (s *Store) Confirm(now LogEnd) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	next := s.record
	next.Lineage.Confirm(now)
	return s.write(next)
}

// Outdated returns the reason why another member refused this directory, or an empty string.
func (s *Store) Outdated() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.record.Outdated
}

// Refuse stores on disk the reason why another member refused the data directory of this node.
func (s *Store) Refuse(reason string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	next := s.record
	next.Outdated = reason
	if err := s.write(next); err != nil {
		s.record.Outdated = reason // after a failed write, the reason is kept only in memory
		s.publish()
		return err
	}
	return nil
}

// Announce returns the text of the Announcement, or an empty string if Announceable returns an error. A directory that another
// member has refused always has an Announcement, so that no other member admits the node.
func (s *Store) Announce() string {
	if text := s.announced.Load(); text != nil {
		return *text
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.announceable() != nil && s.record.Outdated == "" {
		return ""
	}
	return s.announcement()
}

func (s *Store) announcement() string {
	a := s.record.Announce(s.atStart)
	a.Outdated = s.record.Outdated != ""
	a.StateBytesMax = s.memory
	return a.String()
}

// Admit calls Lineage.Admit and writes the change to the file. If the write fails, Admit keeps the change in memory.
func (s *Store) Admit(id raft.ID, a Announcement, check func() error) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	next := s.record
	next.Lineage = next.Clone()
	changed, verdict := next.Admit(id, a, check)
	if changed && s.write(next) != nil {
		s.record.Members = next.Members
	}
	return verdict
}
