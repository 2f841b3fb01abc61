package raftkv

import (
	"fmt"
	"sync"
)

// clusters checks that only one cluster serves, by the cluster IDs in statuses and replies. It is safe for concurrent use.
//
// A restored cluster continues with the term of its backup, so it may repeat terms of the cluster that it replaces. The lab's checks assume
// that terms grow, so the adapter adds the highest term of the replaced clusters to each term that it reports.
type clusters struct {
	mu    sync.Mutex
	state clusterState
}

type clusterState struct {
	serving   string            // the ID of the cluster that serves; empty before the first one does, and after a replacement
	replaced  map[string]uint64 // by ID: the offset of its terms
	offset    uint64            // of the terms of all other clusters
	termMax   uint64            // with its offset
	violation string            // not reported yet
}

// reset begins a run.
func (c *clusters) reset() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.state = clusterState{replaced: map[string]uint64{}}
}

// noteServing takes the cluster of a leader, or of a successful reply.
func (c *clusters) noteServing(id, node string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	s := &c.state
	_, isReplaced := s.replaced[id]

	switch {
	case id == "" || id == s.serving:
	case s.serving != "":
		s.violation = fmt.Sprintf("there are two clusters: %s serves cluster %s beside cluster %s", node, id, s.serving)
	case !isReplaced: // an old leader that was paused may still report its role
		s.serving = id
	}
}

// takeViolation returns the last violation once, or an empty string.
func (c *clusters) takeViolation() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	violation := c.state.violation
	c.state.violation = ""
	return violation
}

// term returns a term of a cluster with its offset. An empty ID stands for the latest cluster.
func (c *clusters) term(id string, term uint64) uint64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	if term == 0 {
		return 0
	}

	offset, isReplaced := c.state.replaced[id]
	if !isReplaced {
		offset = c.state.offset
	}
	c.state.termMax = max(c.state.termMax, offset+term)
	return offset + term
}

// replace lets another cluster serve.
func (c *clusters) replace() {
	c.mu.Lock()
	defer c.mu.Unlock()
	s := &c.state

	s.replaced[s.serving] = s.offset
	s.serving = ""
	s.offset = s.termMax
}

// noteServing checks only virtual time, in which the adapter knows when a run begins, and with it another cluster.
func (s *System) noteServing(id, node string) {
	if s.simulated.Load() && s.isOwnCluster() {
		s.clusters.noteServing(id, node)
	}
}
