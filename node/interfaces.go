package node

import (
	"context"
	"io"

	"raftlab/node/internal/driver"
	"raftlab/node/internal/lineage"
	"raftlab/raft"
)

// A program that embeds a Node implements the following interfaces or uses the ready-made types:
//
//	required         ready-made                   optional extensions, found by a type assertion
//	StateMachine     kv.Store                     StateHasher, StateComparer, StateChecker, PositionReporter, DataAdder,
//	                                              CommandChecker, LeveledMachine, SizedMachine, ResultCodec
//	Transport        transport.Transport          Requester, AddressFinder, LeveledTransport
//	Storage          storage.Directory            LineageKeeper

// Package driver defines and describes the methods of the interfaces that it calls.
type (
	// StateMachine executes the commands of the log with Apply, writes its state with Freeze, and loads a state with Restore. If Apply
	// returns an error, the node stops.
	StateMachine = driver.StateMachine
	// StateHasher is a StateMachine with a hash of its state, for Node.Status.
	StateHasher = driver.StateHasher
	// StateComparer is a StateMachine with hashes of earlier states, by which nodes detect that their states differ.
	StateComparer = driver.StateComparer
	// StateChecker is a StateMachine that checks a snapshot from another node.
	StateChecker = driver.StateChecker
	// PositionReporter is a StateMachine that knows its last applied entry.
	PositionReporter = driver.PositionReporter
	// LeveledMachine is a StateMachine with a command format that has changed between releases.
	LeveledMachine = driver.LeveledMachine
	// SizedMachine is a StateMachine that knows its memory.
	SizedMachine = driver.SizedMachine
	// MemoryBudget limits the memory of the state and of the log.
	MemoryBudget = driver.MemoryBudget

	// Messenger is the part of a Transport that sends messages.
	Messenger = driver.Messenger
	// AddressFinder is a Transport that reaches members at new addresses.
	AddressFinder = driver.AddressFinder
	// LeveledTransport is a Transport that knows the format levels of its peers.
	LeveledTransport = driver.LeveledTransport

	// Log is the part of a Storage that keeps entries, term and vote.
	Log = driver.Log
	// SnapshotStore is the part of a Storage that keeps snapshots.
	SnapshotStore = driver.SnapshotStore
)

// DataAdder is a StateMachine that knows which commands add data. A node with a full disk refuses only these commands, and
// returns ErrDiskFull. Without a DataAdder, a node with a full disk refuses all commands.
type DataAdder interface {
	// AddsData reports whether a command may make the state larger.
	AddsData(command []byte) bool
}

// CommandChecker is a StateMachine that can check a command that another node has forwarded to the leader. If a command that no node
// understands were committed, every node would stop.
type CommandChecker interface {
	// CheckCommand returns an error if no release understands the command. A command of a newer release is no error.
	CheckCommand(command []byte) error
}

// ResultCodec is a StateMachine that encodes its results for the reply to a follower. Without a ResultCodec the node uses
// package gob, which requires gob.Register for all but the basic types.
type ResultCodec interface {
	AppendResult(b []byte, result any) ([]byte, error)
	DecodeResult(b []byte) (any, error)
}

// Transport connects a Node with the other nodes.
type Transport interface {
	Messenger
	// The node calls Start once. After Start, the transport passes received messages to Node.Step, and snapshots to
	// Node.ReceiveSnapshot.
	Start(*Node)
	// SendSnapshot sends m together with the file of its snapshot. SendSnapshot returns nil when the receiver has stored the
	// snapshot durably.
	SendSnapshot(ctx context.Context, m raft.Message, size int64, file io.Reader) error
}

// Requester is a Transport that also carries requests. A follower uses a Requester to forward proposals, membership changes
// and leadership transfers to the leader.
type Requester interface {
	// Request sends a request at most once and returns the reply of the receiver's Node.Serve. If Request returns an error, the
	// result `sent` is false only if the receiver certainly did not get the request.
	Request(ctx context.Context, to raft.ID, request []byte) (reply []byte, sent bool, err error)
}

// Storage keeps the data that must survive a crash of one node.
type Storage interface {
	// PersistentState returns the persistent state that the storage had when it was opened. The node calls PersistentState
	// once.
	PersistentState() raft.PersistentState
	Log
	SnapshotStore
}

// LineageKeeper is a Storage that lets other nodes recognise an older copy of its data directory.
type LineageKeeper interface {
	Lineage() *lineage.Store
}
