package wal

import (
	"errors"
	"fmt"
	"path/filepath"

	"raftlab/raft"
)

var (
	// ErrNotExist means that the directory has no log, and Create can make one there.
	ErrNotExist = errors.New("wal: no log in this directory")
	// Create returns ErrExist if the directory already has a log.
	ErrExist = errors.New("wal: directory already has a log; open it instead")
	// ErrForeign means that the directory has files that do not belong to a log, and has either no log, or files that may have been a
	// part of it. Open ignores all other files.
	ErrForeign = errors.New("wal: directory contains files that are not a log; give the log its own directory")
	// ErrLocked means that another process has the log open.
	ErrLocked = errors.New("wal: directory is in use by another process; stop it, or give each node its own directory")
	// SetCluster returns ErrOtherCluster if the log already has a different cluster id.
	ErrOtherCluster = errors.New("wal: the log belongs to another cluster")
	ErrUnfinished   = errors.New("wal: a restore into this directory was interrupted; run raftd restore again to complete it")
	// ErrFull means that the disk is full, and that no part of the batch is on disk. The log keeps the batch in memory, and the
	// next Sync tries again.
	ErrFull = errors.New("wal: disk is full, nothing was written; free some disk space")
	// errShortage means that the process has too few file descriptors or too little memory to create a file, and that no file exists.
	errShortage = errors.New("wal: cannot create a file now; raise the open file limit (ulimit -n)")
	ErrClosed   = errors.New("wal: log is closed")
	// ErrCorrupt means that durable data cannot be read any more. The error is a *CorruptError, which names the lost entries.
	ErrCorrupt = errors.New("wal: log is damaged")
)

// suspectError names a file that may have data of this node, so that the log does not open without it. It is an ErrForeign.
type suspectError struct{ dir, name string }

func (e *suspectError) Error() string {
	if e.name == RemovedName {
		return fmt.Sprintf("wal: this node was removed from its cluster, and its data is partly deleted; delete everything in %s, and start it as a new node", e.dir)
	}
	return fmt.Sprintf("wal: %s may be a renamed part of this node's data: if so, restore its old name; if it is only a copy, move it to another directory",
		filepath.Join(e.dir, e.name))
}

func (e *suspectError) Is(target error) bool { return target == ErrForeign }

// CorruptError describes durable data that is lost. A power loss on a correct disk never causes a CorruptError.
type CorruptError struct {
	File   string
	Offset int64 // position in File of the first damaged record
	// First and Last are the first and the last lost entry. If Last is less than First, no entry is lost, but a term, a vote or
	// a cluster id is.
	First, Last raft.Index
	Rest        bool // all entries from First on may be lost; Last is unknown
	Reason      string
}

func (e *CorruptError) Error() string {
	lost := fmt.Sprintf("entries %d to %d were durable, but are no longer readable", e.First, e.Last)
	switch {
	case e.Rest:
		lost = fmt.Sprintf("entry %d and all later entries may be lost", e.First)
	case e.Last < e.First:
		lost = "all entries can be read, but a durable term, vote or cluster id is lost"
	}
	return fmt.Sprintf("%v: %s at byte %d: %s; %s; nothing was changed. This node must not vote with the remaining data: "+
		"keep the directory for inspection, remove the node from the cluster, and rejoin it as a new node with an empty directory",
		ErrCorrupt, e.File, e.Offset, e.Reason, lost)
}

func (e *CorruptError) Is(target error) bool { return target == ErrCorrupt }
