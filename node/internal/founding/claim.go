package founding

import (
	"fmt"
	"time"

	"raftlab/raft"
)

// A node without data and without --join creates a cluster. It cannot tell a first start from a volume that is not mounted, or from a wrong
// working directory. Its old cluster can: each of its nodes connects to the address of the lost member again and again.

// ClaimPatience is how long a lone founder waits for such a node before it leads. It is more than the time of a failed attempt to connect,
// and the pause after it.
const ClaimPatience = time.Second

// IsLone reports whether a cluster has never had another member than the node that has created it.
func IsLone(c raft.Configuration, index raft.Index) bool { return index == 1 && len(c.Members) == 1 }

// ClaimError returns the reason why a lone founder at this address stops after a Sighting that claims it.
func ClaimError(address string, s Sighting) error {
	return fmt.Errorf("this node is the only member of a new cluster, but cluster %v already has a member at its address %s, which would split clients across two clusters. "+
		"If that member's data is just missing here, mount its volume or point --data at it. "+
		"If the data is lost, remove the member via %s, empty this data directory, and start this node with --join %[3]s. "+
		"To keep the new cluster, remove the member there, or stop the other cluster", s.Cluster, address, s.Address)
}
