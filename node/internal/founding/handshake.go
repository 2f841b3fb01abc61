package founding

import (
	"fmt"
	"net/http"

	"raftlab/node/internal/lineage"
	"raftlab/raft"
)

// Hello is what a node says first when it connects to a member of its configuration.
type Hello struct {
	From, To raft.ID
	Cluster  raft.ClusterID
	Last     raft.Index // an index that the log of the sender has reached, or zero
	Dialled  string     // the address at which the sender expects the member
}

// These are the HTTP statuses with which a node refuses a Hello.
const (
	StatusStranger = http.StatusConflict           // the nodes do not belong together; the sender tries again later
	StatusRemoved  = http.StatusGone               // the cluster has removed the sender
	StatusOutdated = http.StatusPreconditionFailed // the sender runs on an older copy of its data directory; see lineage.Store.Admit
	StatusReplaced = http.StatusMisdirectedRequest // the cluster of the receiver has replaced the cluster of the sender
)

// Receiver is the node that gets a Hello.
type Receiver struct {
	ID          raft.ID
	Address     string
	Cluster     raft.ClusterID       // zero if the node has not joined a cluster yet
	Predecessor *lineage.Predecessor // may be nil
	HasRemoved  bool                 // the cluster has removed the sender
	Excluded    bool
}

// Greet returns the status and the reason of a refusal. If the status is zero, the caller must check the data directory of the sender next.
func (r Receiver) Greet(h Hello) (status int, reason string) {
	other := r.Cluster != 0 && h.Cluster != r.Cluster
	switch {
	case other && r.replaces(h):
		return StatusReplaced, lineage.ReplacedReason(h.Cluster, r.Cluster, r.Address)
	case h.To != r.ID:
		return StatusStranger, fmt.Sprintf("this is node %v, not %v", r.ID, h.To)
	case h.From == r.ID:
		return StatusStranger, fmt.Sprintf("sender and receiver have the same id %v: two processes are using the same data", h.From)
	case other:
		return StatusStranger, fmt.Sprintf("this node is in cluster %v, not in %v; if cluster %[2]v was recovered or restored as cluster %[1]v, stop the node of the old cluster, empty its data directory and start it with --join", r.Cluster, h.Cluster)
	case r.Cluster != 0 && r.HasRemoved:
		return StatusRemoved, fmt.Sprintf("node %v was removed from this cluster and cannot rejoin with the same id", h.From)
	case r.Excluded:
		return StatusStranger, "this node has left the cluster, because the other nodes exclude its data directory"
	}
	return 0, ""
}

// replaces reports whether the cluster of the receiver has replaced that of the sender. The ids of members identify the old cluster only if
// the backup does not name it, and only until these members are replaced.
func (r Receiver) replaces(h Hello) bool {
	p := r.Predecessor
	if p == nil || !p.Ended {
		return false
	}
	// A cluster at a new address may be a second one on purpose. A name that leads here by mistake must not end the first one.
	if len(p.Members) == 0 && h.Dialled != r.Address {
		return false
	}
	return p.Includes(h.Cluster, h.Last) || p.Has(h.From) || p.Has(h.To)
}

// Excludes reports whether a refusal by a node of the cluster `theirs` excludes a node of the cluster `ours`. `theirs` is zero if the answer
// names no cluster: a proxy may have sent it.
func Excludes(status int, theirs, ours raft.ClusterID) bool {
	return theirs != 0 && (status == StatusReplaced || status == StatusOutdated && theirs == ours)
}
