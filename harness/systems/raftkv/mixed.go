package raftkv

import (
	"cmp"

	"raftlab/internal/harness/mixed"
)

// clusterOfMixed returns what the application of the workload mixed may know of the nodes.
func (s *System) clusterOfMixed() mixed.Cluster {
	return mixed.Cluster{
		Dial:          s.DialContext,
		Token:         cmp.Or(s.deployment.ApplicationToken(), s.Token),
		Addresses:     s.advertised,
		CheckReply:    s.checkReply,
		TimersChanged: s.timersChanged.Load,
		Metrics:       s.metric,
	}
}

// advertised returns the address of each node that the lab has started.
func (s *System) advertised() map[string]string {
	addresses := map[string]string{}
	for node, address := range s.addresses.Range {
		addresses[node.(string)] = address.(string)
	}
	return addresses
}
