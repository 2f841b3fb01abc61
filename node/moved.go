package node

import (
	"io"

	"raftlab/node/driver"
	"raftlab/node/storage/wal"
	"raftlab/raft"
)

// A program that embeds a Node needs none of the names in this file.

// Deprecated: Use the type of the same name in package driver, and driver.Config for DriverConfig.
type (
	Applier       = driver.Applier
	Disk          = driver.Disk
	Driver        = driver.Driver
	DriverConfig  = driver.Config
	Inbox         = driver.Inbox
	Progress      = driver.Progress
	Proposal      = driver.Proposal
	Queue         = driver.Queue
	SnapshotQueue = driver.SnapshotQueue
	Snapshots     = driver.Snapshots
	Work          = driver.Work
	Writer        = driver.Writer
)

// Deprecated: Use the constant of the same name in package driver.
const (
	FullDiskRetryDelay = driver.FullDiskRetryDelay
	SendRetryDelay     = driver.SendRetryDelay
)

// Deprecated: Use driver.New.
func NewDriver(config driver.Config) (*driver.Driver, error) { return driver.New(config) }

// Deprecated: Use driver.NewApplier.
func NewApplier(machine StateMachine, snapshots driver.Snapshots, latest raft.Snapshot) (*driver.Applier, error) {
	return driver.NewApplier(machine, snapshots, latest)
}

// Deprecated: Use driver.NewIdentity.
func NewIdentity(address string, random func() uint64) wal.Identity {
	return driver.NewIdentity(address, random)
}

// Deprecated: Use driver.DescribedSnapshot.
func DescribedSnapshot(m raft.Message) (raft.Snapshot, error) { return driver.DescribedSnapshot(m) }

// Deprecated: Use driver.StageSnapshot.
func StageSnapshot(to SnapshotStore, m raft.Message, machine StateMachine, body io.Reader) error {
	return driver.StageSnapshot(to, m, machine, body)
}
