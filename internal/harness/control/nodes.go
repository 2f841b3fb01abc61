package control

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"sync"

	"raftlab/harness"
)

func Names(c harness.Cluster) []string {
	var names []string
	for _, node := range c.Nodes() {
		names = append(names, node.Name)
	}
	return names
}

// NodeNumber returns an empty string for an index that the node did not report.
func NodeNumber(index uint64) string {
	if index == 0 {
		return ""
	}
	return strconv.FormatUint(index, 10)
}

// Parallel runs `do` for all nodes concurrently, and joins the errors.
func Parallel(nodes []string, do func(node string) error) error {
	nodes = slices.Sorted(slices.Values(nodes))
	errs := make([]error, len(nodes))
	var all sync.WaitGroup
	for i, node := range nodes {
		all.Go(func() { errs[i] = do(node) })
	}
	all.Wait()
	return errors.Join(errs...)
}

// ResizableCluster is a Cluster that can add and remove nodes while it runs. It does not change the Raft configuration, which is
// the task of an Administrator.
type ResizableCluster interface {
	// Add starts a node with a new name, a new address and an empty data directory. The field Join of the new Node contains
	// the addresses of the running nodes.
	Add(ctx context.Context) (harness.Node, error)
	// Drop removes a node from Nodes, and kills its process if it still runs or is paused. The log of a dropped node can
	// still be read.
	Drop(ctx context.Context, node string) error
	// Wipe deletes the data of a node. The caller must end the process of the node before. The node keeps its name, address and
	// log.
	Wipe(ctx context.Context, node string) error
	// Former returns the names of the dropped nodes, oldest first.
	Former() []string
}

// NamesWithDropped returns the names of all nodes, including the nodes that Drop has removed.
func NamesWithDropped(c harness.Cluster) []string {
	names := Names(c)
	if m, ok := c.(ResizableCluster); ok {
		names = append(names, m.Former()...)
	}
	return names
}

// Sweeper is a Cluster that can search for what it has left behind. For other clusters, "nothing left behind" is not checked.
type Sweeper interface {
	// Leftovers returns the names of the processes, containers and files that remain after Close.
	Leftovers(ctx context.Context) ([]string, error)
}

// Adopter is a Cluster whose nodes may have run before the test, so that they can contain the keys of earlier runs.
type Adopter interface {
	// Started reports whether the lab has started the nodes.
	Started() bool
}

// Build names one of the two builds of a store that an Upgrader can run.
type Build string

const (
	NewBuild Build = "new" // the build that System.Spec selects
	OldBuild Build = "old" // an older build, set in the options of the backend
)

// Upgrader is a Cluster whose nodes can change between two builds of the store. If there is an old build, all nodes run
// it at the start of the cluster.
type Upgrader interface {
	// SetBuild selects the build for all later starts of the node. The node must not be running.
	SetBuild(ctx context.Context, node string, b Build) error
	// RunningBuild returns the build that the node runs now, according to the kernel or the container engine. The
	// second result is the SHA-256 of the executable, or the id of the image. If the node runs neither the old nor the
	// new build, the returned Build is empty.
	RunningBuild(ctx context.Context, node string) (b Build, program string, err error)
}

// FileProvider is a System whose nodes need files, such as certificates. Only virtual time provides them.
type FileProvider interface {
	// Files returns what the next process of a node finds, by path.
	Files(node string) map[string][]byte
}

// KeyRemover is a System that can delete the keys of a run from a cluster that goes on running.
type KeyRemover interface {
	// RemoveKeys deletes all keys that begin with a prefix. After an error, the lab calls it again for another node.
	RemoveKeys(ctx context.Context, endpoint, prefix string) error
}
