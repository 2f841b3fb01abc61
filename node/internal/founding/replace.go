package founding

import (
	"fmt"
	"time"

	"raftlab/raft"
)

// An operator can restore or recover one node of a cluster while other nodes keep their old data. If these form a majority, clients could use
// two clusters at the same addresses. The new cluster and the old one therefore exclude each other:
//   - Before the first node of the new cluster leads, it asks at the addresses of the old members, and notes which nodes connect to it. If it
//     meets a node of another cluster, it stops; see Replace.
//   - After that, nodes with the old data meet the new cluster at an address of their configuration, and leave service; see Receiver.Greet.

const (
	// Patience is how long a new cluster looks for nodes of the old one. Several nodes often start at the same time, and a node that
	// joined after the backup shows itself only when it connects.
	Patience = 2 * time.Second
	// HangPatience is how long a new cluster waits for a program that accepts connections at the address of an old member. The program may
	// be a suspended or overloaded node of the old cluster.
	HangPatience = 20 * time.Second
)

// Sighting is what the first node of a new cluster has learnt about an address, from an answer or from a node that has connected to it.
type Sighting struct {
	Address string
	Cluster raft.ClusterID // zero if no node runs there, or if the node belongs to no cluster
	Hangs   bool           // a program accepts connections there, but does not answer
	Claims  bool           // the node has connected because its cluster has a member at the address of this node
}

// Replace decides whether the first node of the cluster `ours`, which raftd restore or raftd recover has created, may lead. `seen` has the
// latest Sighting of each old member, and those of the nodes that have connected. With Stop, Replace also returns the reason.
func Replace(ours raft.ClusterID, seen []Sighting, waited time.Duration) (Verdict, error) {
	hanging := ""
	for _, s := range seen {
		if s.Cluster != 0 && s.Cluster != ours {
			return Stop, fmt.Errorf("raftd restore or raftd recover created cluster %v here, but the node at %s belongs to cluster %v, which would split clients across two clusters. "+
				"To continue with this node's data, stop all other nodes, move their data directories away, start this node first, and let the others join it. "+
				"To continue with the other cluster, move this node's data directory away, and start it with --join %[2]s", ours, s.Address, s.Cluster)
		}
		if s.Hangs {
			hanging = s.Address
		}
	}
	switch {
	case hanging != "" && waited >= HangPatience:
		return Stop, fmt.Errorf("a process at %s, the address of a node of the old cluster, accepts connections but does not respond; stop it, and restart this node", hanging)
	case hanging != "" || waited < Patience:
		return Wait, nil
	}
	return Found, nil
}
