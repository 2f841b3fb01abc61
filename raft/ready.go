package raft

// Ready is the work that Raft has for the caller after one or more Steps:
//
//   - Write Save to the disk, after the Saves of earlier Readies. Once Save is durable, send Save.Responses and then
//     call Step(Save.Done). Several Saves may share one fsync.
//   - Send Messages at once, without waiting for Save. Only messages with CanWait may be sent later; see Message. The network
//     may lose, delay, repeat and reorder messages.
//     The leader sends entries to followers while its own disk still writes them (thesis §10.2.1).
//   - Pass Install and then Committed to the state machine, in the order of the Readies. Call Step(Applied) after the state
//     machine has applied the entries in Committed. Raft does not wait for the state machine.
//   - Each element of Reads answers one earlier Step(Read). The caller may serve this read once the state machine has applied the
//     entry ReadResult.Index.
//
// The caller also passes other inputs to Step: a Tick at regular intervals, every Message that arrives for this node,
// SnapshotTaken and SnapshotFailed.
//
// Before the caller passes a MsgSnapshot to Step, it stages the state of the snapshot: it writes and fsyncs the state to a
// place that a restart ignores. If Raft accepts the snapshot, the next Save contains it as Save.Snapshot, and the caller
// publishes the staged state. Otherwise the caller deletes the staged state.
//
// After a restart, the caller passes the content of the disk to New. New accepts every state that a crash can leave.
type Ready struct {
	Save     *Save
	Messages []Message
	// Install, if not nil, is a durable snapshot. The caller loads it into the state machine before it applies Committed.
	Install   *Snapshot
	Committed []Entry
	Reads     []ReadResult
}

// Save is one write to stable storage. A Save contains all new state that must become durable.
type Save struct {
	// Every Save contains the current HardState, which replaces the previous one on the disk.
	HardState HardState
	// Snapshot, if not nil, is a received snapshot that replaces the whole log. The caller first publishes the staged
	// state, so that a restart finds it, and then empties the log. The next entry has the index Snapshot.Index+1.
	Snapshot *Snapshot
	// Entries are appended to the log. If the log on the disk already has an entry at the first index, the caller first
	// deletes that entry and all later entries.
	Entries []Entry
	// Responses are messages that are sent once this Save is durable (Figure 2: "updated on stable storage before
	// responding to RPCs").
	Responses []Message
	// The caller passes Done to Step once this Save is durable.
	Done Persisted
}

// ReadResult answers one Read.
type ReadResult struct {
	Context uint64
	// Index is the read index: the read is linearizable once the state machine has applied this entry.
	Index Index
	// Err is ErrNoLeader or ErrNotLeader if Raft has abandoned the read. The caller may repeat the read.
	Err error
}

// Input is an event that Step processes: a Message, one of the types below, or one of the types in other files:
//
//	ChangeMembership                     membership.go
//	SnapshotTaken, SnapshotFailed        snapshot.go
//	Transfer                             transfer.go
//	DiskFull, DropTail                   disk_full.go
//	MemberRestarted, Confirm, Exclude    unconfirmed.go
type Input interface{ step(*Raft) error }

// Tick reports that one unit of time has passed.
type Tick struct{}

// Propose asks the leader to append commands. If Step returns nil, the commands are the last entries of the leader's
// log. Proposed commands may still be lost if the leader changes before they are committed.
type Propose struct{ Commands [][]byte }

// Read requests a read index (thesis §6.4). Any member accepts a Read. The ReadResult has the same Context as the
// Read. Each Read on a node must have a different Context.
type Read struct{ Context uint64 }

// Persisted reports that a Save is durable. Term and Index identify the last entry of the log at the time of the Save.
//
// Raft needs the term as well as the index. While the disk writes an entry, a new leader may replace the entry with another
// one at the same index. The end of the old write must not confirm the new entry (the ABA race of etcd-io/raft's
// asynchronous storage).
type Persisted struct {
	HardState HardState
	Term      Term
	Index     Index
	Snapshot  Index // the last entry that Save.Snapshot covers; zero if Save.Snapshot is nil
}

// DiskProgress reports that the disk has completed a write that belongs to no Save, such as that of a new log file. The Saves that wait
// behind it are then no sign of a hung disk.
type DiskProgress struct{}

// Applied reports that the state machine has applied all entries up to Index.
type Applied struct{ Index Index }
