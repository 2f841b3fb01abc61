package lineage

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"

	"raftlab/node/storage/vfs"
	"raftlab/raft"
)

const predecessorName = "predecessor.json"

// A Predecessor is a cluster that raftd restore or raftd recover has replaced. Its other nodes could continue it with their old data,
// and clients that know all addresses would then use two clusters.
type Predecessor struct {
	Successor raft.ClusterID `json:"successor"` // the new cluster
	// Members is empty if none of them had the address of the first node of the new cluster. The old cluster may then continue, unless it
	// has a member at this address by now: perhaps an operator only wants to look at the data of a backup.
	Members []raft.Member `json:"members"`
	Ended   bool          `json:"ended,omitempty"` // no node of another cluster answered when the new cluster started
	// Earlier is the Predecessor of the old cluster, if raftd recover has made the new cluster from the directory of its first node.
	Earlier *Predecessor `json:"earlier,omitempty"`
	// Cluster is the id of the old cluster. It is zero if the backup does not name it.
	Cluster raft.ClusterID `json:"cluster,omitempty"`
	// First is the index at which the new cluster continues. It is zero if the new cluster has not skipped any index.
	First raft.Index `json:"first,omitempty"`
}

// familyBits are the bits of a cluster id that all clusters with a common origin share. Every node sends its cluster id when it connects,
// so it also names its family, whatever its release, and also if it has joined long after the restore.
const familyBits raft.ClusterID = 0xffffffff << 32

// SuccessorID returns the id of a cluster that continues with the data of the cluster `old`, which is zero if it is unknown.
func SuccessorID(old, random raft.ClusterID) raft.ClusterID {
	if old == 0 {
		return random
	}
	id := old&familyBits | random&^familyBits
	for id == old || id == 0 {
		id = id&familyBits | (id+1)&^familyBits
	}
	return id
}

// Includes reports whether the new cluster has replaced the cluster of a node whose log reaches the index `last`. That is the cluster from
// which the data came, and each older cluster of its family, such as one that was restored from the same backup before. Indexes order these
// clusters, because each one begins above all earlier ones. A node with an empty log shows no age.
func (p *Predecessor) Includes(cluster raft.ClusterID, last raft.Index) bool {
	if p == nil {
		return false
	}
	older := (cluster^p.Cluster)&familyBits == 0 && last != 0 && last < p.First
	return p.Cluster != 0 && (cluster == p.Cluster || older) || p.Earlier.Includes(cluster, last)
}

// Succession describes how raftd restore or raftd recover makes a new cluster.
type Succession struct {
	Old, New raft.ClusterID     // Old is zero if the backup does not name it
	Members  raft.Configuration // of the old cluster
	Address  string             // of the first node of the new cluster
	First    raft.Index         // see Predecessor.First
}

// Write stores the Predecessor of the new cluster in the snapshot directory `dir`. If raftd restore or raftd recover has created the old
// cluster in this directory too, its members are not the only old nodes: often it has just one.
func (s Succession) Write(fsys vfs.FS, dir string) error {
	earlier, err := readPredecessor(fsys, dir, s.Old)
	if err != nil {
		return err
	}
	p := &Predecessor{Successor: s.New, Members: s.Members.Members, Earlier: earlier, Cluster: s.Old, First: s.First}
	if earlier != nil && !earlier.Ended { // otherwise, their addresses may long belong to another cluster
		p.Members = slices.Concat(p.Members, earlier.Members)
	}
	if p.ifAt(s.Address) == nil {
		if p.Members = nil; s.Old == 0 {
			return nil // nothing identifies a node of the old cluster
		}
	}
	return p.Write(fsys, dir)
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

const replacedWords = "raftd restore or raftd recover has replaced cluster"

// ReplacedReason returns the reason with which the first node of a new cluster, at the given address, excludes a node of the old one.
func ReplacedReason(old, successor raft.ClusterID, address string) string {
	return fmt.Sprintf("%s %v with cluster %v at %s", replacedWords, old, successor, address)
}

// IsReplaced reports whether the reason for an exclusion is a ReplacedReason. All releases store only the reason in the data directory.
func IsReplaced(reason string) bool { return strings.Contains(reason, replacedWords) }
