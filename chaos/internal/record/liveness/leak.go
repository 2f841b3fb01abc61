package liveness

import (
	"maps"
	"slices"

	"raftlab/internal/backend/containers"
)

// leakMin is the smallest excess that counts as a leak. Correct nodes usually differ by fewer segments and snapshots.
const leakMin = 16

// FindLeak returns a node that holds far more of something than before the first fault, and than a peer. It leaves out the nodes that have
// joined later, which may hold less for that reason.
func FindLeak(before, now map[string]containers.Usage, count func(containers.Usage) int) (node, peer string, found bool) {
	nodes := slices.Sorted(maps.Keys(now))
	for _, node := range nodes {
		for _, peer := range nodes {
			areOld := before[node].Files > 0 && before[peer].Files > 0 && now[peer].Files > 0
			usual := max(count(before[node]), count(now[peer]))
			if areOld && count(now[node]) >= 2*usual+leakMin {
				return node, peer, true
			}
		}
	}
	return "", "", false
}
