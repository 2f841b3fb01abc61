// Package runbook has what the lab needs to act as the operator of a store: to follow node/OPERATIONS.md, to interrupt its steps, and to
// make the mistakes that it names.
//
// The faults restore, rotate and wrong-volume know the order of the steps. A [Guide] knows the store's commands, flags and files, and
// [Machines] execute the steps. Only raftd's adapter and virtual time implement them.
package runbook

import (
	"context"
	"time"

	"raftlab/harness"
	"raftlab/internal/disk/diskfault"
	"raftlab/internal/harness/control"
)

// Operate is the ability of a cluster that implements Machines.
const Operate control.Ability = "operate the machine of a node, which needs --backend virtual without a compose file"

// Machines is a cluster on whose machines the lab can work.
type Machines interface {
	// RunCommand runs the node's binary on its machine, and waits for the exit. Beside a running node, it sees the same files, but what it
	// writes does not survive a restart.
	RunCommand(ctx context.Context, node string, c Command) (Result, error)
	// SaveDisk takes a snapshot of the node's disk. Call `mount` while the node is stopped. Unlike a volume that is rolled back, a copy
	// has new creation times.
	SaveDisk(node string) (mount func(asCopy bool), err error)
	// ChangeFiles changes the files of a running node that match a pattern, and returns their number.
	ChangeFiles(node, pattern string, change Change) (int, error)
	// ProvideFiles writes those of control.FileProvider again, under the running node.
	ProvideFiles(node string) error
}

// Command is one execution of the node's binary.
type Command struct {
	Args  []string
	Files map[string][]byte // further files that it finds, by path
	Stop  *Stop             // may be nil; only while the node is stopped
}

// Stop is a kill or a power cut at a file system call.
type Stop struct {
	Call diskfault.Call
	Cut  control.PowerCut
}

// Result is the end of a Command.
type Result struct {
	Exit           int
	Stdout, Stderr []byte
}

// Change is what Machines.ChangeFiles does to each file.
type Change int

const (
	Keep Change = iota
	Delete
	MoveAway
	MoveBack // takes the pattern of MoveAway
)

// Guided is a system with an operator's guide.
type Guided interface{ Guide() Guide }

// GuideOf returns nil if the system is nil, or has no guide.
func GuideOf(system harness.System) Guide {
	if guided, ok := harness.Capability[Guided](system); ok {
		return guided.Guide()
	}
	return nil
}

// Guide is what the operator's guide says about one store.
type Guide interface {
	harness.Inspector
	harness.Membership
	harness.Pacer
	control.KeyRemover

	Setup() Setup
	// SetJoin decides how the next processes of a node look for their cluster.
	SetJoin(node string, join Join)
	// IsExcluded reports whether a node has stopped serving because the cluster rejects its data.
	IsExcluded(ctx context.Context, endpoint string) bool

	// Backup writes a backup to stdout. Restore and Recover make a node the only member of a new cluster.
	Backup(from harness.Node) Command
	Restore(at harness.Node, backup []byte) Command
	Recover(at harness.Node) Command
	// VerifyLog prints the end of a stopped node's log, which LastEntry parses.
	VerifyLog() Command
	LastEntry(stdout []byte) (term, index uint64, err error)
	// ReplaceCluster announces that the old cluster has stopped, and that another one may serve from now on.
	ReplaceCluster()

	// Rotate changes the provided files by one step of a rotation, and reports whether it was the last one.
	Rotate() (isLast bool)
	// CheckRotated returns an error unless a node uses the credentials of the last complete rotation, and rejects the earlier ones.
	CheckRotated(ctx context.Context, endpoint string) error
}

// Setup describes a deployment. Files are patterns for Machines.ChangeFiles.
type Setup struct {
	IsStaggered bool // the cluster starts by [Starter.Bootstrap]
	HoldsLevel  bool // the next restart of each node completes an upgrade

	LogFiles        string
	RewrittenFiles  []string // a running node writes these again if they are missing
	CredentialFiles string   // empty without tokens and certificates
	ReloadsWithin   time.Duration
}

// Join says which nodes a starting node asks for their cluster.
type Join int

const (
	JoinAsUsual Join = iota
	JoinNobody       // the operator has forgotten the flag
	JoinItself       // for the first node of a restored cluster
)

// IsStaggered reports whether the cluster of a system starts by [Starter.Bootstrap].
func IsStaggered(system harness.System) bool {
	guide := GuideOf(system)
	return guide != nil && guide.Setup().IsStaggered
}
