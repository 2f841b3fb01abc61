package driver

import (
	"io"

	"raftlab/node/internal/format"
	"raftlab/raft"
)

// StateMachine executes the commands of the log. One goroutine calls its methods, in log order, and also Hash and Applied of
// the optional extensions. Any goroutine may call the other methods of the extensions.
type StateMachine interface {
	// Apply executes the next log entry and returns the result for its proposer. Apply also gets the entries without a command:
	// their type is not raft.EntryCommand. Apply may keep e.Data, because the caller never changes it.
	//
	// If this build does not understand the entry, Apply changes nothing and returns an error as its result, and the node
	// stops.
	Apply(e raft.Entry) any
	// Freeze returns a function that writes the current state. Another goroutine calls this function at most once, while
	// Apply continues. Freeze must be fast, because it delays Apply.
	Freeze() func(io.Writer) error
	// Restore reads a state that was written by a function from Freeze, and replaces the current state. If Restore fails, the
	// state machine keeps its old state.
	Restore(io.Reader) error
}

// StateHasher is a StateMachine that can compute a hash of its state. Node.Status reports the hash of the state.
type StateHasher interface {
	Hash() uint64
}

// StateComparer is a StateMachine that keeps hashes of earlier states. Nodes compare these hashes to detect that their states
// differ.
type StateComparer interface {
	// HashAfter returns the hash of the state after an entry, or false if the state machine no longer has this hash. The Driver
	// asks for an entry that was applied about a second ago: one of the last 64, or else one whose index is a multiple of 256.
	HashAfter(raft.Index) (hash uint64, ok bool)
}

// StateChecker is a StateMachine that can check a snapshot before the node accepts it from another node.
type StateChecker interface {
	// Check returns an error if Restore would refuse the state, or if the last entry that the state covers is not `index`.
	// Check does not change the state.
	Check(state io.Reader, index raft.Index) error
}

// PositionReporter is a StateMachine that stores the index of the last applied entry in its state. After Restore the node
// compares the result of Applied with the last index of the snapshot.
type PositionReporter interface {
	Applied() raft.Index
}

// LeveledMachine is a StateMachine with a command format that has changed between releases.
type LeveledMachine interface {
	// FormatLevel returns the highest format level that Apply understands. Package format explains format levels.
	FormatLevel() format.Level
	// CommandLevel returns the format level that a node needs to apply the command.
	CommandLevel(command []byte) format.Level
	// StateLevel returns the format level that a node needs to restore a snapshot of the current state. The node calls
	// StateLevel whenever it saves log entries, so it must be fast.
	StateLevel() format.Level
}

// Messenger sends messages to other nodes. Messages may be lost, repeated or reordered. Send does not block.
type Messenger interface {
	Send([]raft.Message)
	SetMembers([]raft.Member)
}

// AddressFinder is a Transport that also reaches members at addresses that are not in the configuration yet.
type AddressFinder interface {
	// Reached returns the address at which the member is connected now, or an empty string if no address works. For this node,
	// Reached returns the address at which the other members reach this node.
	Reached(raft.ID) string
}

// LeveledTransport is a Transport that knows the format levels of its peers. Package format explains format levels.
type LeveledTransport interface {
	// PeerLevel returns the format level that a peer announced last, or zero if the peer has not connected since this node
	// started.
	PeerLevel(raft.ID) format.Level
	// RequireLevel disconnects all peers that have a lower format level, before the next Send. Later calls of RequireLevel
	// never lower the required level.
	RequireLevel(format.Level)
}

// LevelKeeper is a LeveledTransport that also learns from its peers which format level the cluster has used.
type LevelKeeper interface {
	LeveledTransport
	// RequiredLevel returns the highest level of RequireLevel, on this node or on a peer. It is safe for concurrent use.
	RequiredLevel() format.Level
}

// Log stores the persistent state except for the snapshots. Append, SetCluster and Reset only fill a buffer. Sync makes the
// whole buffer durable, or nothing of it. Sync may be called again after node.ErrLogFull; after any other error, every later
// call of the Log fails.
type Log interface {
	// Append appends entries. If the parameter `hard` is not nil, Append also stores its term and vote. If the log already has
	// an entry at the index of the first new entry, Append first deletes the old entry and all later ones.
	Append(hard *raft.HardState, entries []raft.Entry) error
	SetCluster(raft.ClusterID) error
	// Reset empties the log. After Reset, the next entry to append has the index last+1.
	Reset(last raft.Index, term raft.Term) error
	// DropPrefix allows the log to delete the entries up to an index.
	DropPrefix(to raft.Index) error
	Sync() error
}

// SnapshotStore keeps snapshots of the state machine. Its methods must be safe for concurrent use.
type SnapshotStore interface {
	// Take writes a snapshot. When Take returns nil, the snapshot is durable and Latest returns it.
	Take(s raft.Snapshot, write func(io.Writer) error) error
	// Stage stores a snapshot file that another node sent. The staged snapshot is not in use before Publish, and a restart
	// deletes it.
	Stage(file io.Reader, s raft.Snapshot, check func(state io.Reader) error) error
	// Publish makes a staged snapshot the latest snapshot.
	Publish(raft.Snapshot) error
	Discard(raft.Snapshot)
	// Read returns the state in a published snapshot. If a newer snapshot has replaced the requested snapshot, Read returns
	// node.ErrNoSnapshot.
	Read(raft.Snapshot) (io.ReadCloser, error)
	// Raw returns the file of a published snapshot and its size in bytes.
	Raw(raft.Snapshot) (io.ReadCloser, int64, error)
	Latest() (raft.Snapshot, bool)
	// Reserve reserves disk space for a snapshot and for the log, in bytes. Release frees the disk space that is reserved for
	// the log.
	Reserve(snapshot, log int64) error
	Release() error
}
