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
	ErrExist = errors.New("wal: directory has a log already; open it instead")
	// ErrForeign means that the directory has files that do not belong to a log, and has either no log, or files that may have been a
	// part of it. Open ignores all other files.
	ErrForeign = errors.New("wal: directory holds files that are not a log; give the log a directory of its own")
	// ErrLocked means that another process has the log open.
	ErrLocked = errors.New("wal: directory is in use by another process; stop it, or give each node a directory of its own")
	// SetCluster returns ErrOtherCluster if the log already has a different cluster id.
	ErrOtherCluster = errors.New("wal: the log belongs to another cluster")
	ErrUnfinished   = errors.New("wal: the restore of a backup into this directory was interrupted; run raftd restore again to complete it")
	// ErrFull means that the disk is full, and that no part of the batch is on disk. The log keeps the batch in memory, and the
	// next Sync tries again.
	ErrFull = errors.New("wal: disk is full, nothing was written; free some disk space")
	// errShortage means that the process has too few file descriptors or too little memory to create a file, and that no file exists.
	errShortage = errors.New("wal: cannot create a file now; raise the limit of open files (ulimit -n)")
	ErrClosed   = errors.New("wal: log is closed")
	// ErrCorrupt means that durable data cannot be read any more. The error is a *CorruptError, which names the lost entries.
	ErrCorrupt = errors.New("wal: log is damaged")
)

// suspectError names a file that may have data of this node, so that the log does not open without it. It is an ErrForeign.
type suspectError struct{ dir, name string }

func (e *suspectError) Error() string {
	if e.name == RemovedName {
		return fmt.Sprintf("wal: this node was removed from its cluster, and a part of its data is deleted; delete everything in %s, and start the node as a new one", e.dir)
	}
	return fmt.Sprintf("wal: %s may be a renamed part of this node's data: if it is, give it its old name; if it is only a copy, move it to another directory",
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
	lost := fmt.Sprintf("entries %d to %d were durable, but cannot be read any more", e.First, e.Last)
	switch {
	case e.Rest:
		lost = fmt.Sprintf("entry %d and all later entries may be lost", e.First)
	case e.Last < e.First:
		lost = "all entries can be read, but a durable term, vote or cluster id is lost"
	}
	return fmt.Sprintf("%v: %s at byte %d: %s; %s; nothing was changed. This node must not vote with the remaining data: "+
		"keep the directory for inspection, remove the node from the cluster, and let it join again with an empty directory, as a new node",
		ErrCorrupt, e.File, e.Offset, e.Reason, lost)
}

func (e *CorruptError) Is(target error) bool { return target == ErrCorrupt }
