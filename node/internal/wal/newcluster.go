package wal

import (
	"errors"
	"fmt"

	"raftlab/node/storage/vfs"
	"raftlab/raft"
)

// CreateAfter creates an empty log with the given term, vote and cluster id. The first new entry must have the index last.Index+1. The
// earlier entries must be in a snapshot in SnapshotDir. The directory must have no log, and the caller must have called Lock. A crash
// during CreateAfter leaves either the complete log or no log.
func CreateAfter(fsys vfs.FS, dir string, id Identity, state raft.HardState, last Position) error {
	if err := id.complete(); err != nil {
		return err
	}
	switch {
	case id.Cluster == 0:
		return errors.New("wal: cannot create a log after a snapshot: the cluster id is missing")
	case last.Index == 0:
		return errors.New("wal: cannot create a log after a snapshot: the snapshot is empty")
	case state.Term < last.Term:
		return fmt.Errorf("wal: cannot create a log in term %d after a snapshot of the later term %d", state.Term, last.Term)
	}
	l := &Log{fs: fsys, dir: dir, sizes: Sizes{}.withDefaults()}
	if err := l.createFirst(segmentHead{identity: id, state: state, last: last}); err != nil {
		return err
	}
	return l.file.Close()
}

// MoveToCluster moves the log to another cluster and appends entries, in one batch. Only storage.Recover may call MoveToCluster,
// after the old cluster has lost its majority.
func (l *Log) MoveToCluster(id raft.ClusterID, state raft.HardState, entries []raft.Entry) error {
	if l.failure != nil {
		return l.failure
	}
	if id == 0 || l.head.identity.Cluster == 0 || len(entries) == 0 {
		return fmt.Errorf("wal: cannot move a log from cluster %v to cluster %v with %d entries: both cluster ids must not be zero, and there must be at least one entry", l.head.identity.Cluster, id, len(entries))
	}
	if err := l.check(entries); err != nil {
		return err
	}
	l.head.identity.Cluster, l.joined = id, true
	return l.Append(&state, entries)
}
