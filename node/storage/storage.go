// Package storage serves the lab and raftd. A user needs it only to start a node, as the Example of package node shows.
//
// It opens the data directory of a node, which contains the log and the snapshots.
//
// Two functions prepare the directory of a stopped node. RestoreBackup fills an empty directory from a backup. Recover is for a
// cluster that has lost its majority: it keeps the data of one remaining node. In both cases, the node becomes the only member of a new cluster,
// and ignores all messages of the old cluster.
package storage

import (
	"errors"
	"fmt"
	"io"

	"raftlab/raft"
)

var (
	ErrNotEmpty    = errors.New("the directory is not empty; restore into a new directory")
	ErrNeverJoined = errors.New("this node never joined a cluster, so it has no data to recover; use another node's directory, or restore a backup with raftd restore")
	// ErrExcluded means that another member has refused the data directory as an older copy, so it lacks acknowledged writes or votes.
	ErrExcluded = errors.New("the cluster has excluded this data directory")

	errUnfinishedRecover = errors.New("raftd recover was interrupted, so this node would reuse versions; run raftd recover again")
)

// StateMachine lets Restore and Recover check the data before they change the directory. They load all data into an empty
// StateMachine. If it refuses the data, a node could not start with the data either.
type StateMachine interface {
	Restore(io.Reader) error
	// Apply returns an error if this build does not understand the entry.
	Apply(raft.Entry) any
	Applied() raft.Index
}

// load replaces the state of the machine with the state in a snapshot.
func load(machine StateMachine, s raft.Snapshot, state io.Reader) error {
	if err := machine.Restore(state); err != nil {
		return err
	}
	if at := machine.Applied(); at != s.Index {
		return fmt.Errorf("the snapshot's header says it ends at entry %d, but its state ends at entry %d", s.Index, at)
	}
	return nil
}

func soleMember(id raft.ID, address string) raft.Configuration {
	return raft.Configuration{Members: []raft.Member{{ID: id, Address: address}}}
}
