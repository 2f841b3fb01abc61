package verdict

import (
	"fmt"

	"raftlab/internal/containers"
)

// leakMin is more than the segments and snapshots by which correct nodes usually differ.
const leakMin = 16

// leaks warns of a node that holds far more at an audit than before the first fault, and than a peer.
func (j *judge) leaks() []string {
	return append(
		j.leakOf("open files", func(u containers.Usage) int { return u.Open }),
		j.leakOf("files on its disk", func(u containers.Usage) int { return u.Files })...)
}

// leakOf returns at most one warning. It leaves out the nodes that have joined later, which may hold less for that reason.
func (j *judge) leakOf(what string, count func(containers.Usage) int) []string {
	for _, now := range j.Usage {
		before := j.Usage[0]
		for _, node := range j.Nodes {
			for _, peer := range j.Nodes {
				areOld := before[node].Files > 0 && before[peer].Files > 0 && now[peer].Files > 0
				usual := max(count(before[node]), count(now[peer]))
				if areOld && count(now[node]) >= 2*usual+leakMin {
					return []string{fmt.Sprintf("after a heal, %s had %d %s, against %d before the first fault and %d at %s; it may leak them",
						node, count(now[node]), what, count(before[node]), count(now[peer]), peer)}
				}
			}
		}
	}
	return nil
}
