package driver

import (
	"errors"

	"raftlab/raft"
)

// If a command fails with one of these errors, it was not executed and never will be.
var (
	ErrNotLeader     = raft.ErrNotLeader
	ErrNoLeader      = raft.ErrNoLeader
	ErrNotReady      = raft.ErrNotReady
	ErrOverloaded    = raft.ErrOverloaded
	ErrChangePending = raft.ErrChangePending
	ErrTransferring  = raft.ErrTransferring
	ErrRemoved       = raft.ErrRemoved
	ErrDiskFull      = errors.New("node: the disk is full: only commands that add no data are accepted")
	ErrStopped       = errors.New("node: node is shutting down")
)

// ErrUnknown means that the command may still be committed. Possible causes: the leader stepped down, the caller's context
// ended, or the node stopped.
var ErrUnknown = errors.New("node: the command was proposed, and it is unknown whether it will be committed")

var (
	ErrTransferFailed = errors.New("node: the chosen voter did not become leader within an election timeout")
	// ErrNoTarget means that the leader has not heard from any other voter within an election timeout.
	ErrNoTarget = errors.New("node: no other voter is reachable to take over")
)

// ErrAbandoned means that the command did not enter the log, because its caller has gone, or has waited longer than its timeout.
var ErrAbandoned = errors.New("node: the caller disconnected or timed out, so the command was not proposed")
