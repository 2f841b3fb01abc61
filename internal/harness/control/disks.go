package control

import (
	"context"

	"raftlab/internal/disk/diskfault"
)

const (
	StopAtCalls Ability = "stop a process at a file system call" // see CallStopper
	DamageFiles Ability = "damage and repair files"              // see FileDamager
)

// CallStopper is a Disker whose disks can end a node at a file system call.
type CallStopper interface {
	Disker
	// StopAtCall is CutPower at the moment at which each node makes the call, or after call.Within. With Keep "all", this is a crash. Of the
	// times in `cut`, none applies. Each disk adds an element to DiskCounters.Stops.
	StopAtCall(ctx context.Context, nodes []string, call diskfault.Call, cut PowerCut) error
}

// FileDamager is a Disker that can damage the files of a node, and undo the damage.
type FileDamager interface {
	Disker
	// DamageFiles kills the node and changes its files. The disk adds an element to DiskCounters.Damages.
	DamageFiles(ctx context.Context, node string, d diskfault.Damage) error
	// RepairFiles undoes the last damage. If the node runs, it only inverts a flipped bit again that is still there. Otherwise the repair is part
	// of the next start: see diskfault.RepairMark.
	RepairFiles(ctx context.Context, node string) error
}

type (
	Disk         = diskfault.Faults
	PowerCut     = diskfault.PowerCut
	DiskCounters = diskfault.Counters
	Flip         = diskfault.Flip
)

// Disker can inject disk faults. Disk faults need a simulated disk, which must exist before the node starts.
type Disker interface {
	SetDisk(ctx context.Context, node string, d Disk) error
	// CutPower simulates a power cut: it kills the nodes, and then removes from their disks the data that was not fsynced.
	// Start restarts a node with the remaining data.
	CutPower(ctx context.Context, nodes []string, c PowerCut) error
	// DiskCounters returns the counters of the node's disk, also after the node has ended.
	DiskCounters(ctx context.Context, node string) (DiskCounters, error)
}
