package server

import "net/http"

// A node that has lost its directory can come back as a cluster of its own, at an address that clients still list. So each reply names its
// cluster, and a client can name the cluster that it means.
const headerCluster = "Raft-Cluster"

// clusterName returns the value of headerCluster, or nil while the node belongs to no cluster. A running node never changes its cluster.
func (s *shared) clusterName() []string {
	if name := s.cluster.Load(); name != nil {
		return *name
	}

	id := s.node.Status().Cluster
	if id == 0 {
		return nil
	}
	name := []string{id.String()}
	s.cluster.Store(&name)
	return name
}

// refuseOtherCluster refuses a request that is meant for another cluster. The client could see that in the reply, but a write would be done
// by then.
func (s *shared) refuseOtherCluster(r *http.Request) *failure {
	meant := r.Header[headerCluster]
	if len(meant) == 0 {
		return nil
	}

	switch own := s.clusterName(); {
	case own == nil:
		return unavailable("not_ready", "this node has not joined a cluster yet; try another node")
	case own[0] != meant[0]:
		return unavailable("other_cluster", "%s belongs to cluster %s, but the request is for cluster %.40q; try another node",
			s.servedBy[0], own[0], meant[0])
	}
	return nil
}
