package lineage

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"

	"raftlab/node/storage/vfs"
	"raftlab/raft"
)

const predecessorName = "predecessor.json"

// A Predecessor is a cluster that raftd restore or raftd recover has replaced. Its other nodes could continue it with their old data,
// and clients that know all addresses would then use two clusters.
type Predecessor struct {
	Successor raft.ClusterID `json:"successor"` // the new cluster
	Members   []raft.Member  `json:"members"`
	Ended     bool           `json:"ended,omitempty"` // no node of another cluster answered when the new cluster started
	// Earlier is the Predecessor of the old cluster, if raftd recover has made the new cluster from the directory of its first node.
	Earlier *Predecessor `json:"earlier,omitempty"`
}

// NewPredecessor returns nil if the first node of the new cluster uses a new address. The old cluster may then continue: perhaps an
// operator only wants to look at the data of a backup.
func NewPredecessor(old raft.Configuration, successor raft.ClusterID, address string) *Predecessor {
	return (&Predecessor{Successor: successor, Members: old.Members}).ifAt(address)
}

// Recover writes the Predecessor of a cluster that raftd recover makes from a directory of the cluster `old`. If raftd restore or raftd recover
// has created `old` in this directory too, its members are not the only old nodes: often it has just one.
func Recover(fsys vfs.FS, dir string, old raft.ClusterID, members raft.Configuration, successor raft.ClusterID, address string) error {
	earlier, err := readPredecessor(fsys, dir, old)
	if err != nil {
		return err
	}
	p := &Predecessor{Successor: successor, Members: members.Members, Earlier: earlier}
	if earlier != nil && !earlier.Ended { // otherwise, their addresses may long belong to another cluster
		p.Members = slices.Concat(p.Members, earlier.Members)
	}
	return p.ifAt(address).Write(fsys, dir)
}

// ifAt returns p if an old member had this address, otherwise nil.
func (p *Predecessor) ifAt(address string) *Predecessor {
	if len(p.Others(address)) == len(p.Members) {
		return nil
	}
	return p
}

// Others returns the old members that the first node of the new cluster must ask. `address` is its own.
func (p *Predecessor) Others(address string) []raft.Member {
	return slices.DeleteFunc(slices.Clone(p.Members), func(m raft.Member) bool { return m.Address == address })
}

// Has reports whether a node with this id was a member of the old cluster, or of an earlier one.
func (p *Predecessor) Has(id raft.ID) bool {
	return p != nil && (slices.ContainsFunc(p.Members, func(m raft.Member) bool { return m.ID == id }) || p.Earlier.Has(id))
}

// Write stores p in the snapshot directory `dir`. If p is nil, Write does nothing.
func (p *Predecessor) Write(fsys vfs.FS, dir string) error {
	if p == nil {
		return nil
	}
	return replaceFile(fsys, dir, predecessorName, func(string) ([]byte, error) { return json.Marshal(p) })
}

// readPredecessor returns nil if the given cluster has not replaced another one.
func readPredecessor(fsys vfs.FS, dir string, cluster raft.ClusterID) (*Predecessor, error) {
	text, _, err := readFile(fsys, filepath.Join(dir, predecessorName))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	var p *Predecessor
	if err == nil {
		err = json.Unmarshal(text, &p)
	}
	if err != nil {
		return nil, fmt.Errorf("lineage: %s: %w", filepath.Join(dir, predecessorName), err)
	}
	for p != nil && p.Successor != cluster { // a crash has interrupted raftd recover
		p = p.Earlier
	}
	return p, nil
}

// Predecessor returns the cluster that the cluster of this node has replaced, or nil.
func (s *Store) Predecessor() *Predecessor { return s.predecessor.Load() }

// EndPredecessor records that no node of the old cluster has answered.
func (s *Store) EndPredecessor() error {
	next := *s.predecessor.Load()
	next.Ended = true
	s.predecessor.Store(&next)
	return next.Write(s.fs, s.dir)
}
