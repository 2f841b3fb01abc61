package verdict

import (
	"fmt"

	"raftlab/chaos/internal/record/liveness"
	"raftlab/internal/backend/containers"
)

// leaks warns of a node that holds far more at an audit than before the first fault, and than a peer.
func (j *judge) leaks() []string {
	return append(
		j.leakOf("open files", func(u containers.Usage) int { return u.Open }),
		j.leakOf("files on its disk", func(u containers.Usage) int { return u.Files })...)
}

// leakOf returns at most one warning.
func (j *judge) leakOf(what string, count func(containers.Usage) int) []string {
	for _, now := range j.Usage {
		before := j.Usage[0]
		node, peer, found := liveness.FindLeak(before, now, count)
		if found {
			return []string{fmt.Sprintf("possible leak: after a heal, %s had %d %s, compared with %d before the first fault and %d at %s",
				node, count(now[node]), what, count(before[node]), count(now[peer]), peer)}
		}
	}
	return nil
}
