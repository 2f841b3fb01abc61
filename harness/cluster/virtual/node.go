package virtual

import (
	"context"
	"io"
	"math/rand/v2"
	"net"
	"time"

	"raftlab/harness/cluster/virtual/internal/network"
	"raftlab/node/storage/vfs"
)

// Node is the place of one process in the cluster: its name, its network, its disk, its clock and its random numbers.
type Node struct {
	Name    string // n1, n2, ...
	Address string // host:port at which the node must listen for clients and other nodes
	// Peers contains the addresses of all nodes, including this node, in the same order on every node.
	Peers []string
	// Join contains the addresses of the running nodes if this node joins a running cluster. Otherwise, Join is empty.
	Join []string
	// Data is a directory on the real disk. Its files survive a crash, but each start gets them in a new directory, so the files must not
	// contain this path. A crash never interrupts a write to them. Disk faults and power cuts affect only FS.
	Data string
	// FS is a disk in memory. Its files survive a crash, and after a power cut only what was synced. See Backend.Disks.
	FS   vfs.FS
	Log  io.Writer  // the log of the node, for the report
	Rand *rand.Rand // depends only on the seed, the name of the node and the number of its start; not safe for concurrent use

	host  *network.Host
	clock *clock
}

// Listen replaces net.Listen. The address is host:port or :port, and the port 0 stands for a free one. Only TCP exists.
func (n *Node) Listen(network, address string) (net.Listener, error) {
	return n.host.Listen(network, address)
}

// DialContext replaces the method of net.Dialer. It fits http.Transport.DialContext.
func (n *Node) DialContext(ctx context.Context, network, address string) (net.Conn, error) {
	return n.host.Dial(ctx, network, address)
}

// Dial replaces net.Dial. Prefer DialContext: while a fault cuts the connection, Dial waits until the node ends.
func (n *Node) Dial(network, address string) (net.Conn, error) {
	return n.DialContext(context.Background(), network, address)
}

// Now returns the time of this node's wall clock, which the fault clock-skew changes. All nodes share the clock of package time.
func (n *Node) Now() time.Time { return n.clock.now() }
