package node

import (
	"errors"

	"raftlab/node/internal/driver"
	"raftlab/node/internal/snapshot"
	"raftlab/node/internal/wal"
)

// ErrUnknown means that the command may still be committed. Possible causes: the leader stepped down, the caller's context
// ended, or the node stopped.
var ErrUnknown = driver.ErrUnknown

// If a request fails with one of these errors, it was not executed and never will be.
var (
	ErrNotLeader     = driver.ErrNotLeader
	ErrNoLeader      = driver.ErrNoLeader
	ErrNotReady      = driver.ErrNotReady
	ErrOverloaded    = driver.ErrOverloaded
	ErrChangePending = driver.ErrChangePending
	ErrTransferring  = driver.ErrTransferring
	ErrRemoved       = driver.ErrRemoved
	ErrDiskFull      = driver.ErrDiskFull     // the disk is full, and the command adds data
	ErrMemoryFull    = driver.ErrMemoryFull   // the state has reached MemoryBudget.State, and the command adds data
	ErrStopped       = driver.ErrStopped      // the node is shutting down
	ErrAbandoned     = driver.ErrAbandoned    // the caller has gone, or has waited longer than its timeout; see WithCaller
	ErrMemberTooOld  = driver.ErrMemberTooOld // a member does not understand the command
	ErrNoMajority    = driver.ErrNoMajority   // after this removal, no majority of the voters would reply
	ErrNoTarget      = driver.ErrNoTarget     // no other voter is reachable to take over leadership
	ErrNothingNew    = driver.ErrNothingNew   // the latest snapshot covers all applied entries

	// ErrLeaderUnreachable means that a follower could not send the request to the leader.
	ErrLeaderUnreachable = errors.New("node: cannot reach the leader, the request was not sent")
)

// ErrTransferFailed means that the chosen voter did not become leader within an election timeout.
var ErrTransferFailed = driver.ErrTransferFailed

// A Storage of your own returns these errors, or wraps them.
var (
	// ErrLogFull means that Log.Sync has found the disk full and has written nothing. The node calls Sync again.
	ErrLogFull = wal.ErrFull
	// ErrNoSnapshot means that the SnapshotStore lacks the snapshot, for example because a newer one has replaced it.
	ErrNoSnapshot = snapshot.ErrNotExist
)
