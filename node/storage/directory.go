package storage

import (
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"path/filepath"

	"raftlab/node/internal/lineage"
	"raftlab/node/internal/snapshot"
	"raftlab/node/internal/wal"
	"raftlab/node/storage/vfs"
	"raftlab/raft"
)

// Directory is the open data directory of a running node, with its log and its snapshots. Directory implements node.Storage.
type Directory struct {
	*wal.Log
	*snapshot.Store
	state   raft.PersistentState
	logEnd  lineage.LogEnd
	members raft.Configuration
	fs      vfs.FS
	dir     string
	starts  *lineage.Store
}

// Founding describes one of the first nodes of a new cluster. Cluster and Members must be the same on all first nodes.
//
// A node that joins a running cluster has only an ID. It waits until Node.ChangeMembership at a member adds it, and takes the cluster id of
// that member.
type Founding struct {
	ID      raft.ID        // id of this node; never use the same id for a second data directory
	Cluster raft.ClusterID // a random number, the same for all first nodes
	Members []raft.Member  // the voters of the cluster
}

// Open opens the data directory of a node. If the directory is empty or does not exist, Open creates the data of a new node. If a
// crash interrupted this, the next call of Open completes it.
func Open(dir string, founding Founding) (*Directory, error) {
	self, ok := raft.Configuration{Members: founding.Members}.Find(founding.ID)
	log, found, err := wal.Open(vfs.OS{}, dir, wal.Sizes{})
	if errors.Is(err, wal.ErrNotExist) {
		joins := len(founding.Members) == 0
		if !ok && !joins {
			return nil, fmt.Errorf("storage: to bootstrap a cluster, Founding.Members must be sorted by id and include this node, %v; "+
				"to join a running cluster, leave Members empty", founding.ID)
		}
		if joins {
			self.Address = "unknown" // the log needs an address, but a node takes its own from node.Config
		}
		log, err = wal.Create(vfs.OS{}, dir, wal.Identity{ID: founding.ID, Address: self.Address}, wal.Sizes{})
	}
	if err == nil && ok && found.HardState.Term == 0 { // the log has no data yet
		_, err = openSnapshots(found, vfs.OS{}, dir) // after Bootstrap, nothing would tell that a snapshot is foreign
		if err == nil {
			found, err = Bootstrap(log, founding.Cluster, founding.Members...)
		}
	}
	if err != nil {
		if log != nil {
			log.Close()
		}
		return nil, fmt.Errorf("storage: open %s: %w", dir, err)
	}
	d, err := Join(log, found, vfs.OS{}, dir)
	if err == nil {
		err = d.Begin(lineage.Start(rand.Uint64()))
	}
	if err != nil {
		return nil, errors.Join(err, log.Close())
	}
	return d, nil
}

// Join combines an open log with the snapshots in the same data directory.
func Join(log *wal.Log, found wal.Recovered, fsys vfs.FS, dir string) (*Directory, error) {
	snapshots, err := openSnapshots(found, fsys, dir)
	if err != nil {
		return nil, err
	}
	d := &Directory{Log: log, Store: snapshots, fs: fsys, dir: dir}
	d.state = raft.PersistentState{HardState: found.HardState, Base: found.Base.Index, BaseTerm: found.Base.Term, Entries: found.Entries}
	d.state.HardState.Cluster = found.Identity.Cluster
	latest, _ := snapshots.Latest()
	d.state.Snapshot = latest
	entries, _, err := entriesAfter(latest, found)
	if err != nil {
		entries = nil // raft.New refuses this directory
	}
	d.logEnd = lineage.LogEnd{Term: max(found.HardState.Term, latest.Term), Last: latest.Index + raft.Index(len(entries))}
	d.members = latest.Configuration
	for _, e := range entries {
		var next raft.Configuration
		if e.Type == raft.EntryConfiguration && next.UnmarshalBinary(e.Data) == nil {
			d.members = next
		}
	}
	return d, nil
}

// openSnapshots opens the snapshots beside a log. If the log was never written, it removes them durably: the node crashed between its
// first snapshot and its first write to the log, and may join or found another cluster now.
func openSnapshots(found wal.Recovered, fsys vfs.FS, dir string) (*snapshot.Store, error) {
	snapshotDir := filepath.Join(dir, wal.SnapshotDir)
	neverWritten := found.Identity.Cluster == 0 && found.HardState.Term == 0 && found.Base.Index == 0 && len(found.Entries) == 0
	if neverWritten {
		if err := snapshot.Empty(fsys, snapshotDir); err != nil {
			return nil, fmt.Errorf("storage: remove the snapshot of a cluster that this node has not joined: %w", err)
		}
	}
	return snapshot.Open(fsys, snapshotDir) // it fsyncs the directory
}

// Begin records a start of the node. `start` must be a new random number, so that other members can recognise an older copy of
// the directory (see package lineage).
func (d *Directory) Begin(start lineage.Start) (err error) {
	d.starts, err = lineage.Open(d.fs, filepath.Join(d.dir, wal.SnapshotDir), start, d.state.HardState.Cluster, d.logEnd)
	if err != nil {
		return err
	}
	if p := d.starts.Predecessor(); p != nil && d.logEnd.Last < p.First {
		return fmt.Errorf("%s: %w", d.dir, errUnfinishedRecover)
	}
	d.starts.Lend = d.Lend
	_ = d.starts.SaveStart() // Undurable returns the error
	return nil
}

// CheckFiles is like wal.Log.CheckFiles, and also looks for the directory of the snapshots.
func (d *Directory) CheckFiles() error {
	err := d.Log.CheckFiles()
	if err != nil {
		return err
	}

	snapshots := filepath.Join(d.dir, wal.SnapshotDir)
	_, err = d.fs.List(snapshots)
	if errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("%w: %s is missing", wal.ErrLost, snapshots)
	}
	return nil
}

// Lineage returns the lineage file of the directory, or nil before Begin.
func (d *Directory) Lineage() *lineage.Store { return d.starts }

// LogEnd returns the term of the node and the index of its last entry, as they were when the directory was opened.
func (d *Directory) LogEnd() lineage.LogEnd { return d.logEnd }

// Members returns the latest configuration that the directory had when it was opened.
func (d *Directory) Members() raft.Configuration { return d.members }

// PersistentState returns the persistent state that the directory had when it was opened. Only the first call returns the entries,
// so that their memory can be freed.
func (d *Directory) PersistentState() raft.PersistentState {
	state := d.state
	d.state.Entries = nil
	return state
}

// Bootstrap writes the first entry of a new cluster to a new log: the configuration with the given members.
func Bootstrap(log *wal.Log, cluster raft.ClusterID, members ...raft.Member) (wal.Recovered, error) {
	found := wal.Recovered{Identity: log.Identity(), HardState: raft.HardState{Term: 1}}
	data, err := raft.Configuration{Members: members}.AppendBinary(nil)
	if err != nil {
		return found, err
	}
	found.Identity.Cluster = cluster
	found.Entries = []raft.Entry{{Term: 1, Index: 1, Type: raft.EntryConfiguration, Data: data}}
	if err := log.SetCluster(cluster); err != nil {
		return found, err
	}
	if err := log.Append(&found.HardState, found.Entries); err != nil {
		return found, err
	}
	return found, log.Sync()
}
